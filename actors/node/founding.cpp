#include "actors/node/founding.hpp"

#include "actors/disk/metadata_file.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::actors {

namespace {

[[noreturn]] void refuse_directory(const disk::file_system& files, std::string_view reason) {
  auto path = files.path_of("");
  if (path.size() > 1 && path.ends_with('/'))
    path.pop_back();
  throw disk::disk_error(fmt::format("{}: {}", path, reason));
}

node_file create_node_file(disk::file_system& files, const node_identity& identity) {
  const auto unfinished = std::string(node_file::type_name) + std::string(disk::temporary_suffix);
  for (const auto& name : files.list())
    if (name != unfinished)
      refuse_directory(files,
                       fmt::format("has the file {}, but not the file {}. It belongs to another program, "
                                   "such as troupe-server, or it is damaged",
                                   name, node_file::type_name));
  return {.application = identity.application, .name = identity.name, .bootstrap = {files.random_key() | 1U}};
}

node_file open_node_file(disk::file_system& files, const node_identity& identity) {
  auto stored = disk::read_metadata<node_file>(files);
  auto file = stored ? std::move(*stored) : create_node_file(files, identity);
  if (file.version != node_file{}.version)
    refuse_directory(files, "was written by a later version of Troupe");
  if (file.application != identity.application)
    refuse_directory(
        files, fmt::format("belongs to the application {}, not {}", file.application, identity.application));
  if (file.name != identity.name)
    refuse_directory(files, fmt::format("belongs to the node {}, not {}", file.name, identity.name));
  if (file.has_log && !disk::file_exists(files, disk::identity_name))
    disk::throw_missing(files, disk::identity_name, "this node has had a log");
  if (!file.has_log) // the previous process may have stopped before the file's name was durable
    disk::write_metadata(files, file);
  return file;
}

} // namespace

replica_id node_identity::id_of(std::string_view member) const {
  const auto found = std::ranges::find(members, member, &cluster::listed_member::name);
  return found == members.end() ? no_replica
                                : replica_id{static_cast<std::uint16_t>(found - members.begin())};
}

std::vector<replica_id> node_identity::ids() const {
  std::vector<replica_id> all;
  for (std::size_t position = 0; position < members.size(); ++position)
    all.push_back({static_cast<std::uint16_t>(position)});
  return all;
}

founding::founding(disk::file_system& files, const node_identity& identity)
    : files_(files), identity_(identity), file_(open_node_file(files, identity)),
      bootstrapper_({.name = identity.name,
                     .list = identity.members,
                     .first_id = {0},
                     .list_option = "initial_cluster"},
                    file_.bootstrap, files.random_key()) {
  check_founders();
}

/// A copy of a directory at another address would vote under the id of its original.
void founding::check_founders() const {
  if (!is_done())
    return;
  std::vector<cluster::listed_member> founders;
  std::string text;
  for (const auto& founder : file_.bootstrap.outcome->founders) {
    founders.push_back({founder.name, founder.address});
    text += fmt::format("{}{}={}", text.empty() ? "" : ",", founder.name, founder.address);
  }
  if (founders != identity_.members)
    refuse_directory(
        files_, fmt::format("belongs to a cluster whose initial_cluster is {}. Neither the members nor their "
                            "addresses can change",
                            text));
}

/// The bootstrapper's contacts are the members without this one.
std::size_t founding::contact_of(replica_id peer) const {
  return peer < identity_.id() ? peer.value : peer.value - 1U;
}

cluster::bootstrap_request founding::request_for(replica_id peer) const {
  return bootstrapper_.request_for(contact_of(peer));
}

void founding::on_response(replica_id peer, cluster::bootstrap_response response) {
  bootstrapper_.on_response(contact_of(peer), std::move(response));
}

void founding::on_unreachable(replica_id peer, std::string reason) {
  bootstrapper_.on_failure(contact_of(peer), std::move(reason));
}

bool founding::advance() {
  if (!bootstrapper_.advance(true))
    return false;
  file_.bootstrap = bootstrapper_.state();
  disk::write_metadata(files_, file_);
  check_founders();
  return true;
}

/// A founder that is late recognizes the name of the cluster, and needs no id from it.
cluster::bootstrap_response founding::respond(const cluster::bootstrap_request& request) const {
  if (!is_done())
    return bootstrapper_.respond(request);
  return {request.directory, request.epoch,
          cluster::cluster_exists{
              .cluster = cluster_name(),
              .refusal = "it was founded with another directory of this name. Start the node on that "
                         "one. If it is lost, leave the node stopped"}};
}

void founding::on_log_created() {
  if (!std::exchange(file_.has_log, true))
    disk::write_metadata(files_, file_);
}

std::string describe_node_error(const std::exception& error, const node_identity& identity) {
  if (dynamic_cast<const disk::log_damaged*>(&error) == nullptr)
    return error.what();
  return fmt::format(
      "{}. {}", error.what(),
      identity.members.size() > 1
          ? "Leave this node stopped: the others go on while a majority of them runs. Starting it with an "
            "older "
            "copy of its directory can lose acknowledged writes"
          : "Replace the directory with an older copy, which loses the writes since then, or empty it, which "
            "deletes the state");
}

} // namespace troupe::actors
