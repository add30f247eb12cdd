#include "server/disk/bootstrap.hpp"

#include "server/disk/rejoin.hpp"

namespace troupe::disk {

namespace {

constexpr auto bootstrap_name = cluster::bootstrap_state::type_name;

std::optional<cluster::bootstrap_state> read_bootstrap_state(file_system& files) {
  try {
    return read_metadata<cluster::bootstrap_state>(files);
  } catch (const log_damaged& damage) {
    throw disk_error(damage.evidence() + ". This node has no data yet: empty the directory");
  }
}

} // namespace

bool must_bootstrap(file_system& files) {
  // A log next to a state without an outcome was put there by the operator.
  if (const auto state = read_bootstrap_state(files))
    return state->outcome || !file_exists(files, identity_name);
  const auto unfinished = std::string(bootstrap_name) + std::string(temporary_suffix);
  return std::ranges::all_of(files.list(), [&](const auto& name) { return name == unfinished; });
}

cluster::bootstrap_state open_bootstrap_state(file_system& files, cluster::directory_id unused_id) {
  // Written again, because the previous process may have stopped before the file's name was durable.
  const auto state = read_bootstrap_state(files).value_or(cluster::bootstrap_state{unused_id});
  write_metadata(files, state);
  return state;
}

void complete_bootstrap(file_system& files, const log_identity& identity,
                        const std::vector<cluster::initial_member>& founders, log_options options) {
  disk_log log(files, identity, options);
  if (!founders.empty()) {
    auto write = cluster::founding_log(founders);
    const auto stored = log.take_recovered_state().entries.size(); // by an interrupted attempt
    std::erase_if(write.entries, [&](const auto& entry) { return entry->index.value <= stored; });
    log.apply(std::move(write));
    if (log.has_batch())
      log.write_batch(log.take_batch());
    std::vector<cluster::peer_info> members;
    for (const auto& member : founders)
      members.push_back({member.id, member.name, member.address});
    save_peer_list(files, identity, std::move(members));
  }
  files.remove(std::string(bootstrap_name));
  files.sync_directory();
}

} // namespace troupe::disk
