#include "server/app/identity.hpp"

#include "actors/disk/durable_paths.hpp"
#include "actors/disk/posix_file_system.hpp"
#include "app/command_line.hpp"
#include "server/app/listeners.hpp"
#include "server/app/tls.hpp"
#include "server/cluster/bootstrap.hpp"
#include "server/peer/join.hpp"
#include "server/store/command_info.hpp"

#include <fmt/format.h>

#include <filesystem>
#include <random>

namespace troupe::app {

namespace {

constexpr replica_id bootstrap_id = cluster::first_member_id;

disk::log_identity join_cluster(const server_arguments& args, network::tcp_transport& transport) {
  auto tls = join_tls(args.tls);
  transport.set_identity({{}, no_replica, args.clients.name});
  try {
    const auto joined = network::join(args.join, {args.join_user, args.clients.password, pointer_to(tls)},
                                      transport, store::latest_command_version);
    return {joined.id, {bootstrap_id}, joined.cluster};
  } catch (const std::exception& error) {
    throw usage_error(fmt::format("--join {}", error.what()));
  }
}

} // namespace

std::string new_cluster_name() {
  std::random_device random;
  return fmt::format("{:08x}{:08x}", random(), random());
}

disk::log_identity bootstrap_identity() { return {bootstrap_id, {bootstrap_id}, new_cluster_name()}; }

disk::log_identity resolve_identity(const server_arguments& args, network::tcp_transport& transport) {
  if (args.data_dir.empty())
    return bootstrap_identity();
  std::error_code error;
  const bool exists = std::filesystem::exists(args.data_dir, error);
  const bool is_empty = !exists || disk::is_absent_or_empty(args.data_dir);
  if (error)
    throw usage_error(fmt::format("--data {}: {}", args.data_dir, error.message()));
  if (!is_empty) {
    if (args.bootstrap)
      throw usage_error(fmt::format("{} is not empty: omit --bootstrap to reopen an existing data directory",
                                    args.data_dir));
    disk::posix_file_system files(args.data_dir, disk::posix_file_system::access::unlocked);
    return disk::read_identity(files);
  }
  if (args.bootstrap)
    return bootstrap_identity();
  if (!args.join.empty())
    return join_cluster(args, transport);
  // A node that lost its volume must not silently bootstrap a second cluster.
  throw usage_error(fmt::format(
      "{} {}: add --bootstrap to create a new cluster, or --join HOST:PORT to join an existing one",
      args.data_dir, exists ? "is empty" : "does not exist"));
}

} // namespace troupe::app
