#include "server/disk/rejoin.hpp"

#include "actors/disk/retention.hpp"

namespace troupe::disk {

namespace {

bool belongs_to_log(std::string_view name) {
  return name == identity_name || name == shutdown_marker::type_name || name == history_name ||
         segment_number(name) || snapshot_position(name);
}

} // namespace

std::optional<peer_list> read_peer_list(file_system& files) {
  try {
    return read_metadata<peer_list>(files);
  } catch (const log_damaged&) {
    return std::nullopt;
  }
}

bool has_peers(file_system& files, const log_identity& identity) {
  const auto list = read_peer_list(files);
  return list ? !list->peers.empty() : identity.cluster != std::vector{identity.self};
}

log_identity salvage_identity(file_system& files) {
  const auto list = read_peer_list(files);
  if (!list)
    return read_identity(files);
  try {
    return file_exists(files, identity_name) ? read_identity(files) : list->identity;
  } catch (const log_damaged&) {
    return list->identity;
  }
}

void save_peer_list(file_system& files, const log_identity& identity,
                    std::vector<cluster::peer_info> members) {
  const auto found = std::ranges::find(members, identity.self, &cluster::peer_info::id);
  if (found == members.end())
    return;
  const auto self = std::move(*found);
  members.erase(found);
  if (const auto saved = read_peer_list(files);
      !saved || saved->peers != members || saved->self.value != self)
    write_metadata(files, peer_list{identity, std::move(members), {self}});
}

bool mark_damaged(file_system& files, const std::string& evidence) {
  const auto identity = salvage_identity(files);
  if (!has_peers(files, identity))
    return false;
  write_metadata(files, rejoin_marker{identity, evidence});
  return true;
}

bool must_rejoin(file_system& files) {
  if (read_metadata<rejoin_marker>(files))
    return true;
  if (!file_exists(files, identity_name) && read_peer_list(files))
    throw_missing(files, identity_name, "although the directory was in use");
  return false;
}

std::string set_aside_directory(replica_id old_id) { return "damaged-" + to_string(old_id); }

void complete_rejoin(file_system& files, rejoin_marker marker, log_options options) {
  write_metadata(files, marker);
  if (!marker.is_set_aside) {
    for (const auto& name : files.list())
      if (belongs_to_log(name))
        files.move_into(set_aside_directory(marker.identity.self), name);
    files.sync_directory();
    marker.is_set_aside = true;
    write_metadata(files, marker);
  }
  auto identity = marker.identity;
  identity.self = marker.new_id;
  const disk_log empty_log(files, identity, options);
  if (const auto list = read_peer_list(files))
    write_metadata(files, peer_list{identity, list->peers, list->self});
  files.remove(std::string(rejoin_marker::type_name));
  files.sync_directory();
}

} // namespace troupe::disk
