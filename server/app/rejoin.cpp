#include "server/app/rejoin.hpp"

#include "actors/disk/posix_file_system.hpp"
#include "app/command_line.hpp"
#include "server/app/listeners.hpp"
#include "server/app/saved_users.hpp"
#include "server/app/waiting_node.hpp"

#include <fmt/format.h>

#include <filesystem>

namespace troupe::app {

namespace {

using actors::log_level;
using directory_access = disk::posix_file_system::access;

std::string forced_recovery_hint(const std::string& directory) {
  return fmt::format("`troupe-server backup --force {} NEW_DIR` recovers what is readable, and may lose "
                     "acknowledged writes",
                     directory);
}

void refuse_request(waiting_node& node, const disk::log_identity& identity,
                    const cluster::link_event& event) {
  if (const auto* const request = std::get_if<cluster::rejoin_requested>(&event))
    node.transport().respond_to_rejoin(request->requester.id, {});
  if (const auto* const empty = std::get_if<cluster::bootstrap_requested>(&event))
    node.transport().respond_to_bootstrap(
        {empty->request.directory, empty->request.epoch,
         cluster::cluster_exists{.cluster = identity.cluster_name, .refusal = "that member has lost data"}});
}

/// Requests a new id from every known or discovered peer. Returns nullopt if interrupted by a signal.
std::optional<cluster::rejoin_response>
request_new_id(server_arguments& arguments, const disk::peer_list& known, process_services& services) {
  std::optional<cluster::rejoin_response> outcome;
  waiting_node node(arguments, known.identity, load_users(arguments.data_dir), services,
                    [&](const cluster::link_event& event) { refuse_request(node, known.identity, event); });
  node.set_reason("This node has lost data and is waiting for a majority of intact nodes to readmit it");
  add_contacts(node.transport(), arguments, [&services] { return services.password(); });
  node.transport().request_rejoin(known.peers, [&](const cluster::rejoin_response& response) {
    if (outcome || (response.new_id == no_replica && !response.was_removed))
      return;
    outcome = response;
    node.begin_drain();
  });
  node.run();
  return outcome;
}

} // namespace

void mark_damaged(const std::string& directory, const std::string& evidence) {
  disk::posix_file_system files(directory, directory_access::exclusive);
  if (!disk::mark_damaged(files, evidence))
    throw usage_error(
        fmt::format("{}. This node knows no peer to recover from: restore a backup. Otherwise {}", evidence,
                    forced_recovery_hint(directory)));
}

bool must_rejoin(const std::string& directory) {
  if (std::error_code ignored; !std::filesystem::is_directory(directory, ignored))
    return false;
  disk::posix_file_system files(directory, directory_access::unlocked);
  return disk::must_rejoin(files);
}

bool rejoin(server_arguments& arguments, process_services& services) {
  const auto& host = services.host();
  disk::posix_file_system files(arguments.data_dir, directory_access::exclusive);
  auto marker = disk::read_metadata<disk::rejoin_marker>(files).value();
  const auto node = fmt::format("node {} (id {})", arguments.clients.name, to_string(marker.identity.self));
  if (marker.new_id == no_replica) {
    host.log(log_level::warning,
             fmt::format("{} has lost data: {}. It has stopped voting, and rejoins under a new id once a "
                         "majority of intact nodes is running. If that majority is lost for good, {}",
                         node, marker.evidence, forced_recovery_hint(arguments.data_dir)));
    auto known = disk::read_peer_list(files).value_or(disk::peer_list{});
    known.identity = marker.identity;
    const auto outcome = request_new_id(arguments, known, services);
    if (!outcome)
      return false;
    if (outcome->was_removed)
      throw usage_error(
          node + " was removed from its cluster: to add it again, start it with an empty data directory");
    marker.new_id = outcome->new_id;
  }
  disk::complete_rejoin(files, marker);
  host.log(log_level::warning,
           fmt::format("{} rejoined with id {}; its old files are in {}", node, to_string(marker.new_id),
                       files.path_of(disk::set_aside_directory(marker.identity.self))));
  return true;
}

void save_peers(const std::string& directory, const disk::log_identity& identity,
                std::vector<cluster::peer_info> members, const actors::host& host) {
  if (directory.empty())
    return;
  try {
    disk::posix_file_system files(directory, directory_access::unlocked);
    disk::save_peer_list(files, identity, std::move(members));
  } catch (const disk::disk_error& error) {
    host.log(log_level::warning, fmt::format("cannot save the peer list: {}", error.what()));
  }
}

void mark_rolled_back(const std::string& directory, const disk::rejoin_marker& marker,
                      const actors::host& host) {
  try {
    disk::posix_file_system files(directory, directory_access::unlocked);
    disk::write_metadata(files, marker);
  } catch (const disk::disk_error& error) {
    host.fatal(
        fmt::format("this node has lost data ({}) and cannot record it: {}", marker.evidence, error.what()));
  }
}

} // namespace troupe::app
