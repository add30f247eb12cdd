#include "actors/node/stored_state.hpp"

#include "actors/disk/metadata_file.hpp"
#include "actors/node/founding.hpp"
#include "actors/state/exactly_once.hpp"
#include "actors/state/replicated_state.hpp"
#include "protocol/request_entry.hpp"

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
  if (file->application != application)
    throw fail(fmt::format("belongs to the application {}, not {}", file->application, application));
  if (!file->has_log || !file->bootstrap.outcome)
    throw fail("the node has never been a member of a cluster, and has no state");
  const auto stored = disk::recover_existing(files, file->bootstrap.outcome->self).state;

  exactly_once state(make_state);
  state.set_founders(file->bootstrap.outcome->founders);
  replicated_state progress(state, {});
  if (const auto error = stored.snapshot ? progress.load_snapshot({stored.snapshot, true}) : std::nullopt)
    throw fail("the state machine cannot load the snapshot: " + *error);
  for (const auto& entry : stored.entries) {
    if (entry->index <= progress.applied())
      continue;
    if (const auto write = decode_node_request(*entry); write && write->sequence)
      state.apply_in_order(*write, {entry->index, entry->term, entry->time, write->id});
    else
      state.apply_bookkeeping(*entry);
    progress.record_applied(*entry);
  }
  return {std::move(state).take_inner(), progress.applied_term().value, progress.applied().value};
}

} // namespace troupe::actors
