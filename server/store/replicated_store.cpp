#include "server/store/replicated_store.hpp"

#include "server/store/execution/authorization.hpp"
#include "server/store/operations.hpp"
#include "server/store/preferred_leaders.hpp"
#include "server/store/scripts/script_effects.hpp"
#include "server/store/snapshots/snapshot_loader.hpp"
#include "server/store/snapshots/snapshot_serializer.hpp"

#include <utility>

namespace troupe::store {

namespace {

class store_writer final : public snapshot_writer {
 public:
  store_writer(const cluster::cluster_state& metadata, std::unique_ptr<snapshot_writer> keys)
      : keys_(std::move(keys)) {
    metadata.write_snapshot(metadata_);
  }
  bool write_chunk(std::string& out, std::size_t bytes) override {
    out += std::exchange(metadata_, {});
    return keys_->write_chunk(out, bytes);
  }

  bool is_abandoned() const override { return keys_->is_abandoned(); }

 private:
  std::string metadata_; ///< until it is written
  std::unique_ptr<snapshot_writer> keys_;
};

struct store_reader final : raft::snapshot_reader {
  explicit store_reader(snapshot_loader::mode mode) : keys(mode) {}

  std::optional<std::string> read(std::string_view chunk, bool is_last) override {
    constexpr std::size_t step_bytes = 64
                                       << 10; // the metadata's parser copies them, and a chunk can be large
    while (!metadata.is_complete()) {
      const auto step = chunk.substr(0, step_bytes);
      const bool is_whole = step.size() == chunk.size();
      if (auto error = metadata.read(step, is_last && is_whole);
          error || (is_whole && !metadata.is_complete()))
        return error;
      chunk.remove_prefix(step.size() - (metadata.is_complete() ? metadata.take_rest().size() : 0));
    }
    return keys.read(chunk, is_last);
  }
  wall_time time() const override { return metadata.time(); }

