// What `verify` checks in a node_cluster.

#include "actors/node/applier/backup.hpp"
#include "actors/node/directory/stored_state.hpp"
#include "protocol/node_entries.hpp"
#include "protocol/quote.hpp"
#include "protocol/request_entry.hpp"
#include "testkit/check/replay/machine_checker.hpp"
#include "testkit/cluster/node_cluster.hpp"

namespace troupe::testkit {

namespace {

/// An exception counts as an empty reply here. `check_machine` reports it, and says more.
actors::node_sessions::verdict replayed_verdict(actors::node_state& state, const node_request& write,
                                                const raft::entry& entry) try {
  return state.apply_write(write, entry);
} catch (...) {
  state.sessions().record(*write.sequence, "");
  return actors::node_sessions::verdict::execute;
}

} // namespace

std::vector<std::string> node_cluster::find_violations(request_id& current) {
  const auto log = executed_log();
  auto observed = observations();
  for (request_number number = 0; number < requests_.size(); ++number)
    observed[number].id.client = to_string(
        submitters_.contains(number) ? submitters_.at(number) : member_of(requests_[number].last_target));
  // A faulty state machine comes first, because it is the cause of the replicas' disagreements.
  if (is_replayable(log))
    if (auto violation = replay::check_machine(observed, log, settings().make_state))
      return violations_after(std::move(violation->text), violation->request);
  compare_replicas();
  if (!is_replayable(log))
    return violations();
  if (auto violation = check_order_of_writes(log, current)) // the replay would blame the replies instead
    return violations_after(std::move(*violation), current);
  auto result = check_replay(log, observed, current);
  if (auto violation = result.empty() ? check_backups(log) : std::nullopt)
    result.push_back(std::move(*violation));
  return result;
}

/// The nodes agree with each other, so the cause may be that the replay has run at another time.
std::optional<replay::violation>
node_cluster::explain_mismatches(const std::vector<raft::entry_ptr>& log,
                                 const std::vector<replay::observation>& observed) const {
  return has_custom_state() ? replay::find_irreproducible_read(observed, log, *settings().make_state())
                            : std::nullopt;
}

/// It replays the sessions, and so depends on their code. `check_order_of_writes` does not.
std::vector<raft::entry_ptr> node_cluster::executed_log() const {
  auto log = committed();
  actors::node_state replayed(settings().make_state);
  replayed.set_founders(founders());
  for (auto& entry : log) {
    if (!entry)
      continue;
    const auto write = decode_node_request(*entry);
    if (!write)
      replayed.apply_control_entry(*entry);
    if (!write || !write->sequence)
      continue;
    if (replayed_verdict(replayed, *write, *entry) != actors::node_sessions::verdict::execute)
      entry = std::make_shared<const raft::entry>(
          raft::entry{entry->term, entry->index, raft::no_op{}, entry->time});
  }
  return log;
}

std::optional<std::string> node_cluster::check_order_of_writes(const std::vector<raft::entry_ptr>& log,
                                                               request_id& current) const {
  std::map<replica_id, request_number> latest;
  for (const auto& entry : log) {
    const auto write = decode_request(*entry);
    if (!write)
      continue;
    current = write->id;
    const auto found = by_mid_.find(write->id.mid);
    if (found == by_mid_.end() || requests_[found->second].command != write->command)
      return fmt::format("only submitted writes are executed: entry {} is {}", entry->index.value,
                         printable(to_string(write->command)));
    const auto [previous, is_first] = latest.try_emplace(requests_[found->second].last_target, found->second);
    if (!is_first && previous->second == found->second)
      return fmt::format("applied exactly once: {} of {} is executed again as entry {}", write->id.mid,
                         write->id.client, entry->index.value);
    if (previous->second > found->second)
      return fmt::format(
          "each node's writes keep their order: {} of {} is entry {}, but was submitted before {}",
          write->id.mid, write->id.client, entry->index.value, requests_[previous->second].mid);
    previous->second = found->second;
  }
  current = {};
  return std::nullopt;
}

loaded_state node_cluster::parse_backup(const std::string& contents) const {
  virtual_disk files(random_source(0, 0));
  const auto file = files.open_new("backup");
  file->write(0, contents);
  return actors::read_backup(*file, "a backup", application, settings().make_state);
}

/// Each backup must have the state of the log at its index, and no write that was acknowledged before its
/// call may lie beyond that.
std::optional<std::string> node_cluster::check_backups(const std::vector<raft::entry_ptr>& log) const {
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

} // namespace troupe::testkit
