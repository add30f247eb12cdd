#include "testkit/check/replay/replay.hpp"

#include "actors/state/running_command.hpp"
#include "protocol/request_entry.hpp"
#include "protocol/typed/print.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <utility>

namespace troupe::replay {

namespace {

/// Further violations are usually consequences of the first.
constexpr std::size_t max_violations = 10;

std::string summary(const observation& op) { return typed::describe_command(op.command); }

std::int64_t earliest_call_time(const observation& op) { return op.stale_call_time.value_or(op.call_time); }

/// Maps each completed operation of a client with stale reads to the one before it, by index.
std::map<std::size_t, std::size_t> find_predecessors(const std::vector<observation>& observations) {
  std::set<std::string_view> clients;
  for (const auto& op : observations)
    if (op.stale_call_time)
      clients.insert(op.id.client);
  std::map<std::string_view, std::size_t> latest;
  std::map<std::size_t, std::size_t> predecessors;
  for (std::size_t i = 0; i < observations.size(); ++i) {
    const auto& op = observations[i];
    if (op.return_time == observation::never_returned || !clients.contains(op.id.client))
      continue;
    if (const auto [before, is_first] = latest.try_emplace(op.id.client, i); !is_first)
      predecessors.emplace(i, std::exchange(before->second, i));
  }
  return predecessors;
}

/// The state of a course replica or a node.
struct replica_model final : model {
  replica_model(const std::vector<observation>& observed, state_machine& machine, request_id& running,
                const version_history& history)
      : ops(observed), state(machine), current(running), versions(history) {}
  const std::vector<observation>& ops;
  state_machine& state;
  request_id& current;
  const version_history& versions;
  wall_time time; ///< of the last entry

  bool is_read(std::size_t op) const override {
    current = ops[op].id;
    return state.is_read(ops[op].command);
  }
  bool matches(std::size_t op) override {
    current = ops[op].id;
    const actors::running_command running(ops[op].command);
    return state.read(ops[op].command, time) == ops[op].reply;
  }
  std::vector<request_id> begin_entry(const raft::entry& entry) override {
    time = entry.time;
    const auto request = decode_request(entry);
    return request ? std::vector{request->id} : std::vector<request_id>();
  }
  std::optional<std::string> apply(const raft::entry& entry, std::size_t, bool is_retry) override {
    const auto request = decode_request(entry);
    if (!request || is_retry)
      return std::nullopt;
    current = request->id;
    const actors::running_command running(request->command);
    return state.apply(request->command, versions.context_of(entry, request->id));
  }
};

/// Makes one pass over the log. A read becomes ready once all operations that returned before its call are
/// linearized, and is linearized at the first state that matches its reply.
class log_replayer {
 public:
  log_replayer(const std::vector<observation>& observations, model& state)
      : observations_(observations), state_(state), predecessors_(find_predecessors(observations)) {
    for (std::size_t i = 0; i < observations.size(); ++i) {
      index_by_id_.emplace(observations[i].id, i);
      if (observations[i].return_time != observation::never_returned && !observations[i].stale_call_time)
        by_return_.push_back(i);
      if (state.is_read(i) && observations[i].return_time != observation::never_returned)
        reads_.push_back(i);
    }
    std::sort(by_return_.begin(), by_return_.end(),
              [&](auto a, auto b) { return observations[a].return_time < observations[b].return_time; });
    std::sort(reads_.begin(), reads_.end(), [&](auto a, auto b) {
      return earliest_call_time(observations[a]) < earliest_call_time(observations[b]);
    });
    linearized_.resize(observations.size());
  }

  std::vector<violation> run(std::span<const raft::entry_ptr> log) {
    linearize_reads();
    for (const auto& entry : log) {
      const auto ids = state_.begin_entry(*entry);
      for (std::size_t offset = 0; offset < std::max<std::size_t>(ids.size(), 1); ++offset) {
        apply(*entry, offset, ids.empty() ? nullptr : &ids[offset]);
        linearize_reads();
      }
      if (violations_.size() >= max_violations)
        return std::move(violations_);
    }
    for (const auto i : reads_)
      if (!linearized_[i] && observations_[i].stale_call_time && follows_predecessor(i) &&
          violations_.size() < max_violations)
        report_stale_read(i);
    for (const auto i : by_return_)
      if (!linearized_[i] && violations_.size() < max_violations)
        report_unlinearized(i);
    return std::move(violations_);
  }