  cluster::cluster_state::parser metadata;
  snapshot_loader keys;
};

bool has_commands(const cluster::log_payload& write) {
  return std::holds_alternative<cluster::run_command>(write.operation) ||
         std::holds_alternative<cluster::run_transaction>(write.operation);
}

/// Updates the backoff of `preferred-leaders` after an administrative operation. Cancels a transfer that the
/// backoff rules out: the leader may have proposed it before it had applied that of an operator.
void update_leader_backoff(const cluster::cluster_state& members, keyspace& keys,
                           const cluster::operation& op, cluster::admin_result& admin) {
  const preferred_leaders preference(members, *keys.state().settings);
  settings_ptr changed;
  if (const auto* const opened = std::get_if<cluster::open_session>(&op); opened && !admin.is_skipped) {
    changed = preference.after_restart(opened->member);
  } else if (admin.transferee != no_replica) {
    if (const auto& transfer = std::get<cluster::request_transfer>(op); preference.allows(transfer))
      changed = preference.after_transfer(transfer);
    else
      admin.transferee = no_replica;
  }
  if (changed)
    keys.set_hidden_settings(std::move(changed));
}

} // namespace

applied_entry replicated_store::apply(const raft::entry& entry, const cluster::log_payload* payload,
                                      const output_options& options, std::size_t offset) {
  cluster_.advance_time(entry.time);
  if (!payload || !cluster_.accept(payload->id))
    return {.is_skipped = std::holds_alternative<raft::entry_data>(entry.payload),
            .result = {.events = keyspace_.advance_time(entry.time, options)}};
  const auto old_version = cluster_.version();
  // The keyspace authorizes its own operations, and also replies to the administrative ones that are denied.
  const auto* const origin = cluster::origin_of(payload->operation);
  const bool is_denied = origin != nullptr && !is_permitted(*keyspace_.state().users, *origin);
  auto admin = is_denied ? std::nullopt : cluster_.apply(*payload);
  const entry_stamp stamp{entry.index, entry.term, entry.time, offset, payload->id.session};
  if (!admin)
    return {.result = keyspace_.apply(stamp, payload->database, payload->operation, options)};
  // The first session pins the version. Until then, reads use the latest one.
  if (cluster_.version() != old_version || std::holds_alternative<cluster::open_session>(payload->operation))
    keyspace_.use_version(cluster_.version());
  keyspace_.set_unix_offset(cluster_.unix_offset());
  update_leader_backoff(cluster_, keyspace_, payload->operation, *admin);
  return {.is_skipped = admin->is_skipped,
          .result = {.reply = std::move(admin->reply),
                     .outcome = std::move(admin->outcome),
                     .events = return_orphaned_pops(stamp, options)},
          .transferee = admin->transferee,
          .replaced = admin->replaced,
          .is_checksum_requested = admin->is_checksum_requested};
}

std::vector<event> replicated_store::return_orphaned_pops(const entry_stamp& entry,
                                                          const output_options& options) {
  cluster::settle_pops orphans;
  for (const auto& [id, pop] : keyspace_.state().pops.all())
    if (cluster_.find_by_session(pop->session) == nullptr) // nobody knows whether the reply was written
      (is_redelivered(keyspace_.state(), *pop) ? orphans.returned : orphans.confirmed).push_back(id);
  if (orphans.returned.empty() && orphans.confirmed.empty())
    return keyspace_.advance_time(entry.time, options);
  return keyspace_.apply(entry, 0, std::move(orphans), options).events;
}

raft::entry_data replicated_store::speculation::execute(const entry_stamp& entry, raft::entry_data write) {
  auto writes = cluster::decode_writes(write);
  const raft::entry logged{entry.term, entry.index, write, entry.time};
  if (writes.empty())
    store_.apply(logged, nullptr, {.needs_reply = false});
  const bool is_tried = !writes.empty() && writes.front().needs_trial && has_commands(writes.front());
  for (std::size_t offset = 0; offset < writes.size(); ++offset) {
    if (auto& next = writes[offset]; has_commands(next))
      evaluate({entry.index, entry.term, entry.time, offset, next.id.session}, next);
    else
      heap_growth_ += store_.apply(logged, &next, {.needs_reply = false}, offset).result.allocated_bytes;
    if (heap_growth_ >= max_speculation_bytes) // no trial follows that would depend on the rest
      break;
  }
  if (!is_tried)
    return write;
  writes.front().needs_trial = false;
  writes.front().tolerated = cluster::disk_level::full;
  return cluster::encode_writes(writes);
}

void replicated_store::speculation::evaluate(const entry_stamp& entry, cluster::log_payload& write) {
  store_.cluster_.advance_time(entry.time);
  if (!store_.cluster_.accept(write.id)) {
    store_.keyspace_.advance_time(entry.time); // a skipped entry reclaims hash fields too
    write.operation = script_error("ERR This entry is out of order in its session, and is skipped");
    return;
  }
  const auto heap_bytes = store_.keyspace_.state().shared.gauges.heap_bytes;
  const auto before = heap_bytes();
  write.operation = store_.keyspace_.evaluate(entry, write.database, std::move(write.operation));
  heap_growth_ += static_cast<std::size_t>(std::max<std::int64_t>(heap_bytes() - before, 0));
  // Under a savepoint, even a cheap write can copy much. It is then reverted but still logged, so no
  // further write may be tried on this state.
  if (!write.needs_trial && std::holds_alternative<cluster::script_effects>(write.operation))
    heap_growth_ = SIZE_MAX / 2;
}

backup_view replicated_store::take_backup(log_index index, term_number term) {
  const auto returned = keyspace_.return_pops_provisionally(); // they can add keys
  auto metadata = cluster_;
  metadata.force_new_cluster();
  cluster::backup_header header{metadata.members().front().id, index, term, metadata.time(),
                                metadata.unix_offset().count()};
  for (const auto& database : keyspace_.state().client_databases())
    header.keys += database.size();
  if (const auto& shard = keyspace_.state().shard)
    header.shard.value = {shard->name, shard->stored_slots()};
  return {std::move(header), std::make_unique<store_writer>(metadata, keyspace_.take_backup())};
}

std::unique_ptr<snapshot_writer> replicated_store::take_snapshot() {
  return std::make_unique<store_writer>(cluster_, keyspace_.take_snapshot());
}

std::unique_ptr<raft::snapshot_reader> replicated_store::make_snapshot_reader() const {
  return std::make_unique<store_reader>(snapshot_loader::mode::load);
}

std::unique_ptr<raft::snapshot_reader> replicated_store::make_snapshot_verifier() {
  return std::make_unique<store_reader>(snapshot_loader::mode::verify);
}

void replicated_store::load_snapshot(raft::snapshot_reader& parsed) {
  auto& snapshot = dynamic_cast<store_reader&>(parsed);
  cluster_.load_snapshot(snapshot.metadata);
  keyspace_.set_unix_offset(cluster_.unix_offset());
  // A reload can take a snapshot before the first session has pinned the version.
  const auto has_session = [](const cluster::member& node) { return !node.session.empty(); };
  const bool is_pinned = cluster_.version() > cluster::initial_cluster_version ||
                         std::ranges::any_of(cluster_.members(), has_session);
  keyspace_.use_version(is_pinned ? cluster_.version() : keyspace_.supported_version());
  keyspace_.load_snapshot(snapshot.keys);
}

std::uint64_t replicated_store::checksum() const {
  store_writer snapshot(cluster_, std::make_unique<snapshot_serializer>(keyspace_.state()));
  return troupe::checksum(snapshot);
}

replicated_store::replicated_store(const std::vector<replica_id>& initial_members, std::uint32_t max_version)
    : cluster_(initial_members), keyspace_(max_version) {}

replicated_store::~replicated_store() = default;

} // namespace troupe::store
