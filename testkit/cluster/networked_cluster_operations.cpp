// How a networked_cluster operates its nodes: transfers, backups and restores.

#include "actors/disk/durable_paths.hpp"
#include "actors/node/applier/backup.hpp"
#include "actors/node/directory/stored_state.hpp"
#include "protocol/request_entry.hpp"
#include "testkit/cluster/simulated_node.hpp"

namespace troupe::testkit {

namespace {

/// Takes a part every millisecond, so that entries, snapshots and faults come between the parts.
class simulated_backup final : public actors::backup_sink {
 public:
  simulated_backup(const virtual_cluster& cluster, std::shared_ptr<networked_cluster::admin_call> call)
      : cluster_(cluster), call_(std::move(call)), ready_at_(cluster.now()) {}

  bool has_room() const override { return cluster_.now() >= ready_at_; }
  bool has_failed() const override { return call_->reply.has_value(); }
  void restart() override { call_->backup.clear(); }
  void write(std::string part) override {
    call_->backup += part;
    ready_at_ = cluster_.now() + std::chrono::milliseconds(1);
  }
  void complete(log_index index) override {
    call_->reply = {outcome::ok, fmt::format("has the state at index {}", index.value)};
  }
  void fail(std::string reason) override { call_->reply = {outcome::no_effect, std::move(reason)}; }

 private:
  const virtual_cluster& cluster_;
  std::shared_ptr<networked_cluster::admin_call> call_;
  instant ready_at_;
};

} // namespace

std::shared_ptr<const networked_cluster::admin_call>
networked_cluster::begin_transfer(replica_id at, std::string_view to, call_name call) {
  return submit_admin(at, {.transferee = std::string(to)}, call);
}

reply networked_cluster::with_state(replica_id at, state_function function, freshness wanted) {
  check_usage(function != nullptr, "the function is empty");
  const auto task = std::make_shared<actors::state_task>(actors::state_task{wanted, std::move(function)});
  auto answer = *await(submit_admin(at, {.is_read = true, .task = task}, "with_state")).reply;
  task->function = [](const state_machine&, log_index) {}; // a node that is paused must not run it later
  return answer;
}

void networked_cluster::on_status(std::function<void(replica_id, const node_status&)> callback) {
  require_nodes("a status");
  set_hook(on_status_, std::move(callback));
}

// ---- backups

std::shared_ptr<const networked_cluster::admin_call> networked_cluster::begin_backup(replica_id at,
                                                                                     call_name call) {
  const auto result = std::make_shared<admin_call>();
  const auto task = std::make_shared<actors::state_task>();
  task->backup = std::make_shared<simulated_backup>(*this, result);
  submit_admin(at, {.is_read = true, .task = task}, call, result);
  backups_.emplace_back(next_timestamp(), result);
  return result;
}

reply networked_cluster::backup(replica_id at, const std::string& file) try {
  disk::new_file output(file);
  const auto result = await(begin_backup(at, "backup"), "backup");
  if (result.reply->outcome != outcome::ok)
    return *result.reply;
  output.append(result.backup);
  output.publish();
  return {outcome::ok, fmt::format("{} {}", file, result.reply->value)};
} catch (const disk::disk_error& error) {
  return {outcome::no_effect, error.what()};
}

loaded_state networked_cluster::load_backup(const std::string& file) const {
  require_nodes("backups");
  return actors::read_backup(*disk::open_existing_file(file), file, application, settings().make_state);
}

loaded_state networked_cluster::parse_backup(const std::string& contents) const {
  virtual_disk files(random_source(0, 0));
  const auto file = files.open_new("backup");
  file->write(0, contents);
  return actors::read_backup(*file, "a backup", application, settings().make_state);
}

/// Each backup must have the state of the log at its index, and no write that was acknowledged before its
/// call may lie beyond that.
std::optional<std::string> networked_cluster::check_backups(const std::vector<raft::entry_ptr>& log) const {
  for (const auto& [called_at, call] : backups_) {
    if (!call->reply || call->reply->outcome != outcome::ok)
      continue;
    const auto loaded = parse_backup(call->backup);
    const auto replayed = settings().make_state();
    for (const auto& entry : log) {
      const auto write = decode_request(*entry);
      if (write && entry->index.value <= loaded.index)
        replayed->apply(write->command, {entry->index, entry->term, entry->time, write->id});
      else if (write && find_request(write->id.mid)->replied_at.value_or(never) < called_at)
        return fmt::format("a backup has every acknowledged write: one ends at index {}, but {} is entry {}",
                           loaded.index, write->id.mid, entry->index.value);
    }
    if (loaded.index == 0 || loaded.index > log.size() || log[loaded.index - 1]->term.value != loaded.term ||
        troupe::checksum(*loaded.state) != troupe::checksum(*replayed))
      return fmt::format("a backup matches the log: the one at index {} does not", loaded.index);
  }
  return std::nullopt;
}

// ---- restores

/// To the checks, the restored state is the initial one, and the entries that have led to it are no-ops.
void networked_cluster::prepare_restore(cluster_setup& options) {
  auto& loaded = *options.restored;
  check_usage(loaded.state && loaded.index < 1'000'000 && options.make_state,
              "needs a state, and an index below a million", "option restored");
  loaded = actors::check_restorable(std::move(loaded));
  options.make_state = [make = options.make_state, bytes = serialize(*loaded.state)] {
    auto state = make();
    const auto reader = state->make_snapshot_reader_with(make);
    check_usage(!reader->read(bytes, true), "a state machine from make_state cannot load this state",
                "option restored");
    state->load_snapshot(*reader);
    return state;
  };
  options.members = raft::configuration{{replica_id{0}}, {}};
  for (log_index index{1}; index.value <= loaded.index; ++index.value)
    options.committed.push_back(
        std::make_shared<const raft::entry>(raft::entry{{loaded.term}, index, raft::no_op{}, loaded.time}));
}

void networked_cluster::restore_first_node(loaded_state state) {
  auto& first = find(ids().front());
  virtual_disk files = first.storage.disk->copy();
  actors::write_restored_directory(files, identity_of(first.id), settings().make_state, std::move(state),
                                   small_segments);
  change_member(first, first.id);
  restore_disk(first.id, std::move(files));
}

} // namespace troupe::testkit
