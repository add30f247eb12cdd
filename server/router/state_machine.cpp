#include "server/router/state_machine.hpp"

#include "protocol/invariant.hpp"

#include <utility>

namespace troupe::router {

namespace {

actors::snapshot_options with_store_verifier(actors::snapshot_options options) {
  if (!options.make_verifier)
    options.make_verifier = store::replicated_store::make_snapshot_verifier;
  return options;
}

} // namespace

state_machine::state_machine(const std::vector<replica_id>& initial_members,
                             actors::snapshot_options snapshots, std::uint32_t max_version)
    : store_(initial_members, max_version),
      progress_(store_, with_store_verifier(snapshots), cluster::checksum_version(max_version)),
      configuration_{initial_members, {}} {}

applied_entry state_machine::apply(const raft::entry& entry, const cluster::log_payload* payload,
                                   const store::output_options& options, batch_position position) {
  require(!loading() && entry.index == applied() + 1, "entry {} cannot be applied after entry {}",
          entry.index.value, applied().value);
  if (const auto* const config = std::get_if<raft::configuration>(&entry.payload))
    configuration_ = *config;
  auto outcome = store_.apply(entry, payload, options, position.offset);
  entry_allocated_bytes_ += outcome.result.allocated_bytes;
  if (position.is_last)
    progress_.record_applied(entry, std::exchange(entry_allocated_bytes_, 0));
  return outcome;
}

void state_machine::begin_checksum(const cluster::request_checksum& request) {
  request.takes_snapshot ? progress_.begin_checksum() : progress_.begin_hashing();
}

void state_machine::begin_load(const actors::install_snapshot& message) {
  progress_.begin_load(message);
  store_.discard_keys();
  is_load_from_leader_ = message.is_from_leader;
}

bool state_machine::begin_reload() {
  auto data = progress_.last_snapshot().data.lock();
  if (!data || progress_.last_snapshot().index != applied())
    return false;
  const raft::snapshot own{applied(), applied_term(), configuration_, std::move(data),
                           progress_.applied_time()};
  // As with a leader's snapshot, the last checksum stays the one that the peers have too.
  begin_load({.snapshot = std::make_shared<raft::snapshot>(own), .is_from_leader = true});
  return true;
}

void state_machine::abandon_keys() {
  const raft::snapshot empty{applied(), applied_term(), configuration_, raft::make_snapshot_data(""),
                             progress_.applied_time()};
  begin_load({.snapshot = loading() ? loading()->snapshot : std::make_shared<raft::snapshot>(empty)});
}

std::optional<std::string> state_machine::load_step() {
  if (free_step())
    return std::nullopt;
  const auto snapshot = loading()->snapshot;
  if (auto loaded = progress_.load_chunk(); !loaded)
    return std::move(loaded.error());
  if (loading())
    return std::nullopt;
  // Keep the checksum of a stored snapshot only if all members run this version. Another version may have
  // written a snapshot from disk, and may serialize the same state differently.
  if (!is_load_from_leader_ && !cluster().all_members_run(supported_version()))
    progress_.discard_checksum();
  configuration_ = snapshot->configuration;
  return std::nullopt;
}

} // namespace troupe::router
