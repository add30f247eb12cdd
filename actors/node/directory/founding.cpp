#include "actors/node/directory/founding.hpp"

#include "actors/disk/metadata_file.hpp"
#include "actors/node/problems.hpp"
#include "protocol/cluster/host_port.hpp"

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

[[noreturn]] void throw_entries_lost(const disk::file_system& files, const node_file& file) {
  throw disk::log_damaged(fmt::format(
      "{}: lacks entries that this node had acknowledged, so it is an older copy, or its disk does not keep "
      "what "
      "it has synced. If the other members can never form a majority, stop all nodes, and restore what "
      "load_directory finds at {}. If the cluster has served on older copies, each side has writes that the "
      "other lacks, so keep all directories",
      files.path_of(""), file.witness.value.empty() ? "the leader" : file.witness.value));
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
  check_version(files, file);
  if (file.application != identity.application)
    refuse_directory(
        files, fmt::format("belongs to the application {}, not {}", file.application, identity.application));
  if (file.name != identity.name)
    refuse_directory(files, fmt::format("belongs to the node {}, not {}", file.name, identity.name));
  if (file.has_log && !disk::file_exists(files, disk::identity_name))
    disk::throw_missing(files, disk::identity_name, "this node has had a log");
  if (file.has_lost_entries.value)
    throw_entries_lost(files, file);
  if (!file.has_log) // the previous process may have stopped before the file's name was durable
    disk::write_metadata(files, file);
  return file;
}

} // namespace

reply_notes with_last_stop(reply_notes notes, const node_file& file) {
  return file.last_stop.value.index > notes.reported.index ? reply_notes{file.last_stop.value}
                                                           : std::move(notes);
}

void check_version(disk::file_system& files, const node_file& file) {
  if (file.version > node_file{}.version)
    refuse_directory(files, "was written by a later version of Troupe");
  if (file.is_restore_unfinished())
    refuse_directory(files, "a restore into it has not finished. Call restore again");
}

founding::founding(disk::file_system& files, const node_identity& identity)
    : files_(files), identity_(identity), file_(open_node_file(files, identity)),
      bootstrapper_({.name = identity.name,
                     .list = identity.listed,
                     .version = identity.version,
                     .first_id = {0},
                     .list_option = "initial_cluster"},
                    file_.bootstrap, files.random_key()) {
  check_address();
  if (file_.version <
      node_file{}.version) { // a program of that version would misread the entries that follow
    file_.version = node_file{}.version;
    disk::write_metadata(files_, file_);
  }
}

/// A copy of a directory at another address would vote under the id of its original.
void founding::check_address() const {
  if (!is_done())
    return;
  const auto& address =
      has_joined() ? file_.joined_at.value : outcome().founders.at(outcome().self.value).address;
  if (!is_same_host(address, identity_.self().address))
    refuse_directory(
        files_, fmt::format("belongs to {} at {}, not at {}. Use that address. Only if a majority of the "
                            "voters runs without this node can it move, with an empty directory",
                            identity_.name, address, identity_.self().address));
}

std::vector<endpoint> founding::contacts() const {
  std::vector<endpoint> all;
  for (const auto& contact : bootstrapper_.contacts())
    all.push_back(contact.member);
  return all;
}

std::optional<std::size_t> founding::position_of(const endpoint& contact) const {
  const auto& all = bootstrapper_.contacts();
  const auto found = std::ranges::find(all, contact, &cluster::bootstrapper::contact::member);
  return found == all.end() ? std::nullopt : std::optional(static_cast<std::size_t>(found - all.begin()));
}

/// A member that only the leader cannot hear is not replaced.
cluster::bootstrap_request founding::request_for(const endpoint& contact) const {
  auto request = bootstrapper_.request_for(position_of(contact).value());
  if (std::ranges::any_of(answers_of_members_, [](const auto& item) { return item.second.is_name_running; }))
    request.join_cluster.clear();
  return request;
}

void founding::on_reply(const endpoint& contact, frames::bootstrap_reply reply) {
  const auto position = position_of(contact);
  if (!position || reply.response.requester != directory() ||
      reply.response.epoch != bootstrapper_.request_for(*position).epoch)
    return;
  if (reply.cluster_version > identity_.version) // before this node can replace a member
    throw older_program_error(identity_.version, reply.cluster_version);
  bootstrapper_.on_response(*position, reply.response);
  for (const auto& member : reply.members)
    on_member_seen(member);
  if (std::holds_alternative<cluster::cluster_exists>(reply.response.answer))
    answers_of_members_.insert_or_assign(*position, std::move(reply));
  else
    answers_of_members_.erase(*position);
}

void founding::on_unreachable(const endpoint& contact, std::string reason) {
  if (const auto position = position_of(contact)) {
    bootstrapper_.on_failure(*position, std::move(reason));
    answers_of_members_.erase(*position);
  }
}

void founding::on_member_seen(const endpoint& member) {
  if (member != identity_.self() && (identity_.uses_tls || is_loopback_host(host_part(member.address))))
    bootstrapper_.on_member_seen(member);
}

void founding::store_step() {
  file_.bootstrap = bootstrapper_.state();
  if (auto& result = file_.bootstrap.outcome; result && result->founders.empty()) {
    file_.joined_at = {identity_.self().address};
    for (const auto& [position, reply] : answers_of_members_)
      if (std::get<cluster::cluster_exists>(reply.response.answer).cluster == result->cluster_name)
        result->founders = reply.founders;
  }
  disk::write_metadata(files_, file_);
  check_address();
}

/// The file's own version rises at a start, but a founder from before version 4 keeps the version 0.
restore_kind founding::restore() const {
  if (!file_.is_restored.value)
    return restore_kind::none;
  return outcome().founders.at(0).version == 0 ? restore_kind::unrecorded : restore_kind::recorded;
}

disk::log_identity founding::log_identity() const {
  disk::log_identity identity{outcome().self, {}, outcome().cluster_name};
  for (const auto& founder : outcome().founders)
    identity.cluster.push_back(founder.id);
  return identity;
}

void founding::on_entries_lost(std::string_view witness) {
  file_.has_lost_entries = {true};
  file_.witness = {std::string(witness)};
  disk::write_metadata(files_, file_);
  throw_entries_lost(files_, file_);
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
      identity.listed.size() > 1
          ? "Stop the node if it runs, move what is left of the directory away, and start the node with an "
            "empty one. It then joins in place of its "
            "former self, while a majority of the voters runs without it"
          : "Stop the node if it runs, and move what is left of the directory away. Then restore a backup, "
            "which loses the writes "
            "since then, or start with an empty directory and no state");
}

} // namespace troupe::actors
