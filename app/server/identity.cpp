#include "app/server/identity.hpp"

#include "actors/log_store/disk/durable_paths.hpp"
#include "actors/log_store/disk/real_files.hpp"
#include "actors/network/peer/join.hpp"
#include "app/command_line.hpp"
#include "app/server/tls.hpp"
#include "store/command_info.hpp"

#include <fmt/format.h>

#include <filesystem>
#include <random>

namespace troupe::app {

namespace {

/// The id of the bootstrap node. The cluster assigns all other ids.
constexpr replica_id founder{1};

disk::owner join_cluster(const server_arguments& a, std::uint16_t peer_port) {
  auto tls = tls_to_join(a.tls);
  try {
    const auto j = net::join(
        a.join, {a.clients.name, peer_port, kv::newest_version, a.clients.password, tls ? &*tls : nullptr});
    return {j.id, {founder}, j.cluster};
  } catch (const std::exception& error) {
    throw usage_error(fmt::format("--join {}", error.what()));
  }
}

} // namespace

std::string new_cluster_name() {
  std::random_device random;
  return fmt::format("{:08x}{:08x}", random(), random());
}

disk::owner found_cluster() { return {founder, {founder}, new_cluster_name()}; }

disk::owner find_identity(const server_arguments& a, std::uint16_t peer_port) {
  if (a.data.empty())
    return found_cluster();
  std::error_code error;
  const bool exists = std::filesystem::exists(a.data, error);
  const bool is_empty = !exists || disk::is_absent_or_empty(a.data);
  if (error)
    throw usage_error(fmt::format("--data {}: {}", a.data, error.message()));
  if (!is_empty) {
    if (a.bootstrap)
      throw usage_error(
          fmt::format("{} is not empty: omit --bootstrap to reopen an existing data directory", a.data));
    disk::real_files files(a.data, disk::real_files::access::look);
    return disk::read_identity(files);
  }
  if (a.bootstrap)
    return found_cluster();
  if (!a.join.empty())
    return join_cluster(a, peer_port);
  // A node that lost its volume must not silently bootstrap a second cluster.
  throw usage_error(fmt::format(
      "{} {}: add --bootstrap to create a new cluster, or --join HOST:PORT to join an existing one", a.data,
      exists ? "is empty" : "does not exist"));
}

} // namespace troupe::app
