#include "actors/node/directory/stored_state.hpp"

#include "actors/disk/metadata_file.hpp"
#include "actors/disk/slot_file.hpp"
#include "actors/node/applier/node_state.hpp"
#include "actors/node/applier/state_calls.hpp"
#include "actors/node/problems.hpp"
#include "actors/state/replicated_state.hpp"
#include "protocol/node_entries.hpp"

#include <fmt/format.h>

namespace troupe::actors {

/// The stored commit index is only a lower bound, so an acknowledged write can lie beyond it.
loaded_state load_stored_state(disk::file_system& files, std::string_view application,
                               const state_machine_factory& make_state) {
  const auto fail = [&](std::string_view problem) {
    return disk::disk_error(fmt::format("{}: {}", files.path_of(std::string(node_file::type_name)), problem));
  };
  const auto file = disk::read_metadata<node_file>(files);
  if (!file)
    throw fail("does not exist, so this is not the directory of a node");
  check_version(files, *file);
  if (file->application != application)
    throw fail(fmt::format("belongs to the application {}, not {}", file->application, application));
  if (!file->has_log || !file->bootstrap.outcome)
    throw fail("the node has never been a member of a cluster, and has no state");
  auto stored = disk::recover_existing(files, file->bootstrap.outcome->self).state;
  replay_check check(
      stored,
      with_last_stop(disk::slot_file::read<reply_notes>(files, std::string(reply_notes::type_name)), *file));

  node_state state(make_state);
  state.set_founders(file->bootstrap.outcome->founders);
  replicated_state progress(state, {});
  const auto load = [&] { return progress.load_snapshot({stored.snapshot, true}); };
  if (stored.snapshot)
    if (const auto loaded = loading_snapshot(stored.snapshot_index(), load); !loaded)
      throw fail(cannot_load(stored.snapshot_index(), loaded.error()));
  std::string problem;
  const auto note_first = [&](const std::optional<index_range>& differing) {
    if (differing && problem.empty())
      problem = with_sentence(in_entries(replies_differ, differing->after, differing->last),
                              state.unreadable_entry());
  };
  for (const auto& entry : stored.entries) {
    if (entry->index <= progress.applied())
      continue;
    if (const auto write = decode_node_request(*entry); write && write->sequence)
      state.apply_write(*write, *entry);
    else
      note_first(state.apply_control_entry(*entry));
    progress.record_applied(*entry);
    check.on_entry(entry->index, state.replies().hashes());
  }
  note_first(check.doubt());
  const auto version = state.version();
  return {std::move(state).take_inner(),
          progress.applied_term().value,
          progress.applied().value,
          progress.applied_time(),
          version,
          std::move(problem)};
}

// ---- restoring

namespace {

bool is_log_file(std::string_view name) {
  if (name.ends_with(disk::temporary_suffix) && !disk::is_staged_snapshot(name))
    name.remove_suffix(disk::temporary_suffix.size());
  return name == disk::identity_name || name == disk::shutdown_marker::type_name ||
         disk::segment_number(name) || disk::snapshot_position(name) || disk::is_staged_snapshot(name);
}

/// Deletes what an earlier attempt has left, except the file that keeps a node from starting.
void require_empty(disk::file_system& files) {
  const std::string marker(node_file::type_name);
  const auto earlier = disk::read_metadata<node_file>(files);
  const bool is_repeated = earlier && earlier->is_restore_unfinished();
  auto names = files.list();
  std::erase_if(names, [&](const auto& name) {
    return (is_repeated && name == marker) || name == marker + std::string(disk::temporary_suffix);
  });
  for (const auto& name : names)
    if (!is_repeated || !is_log_file(name))
      throw disk::disk_error(
          fmt::format("{}: exists, but a restore needs an empty directory. Move the old files away",
                      files.path_of(name)));
  for (const auto& name : names)
    files.remove(name);
  files.sync_directory();
}

/// A state that the node could not load must fail now, and not at its start.
raft::snapshot_data_ptr stage_verified(disk::disk_log& log, node_state& state, log_index index,
                                       const state_machine_factory& make_state) {
  const auto writer = state.take_snapshot();
  const node_state fresh(make_state);
  const auto verifier = fresh.make_snapshot_reader();
  for (raft::snapshot_part part{index, 0, {}};; part.offset += std::exchange(part.data, {}).size()) {
    part.is_last = writer->write_chunk(part.data, default_snapshot_chunk_bytes);
    if (const auto error = verifier->read(part.data, part.is_last))
      throw std::invalid_argument("restore: a state machine from make_state cannot load this state: " +
                                  *error);
    if (auto staged = log.stage_snapshot(part); part.is_last)
      return std::move(staged.data);
  }
}

} // namespace

loaded_state check_restorable(loaded_state loaded, std::uint32_t program_version) {
  constexpr std::uint64_t max_position = std::uint64_t{1} << 56U;
  if (!loaded.state)
    throw std::invalid_argument("restore: the loaded state has no state machine");
  if (!loaded.problem.empty())
    throw std::invalid_argument(
        with_sentence("restore: " + loaded.problem,
                      "Load the directory with the program that has acknowledged them. To accept "
                      "this state all the same, clear loaded_state.problem"));
  if (loaded.term > max_position || loaded.index > max_position || loaded.time < wall_time{} ||
      loaded.time > max_wall_time || loaded.version == 0)
    throw std::invalid_argument("restore: the term, the index, the time or the version is out of range");
  if (loaded.version > program_version)
    throw std::invalid_argument(
        fmt::format("restore: this program is older than the state: node_options.version is {0}, "
                    "but the state has version {1}. Use a program of version {1} or later",
                    program_version, loaded.version));
  loaded.term = std::max<std::uint64_t>(loaded.term, 1); // a snapshot covers at least one entry
  loaded.index = std::max<std::uint64_t>(loaded.index, 1);
  return loaded;
}

void write_restored_directory(disk::file_system& files, const node_identity& identity,
                              const state_machine_factory& make_state, loaded_state loaded,
                              disk::log_options options) {
  require_empty(files);
  const cluster::initial_member self{{0}, identity.name, identity.self().address, loaded.version};
  // The name is random, so no member of the old cluster, or of another restore, can take part.
  const cluster::bootstrap_outcome founded{fmt::format("{:016x}", files.random_key()), self.id, {self}};
  node_file file{.application = identity.application,
                 .name = identity.name,
                 .bootstrap = {files.random_key() | 1U, {}, founded},
                 .is_restored = {true}};
  disk::write_metadata(files, file);

  raft::snapshot snapshot{{loaded.index}, {loaded.term}, {{self.id}, {}}, nullptr, loaded.time};
  node_state state(make_state);
  state.restore(self, std::move(loaded));
  disk::disk_log log(files, {self.id, {self.id}, founded.cluster_name}, options);
  snapshot.data = explaining(
      [](std::string_view reason) {
        return fmt::format("restore: {}. Mend the state machine, and call restore again", reason);
      },
      [&] { return stage_verified(log, state, snapshot.last_index, make_state); });
  log.apply({raft::hard_state{snapshot.last_term, no_replica},
             std::make_shared<raft::snapshot>(snapshot),
             std::nullopt,
             {},
             snapshot.last_index});
  log.write_batch(log.take_batch());
  log.mark_clean_shutdown();

  file.has_log = true;
  disk::write_metadata(files, file);
}

} // namespace troupe::actors