 private:
  void apply(const raft::entry& entry, std::size_t offset, const request_id* id) {
    const auto found = id ? index_by_id_.find(*id) : index_by_id_.end();
    const bool is_retry = found != index_by_id_.end() && linearized_[found->second];
    const auto reply = state_.apply(entry, offset, is_retry);
    if (found == index_by_id_.end() || is_retry || !reply)
      return;
    const auto& op = observations_[found->second];
    if (op.has_no_effect)
      report(op, fmt::format("rejected requests have no effect: {} of {} is entry {}", op.id.mid,
                             op.id.client, entry.index.value));
    if (!is_ready(op.call_time))
      report_real_time_violation(op, entry.index);
    else if (!follows_predecessor(found->second))
      report_stale_read(predecessors_.at(found->second));
    linearize(found->second);
    if (op.return_time != observation::never_returned && op.reply.has_value() && op.reply != reply)
      report(op,
             fmt::format("replies match the log: {} of {} ({}) returned {}, but entry {} produces {}{}",
                         op.id.mid, op.id.client, summary(op), typed::describe_reply(op.reply.value_or("")),
                         entry.index.value, typed::describe_reply(*reply),
                         typed::describe_hidden_difference(*op.reply, *reply)));
  }

  void report(const observation& op, std::string text) { violations_.push_back({std::move(text), op.id}); }

  /// Whether all operations that returned before this time are linearized.
  bool is_ready(std::int64_t call_time) const {
    return first_unlinearized_ == by_return_.size() ||
           observations_[by_return_[first_unlinearized_]].return_time >= call_time;
  }

  bool follows_predecessor(std::size_t op_index) const {
    const auto found = predecessors_.find(op_index);
    return found == predecessors_.end() || linearized_[found->second];
  }

  void linearize(std::size_t op_index) {
    linearized_[op_index] = true;
    while (first_unlinearized_ < by_return_.size() && linearized_[by_return_[first_unlinearized_]])
      ++first_unlinearized_;
  }

  void linearize_reads() {
    for (bool progress = true; progress;) {
      progress = false;
      for (; next_read_ < reads_.size() && is_ready(earliest_call_time(observations_[reads_[next_read_]]));
           ++next_read_)
        waiting_.push_back(reads_[next_read_]);
      std::erase_if(waiting_, [&](std::size_t op_index) {
        const auto& op = observations_[op_index];
        if (!follows_predecessor(op_index) || !(is_ready(op.call_time) || state_.allows_stale_reads()))
          return false;
        if (op.reply.has_value() && !state_.matches(op_index))
          return false;
        linearize(op_index);
        return progress = true;
      });
    }
  }

  void report_real_time_violation(const observation& op, log_index index) {
    const auto& before = observations_[by_return_[first_unlinearized_]];
    report(op, fmt::format("log order respects real time: {} of {} is entry {}, but was called after {} of "
                           "{} ({}) returned {}",
                           op.id.mid, op.id.client, index.value, before.id.mid, before.id.client,
                           summary(before), typed::describe_reply(before.reply.value_or(""))));
  }

  void report_stale_read(std::size_t op_index) {
    const auto& op = observations_[op_index];
    report(op,
           fmt::format("stale reads are recent and in order: {} of {} ({}) returned {}, which matches no "
                       "recent state between its client's other requests",
                       op.id.mid, op.id.client, summary(op), typed::describe_reply(op.reply.value_or(""))));
  }

  void report_unlinearized(std::size_t op_index) {
    const auto& op = observations_[op_index];
    if (state_.is_read(op_index))
      report(op, fmt::format(
                     "linearizable reads: {} of {} ({}) returned {}, which matches no state since its call",
                     op.id.mid, op.id.client, summary(op), typed::describe_reply(op.reply.value_or(""))));
    else
      report(op, fmt::format("acknowledged writes are committed: {} of {} is not in the log", op.id.mid,
                             op.id.client));
  }

  const std::vector<observation>& observations_;
  model& state_;
  std::map<std::size_t, std::size_t> predecessors_;
  std::map<request_id, std::size_t> index_by_id_;
  std::vector<std::size_t> by_return_; ///< completed operations except stale reads, sorted by return time
  std::size_t first_unlinearized_ = 0; ///< index in by_return_
  std::vector<std::size_t> reads_;     ///< completed reads, sorted by `earliest_call_time`
  std::size_t next_read_ = 0;
  std::vector<std::size_t> waiting_; ///< ready reads that no state has matched yet
  std::vector<bool> linearized_;
  std::vector<violation> violations_;
};

} // namespace

std::vector<std::string> texts_of(std::vector<violation> violations) {
  std::vector<std::string> texts;
  texts.reserve(violations.size());
  for (auto& found : violations)
    texts.push_back(std::move(found.text));
  return texts;
}

std::vector<violation> check(const std::vector<observation>& observations,
                             std::span<const raft::entry_ptr> log, state_machine& state, request_id* current,
                             const version_history& versions) {
  request_id unused;
  replica_model replica(observations, state, current ? *current : unused, versions);
  return log_replayer(observations, replica).run(log);
}

std::vector<std::string> check(const std::vector<observation>& observations,
                               std::span<const raft::entry_ptr> log, model& state) {
  return texts_of(log_replayer(observations, state).run(log));
}

} // namespace troupe::replay
