#include "server/sim/server_history.hpp"

#include "protocol/invariant.hpp"
#include "server/store/dispatch/commands.hpp"
#include "server/store/execution/oom.hpp"
#include "server/store/operations.hpp"
#include "server/store/replicated_store.hpp"

#include "server/sim/redis_client.hpp"
#include "server/sim/settings.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::testkit {

namespace {

/// Whether a write was refused because of the nodes' disks or memory, which a replay does not have.
bool lacks_room(std::string_view reply) { return reply.starts_with("-NOSPACE") || is_short_of_memory(reply); }

using cluster::blocking_phase;

/// Null unless the operation is a command that may block.
const cluster::run_command* as_blocking(const cluster::operation& op) {
  const auto* const single = std::get_if<cluster::run_command>(&op);
  return single && single->phase != blocking_phase::non_blocking ? single : nullptr;
}

command describe(const cluster::operation& op) {
  if (const auto* const single = std::get_if<cluster::run_command>(&op))
    return single->command;
  return {std::visit([](const auto& alternative) { return alternative.type_name; }, op)};
}

bool is_misdirected(const cluster::outcome& result) {
  return std::holds_alternative<cluster::outcomes::misdirected>(result);
}

/// How much of a read's reply follows from the state alone.
enum class certainty { whole_reply, reply_type, nothing };

certainty certainty_of(const cluster::operation& op) {
  const auto* const single = std::get_if<cluster::run_command>(&op);
  const auto* const info = single ? store::find_command(single->command.args()) : nullptr;
  if (!info)
    return certainty::whole_reply;
  const auto name = info->name;
  if (name.starts_with("EVAL") || name.starts_with("FCALL")) // a script may use the time or random numbers
    return certainty::nothing;
  if (as_blocking(op) && std::ranges::count(single->command.args(), "$") > 0) // resolved at an unknown index
    return certainty::nothing;
  const bool depends_on_time =
      name.ends_with("TTL") || name == "XPENDING" || name == "XINFO CONSUMERS" || name == "TIME";
  return depends_on_time || name.contains("RAND") ? certainty::reply_type : certainty::whole_reply;
}

bool mentions(const cluster::operation& op, std::string_view text) {
  return cluster::encode_payload({{}, 0, op}).view().contains(text);
}

/// RANDOMKEY depends on which expired keys a node has reclaimed.
bool is_repeatable(const cluster::operation& op) { return !mentions(op, "randomkey"); }
/// A replay cannot know when a script was killed. It may be one of several in a transaction.
bool was_killed(const cluster::operation& op) { return mentions(op, "ERR Script killed by user"); }

/// Whether a node has replaced the write with an error, for a reason that a replay does not have.
bool is_refused(const cluster::operation& op) {
  const auto* const script = std::get_if<cluster::script_effects>(&op);
  return script && script->effects.empty() &&
         (script->reply == cluster::abandoned_script_error || lacks_room(script->reply) ||
          script->reply.starts_with("-ERR request exceeds max-request-memory"));
}

/// Adds up the keys one by one, independently of the store's running totals.
bool exceeds_maxmemory_at(const store::keyspace_state& state, wall_time time) {
  if (state.limits.maxmemory == 0)
    return false;
  auto sum = state.scripts.used_bytes() + state.libraries.used_bytes() + state.users->used_bytes() +
             state.pops.used_bytes();
  for (const auto& database : state.databases)
    for (const auto& [hash, item] : database.items())
      sum += deadline(*item) > std::max(time, state.shared.now) ? database.used_bytes(item.key()) : 0;
  constexpr std::size_t empty_store_bytes = 64;
  return std::max(sum, empty_store_bytes) > state.limits.maxmemory;
}

/// Whether the operation has a DENYOOM command. Scripts are not in the log, and a withdrawn attempt only
/// reads.
bool needs_memory(const store::keyspace_state& state, const cluster::operation& op) {
  const auto is_denyoom = [&](const auto& holder) {
    const auto* const info = store::find_command(holder.command.args());
    return info && info->version <= state.version &&
           (info->has(store::command_flag::denyoom) ||
            (info->has(store::command_flag::may_grow) && store::exceeds_hard_limit(state)));
  };
  if (const auto* const transaction = std::get_if<cluster::run_transaction>(&op))
    return std::ranges::any_of(transaction->commands, is_denyoom);
  const auto* const single = std::get_if<cluster::run_command>(&op);
  return single && single->phase != blocking_phase::probe && is_denyoom(*single);
}

/// A replay does not know the subscribers. It assumes that there are none, but can try a script with one.
struct replay_script_host final : store::step_counting_host {
  using step_counting_host::step_counting_host;
  std::size_t count_receivers(std::string_view, bool) override { return std::exchange(next_count, 0); }
  std::size_t next_count = 0;
};

class reference_store final : public replay::model {
 public:
  reference_store(const std::vector<replica_id>& initial_members,
                  const std::multimap<log_index, server_history::checksum_sample>& checksums,
                  const std::vector<replay::observation>& observations,
                  const std::vector<server_request>& requests)
      : store_(initial_members), observations_(observations), requests_(requests), checksums_(checksums) {
    store_.set_script_host(script_host_);
    // A blocking command is logged in the phase of its last attempt, which its request does not show.
    for (std::size_t op = 0; op < requests.size(); ++op)
      if (const auto& asked = requests[op].operation;
          store::needs_trial(asked) && !as_blocking(asked) && is_repeatable(asked))
        scripts_.emplace(observations[op].id, op);
  }

  void load(std::string_view snapshot) {
    const auto reader = store_.make_snapshot_reader();
    const auto error = reader->read(snapshot, true);
    require(!error, "the replay cannot load its first state: {}", error.value_or(""));
    store_.load_snapshot(*reader);
  }

  /// A blocking command may fail before it reaches the log, so its error counts as a read.
  bool is_read(std::size_t op) const override {
    const auto& reply = observations_[op].reply;
    return store::is_read_only(requests_[op].operation) ||
           (as_blocking(requests_[op].operation) && reply && reply->starts_with('-'));
  }

  bool matches(std::size_t op) override {
    const auto& request = requests_[op];
    const auto& reply = *observations_[op].reply;
    const auto* const blocking = as_blocking(request.operation);
    return blocking && certainty_of(request.operation) != certainty::nothing
               ? matches_blocking(request, *blocking, reply)
               : could_have_read(store_, request, reply);
  }

  bool allows_stale_reads() const override {
    return store_.keyspace().state().settings->allows_stale_reads();
  }

  std::vector<request_id> begin_entry(const raft::entry& entry) override {
    writes_ = cluster::decode_writes(entry);
    std::vector<request_id> ids;
    ids.reserve(writes_.size());
    for (const auto& write : writes_)
      ids.push_back(cluster::trace_id(write.id));
    return ids;
  }

  std::optional<std::string> apply(const raft::entry& entry, std::size_t offset, bool is_retry) override {
    const auto* const payload = writes_.empty() ? nullptr : &writes_[offset];
    if (payload && store_.cluster().is_next_in_session(payload->id) && !is_refused(payload->operation) &&
        !was_killed(payload->operation))
      check_effects(entry, payload->id);
    auto result = apply_and_check_maxmemory(entry, payload, offset);
    for (auto& event : result.events)
      if (auto* const published = std::get_if<store::publication>(&event))
        outcome.publications.push_back(
            {entry.index, std::move(published->channel), std::move(published->message)});
    if (offset + 1 >= writes_.size())
      compare_checksums(entry.index);
    if (result.status != store::blocking_status::done || result.reply.empty() ||
        is_misdirected(result.outcome) || lacks_room(result.reply) ||
        (payload && as_blocking(payload->operation) && result.reply.starts_with('-')))
      return std::nullopt;
    // The error of a blocking command counts as a read, also if a node has logged it in place of the command.
    if (is_retry && !(payload && is_refused(payload->operation)))
      outcome.violations.push_back(fmt::format("applied exactly once: entry {} repeats {}", entry.index.value,
                                               to_string(describe(payload->operation))));
    return std::move(result.reply);
  }

  server_history::outcome outcome;

 private:
  store::result apply_and_check_maxmemory(const raft::entry& entry, const cluster::log_payload* payload,
                                          std::size_t offset) {
    const auto& state = store_.keyspace().state();
    const bool must_reject =
        payload && needs_memory(state, payload->operation) && exceeds_maxmemory_at(state, entry.time);
    // The entry first reclaims hash fields, which frees memory.
    const bool may_free_first = std::ranges::any_of(state.databases, [&](const auto& database) {
      return database.has_overdue_fields(std::max(entry.time, state.shared.now));
    });
    auto applied = store_.apply(entry, payload, {}, offset);
    const auto& reply = applied.result.reply;
    const bool is_rejected = reply.starts_with('-') && reply.contains(store::oom_error);
    const bool is_denied = reply.starts_with("-NOPERM") || reply.starts_with("-NOAUTH") || // checked first
                           reply.starts_with("-CROSSSLOT") || is_misdirected(applied.result.outcome);
    if (payload && !applied.is_skipped && !is_denied && is_rejected != must_reject &&
        (is_rejected || !may_free_first) &&
        !std::holds_alternative<cluster::script_effects>(payload->operation) &&
        !std::holds_alternative<cluster::change_shard>(payload->operation))
      outcome.violations.push_back(
          fmt::format("writes are rejected exactly when maxmemory is exceeded: entry {} was {}",
                      entry.index.value, is_rejected ? "rejected" : "accepted"));
    return std::move(applied.result);
  }

  /// Tries a write again, at the position where its effects were committed.
  void check_effects(const raft::entry& entry, const cluster::write_id& id) {
    const auto found = scripts_.find(cluster::trace_id(id));
    if (found == scripts_.end())
      return;
    const auto& request = requests_[found->second];
    const auto try_write = [&](std::size_t receivers) {
      script_host_.next_count = receivers;
      return store::replicated_store::speculation(store_).execute(
          {entry.index, entry.term, entry.time},
          cluster::encode_payload({id, request.database, request.operation, true}));
    };
    // The effects may differ only if they depend on the reply to PUBLISH.
    if (const auto expected = try_write(0);
        expected != std::get<raft::entry_data>(entry.payload) && expected == try_write(1))
      outcome.violations.push_back(
          fmt::format("scripts see the state at their position in the log: entry {} is {}", entry.index.value,
                      to_string(observations_[found->second].command)));
  }

  bool matches_blocking(const server_request& request, const cluster::run_command& asked,
                        std::string_view reply) {
    const auto run = [&](blocking_phase phase) {
      return store_.read(request.database, cluster::run_command{asked.command, phase, asked.caller}, {}, {});
    };
    if (reply.starts_with("-OOM")) // checked against its entry
      return true;
    const auto probe = run(blocking_phase::probe);
    const bool has_failed = probe.status == store::blocking_status::done && probe.reply.starts_with('-');
    if (probe.status == store::blocking_status::done && probe.reply == reply)
      return true;
    if (store::is_read_only(request.operation))
      return run(blocking_phase::retry).reply == reply;
    // The write that follows a successful probe can fail too, as when BLMOVE's destination has another type.
    return probe.status == store::blocking_status::has_data || (has_failed && !reply.starts_with("-ERR"));
  }

  void compare_checksums(log_index index) {
    const auto [first, last] = checksums_.equal_range(index);
    if (first == last || has_diverged_)
      return;
    const auto expected = store_.checksum();
    const auto wrong = std::find_if(first, last, [&](const auto& sample) {
      return sample.second.value != expected || sample.second.used_bytes != store_.keyspace().used_bytes();
    });
    has_diverged_ = wrong != last;
    if (has_diverged_)
      outcome.violations.push_back(
          fmt::format("equal checksums at equal indexes: {} differs from a replay of {} entries",
                      to_string(wrong->second.node), index.value));
  }

  replay_script_host script_host_{simulated_step_time};
  store::replicated_store store_;
  std::vector<cluster::log_payload> writes_; ///< of the current entry
  const std::vector<replay::observation>& observations_;
  const std::vector<server_request>& requests_;
  std::map<request_id, std::size_t> scripts_; ///< positions in both
  const std::multimap<log_index, server_history::checksum_sample>& checksums_;
  bool has_diverged_ = false;
};

} // namespace

bool could_have_read(store::replicated_store& state, const server_request& request, std::string_view reply) {
  const auto level = certainty_of(request.operation);
  if (level == certainty::nothing)
    return true;
  const auto replayed = state.read(request.database, request.operation, {}, {}).reply;
  return level == certainty::whole_reply ? replayed == reply : replayed.starts_with(reply.substr(0, 1));
}

void server_history::on_requests(const std::string& session, const resp::request_batch& batch, instant now,
                                 duration max_staleness) {
  clock_readings_.try_emplace(now, logical_clock_);
  for (const auto& any : batch.requests)
    if (const auto* const request = std::get_if<cluster::store_request>(&any)) {
      if (std::holds_alternative<cluster::settle_pops>(request->operation)) // no client has sent it
        continue;
      // WATCH may follow its read with a write under the same ticket. Only the write appears in the log.
      if (const auto earlier = by_key_.find(request->key); earlier != by_key_.end())
        observations_[earlier->second.index].id.mid += " (first part)";
      by_key_[request->key] = {observations_.size()};
      observations_.push_back(
          {.id = {fmt::format("{}/{}", session, request->key.client), std::to_string(request->key.ticket)},
           .command = describe(request->operation),
           .call_time = ++logical_clock_,
           .reply = {}});
      requests_.push_back({request->database, request->operation});
      if (request->may_be_stale) {
        const auto later = clock_readings_.upper_bound(now - max_staleness);
        observations_.back().stale_call_time =
            later == clock_readings_.begin() ? 0 : std::prev(later)->second;
      }
    } else if (const auto* const cancel = std::get_if<resp::cancel_request>(&any)) {
      by_key_.erase(cancel->key); // the client has gone, and a late reply is meaningless
    }
}

std::string server_history::on_responses(const std::string& session, const resp::response_batch& batch) {
  for (const auto& any : batch.responses) {
    const auto* const reply = std::get_if<resp::store_reply>(&any);
    if (reply && !is_misdirected(reply->outcome) &&
        reply->bytes.starts_with('-') != (cluster::failure_of(reply->outcome) != nullptr))
      return fmt::format("typed outcomes: that of {} of {}/{} contradicts its reply", reply->key.ticket,
                         session, reply->key.client);
    const auto found = reply ? by_key_.find(reply->key) : by_key_.end();
    if (found == by_key_.end())
      continue;
    if (std::exchange(found->second.has_reply, true))
      return fmt::format("one reply per request: {} of {}/{} got another", reply->key.ticket, session,
                         reply->key.client);
    auto& op = observations_[found->second.index];
    const auto& asked = requests_[found->second.index].operation;
    const auto& bytes = reply->bytes;
    const bool has_given_up =
        as_blocking(asked) && (bytes == resp::block_timeout_reply || bytes.starts_with("-UNBLOCKED client"));
    op.has_no_effect = has_given_up || is_misdirected(reply->outcome) || bytes.starts_with("-CLUSTERDOWN") ||
                       bytes.starts_with("-MASTERDOWN") || bytes.starts_with("-LOADING") ||
                       lacks_room(bytes) ||
                       (bytes.starts_with("-ERR ") && bytes.ends_with("support it: upgrade them first\r\n"));
    if (op.has_no_effect || bytes.starts_with("-TIMEOUT"))
      continue;
    op.return_time = ++logical_clock_;
    if (!bytes.empty() && !bytes.starts_with("-ERR This command was executed") &&
        !bytes.contains("-ERR reply exceeds") &&
        !(store::is_read_only(asked) && bytes.starts_with("-ERR request exceeds")))
      op.reply = bytes; // otherwise a limit of the node has replaced it
  }
  return {};
}

server_history::outcome server_history::check(std::span<const raft::entry_ptr> log,
                                              const std::vector<replica_id>& initial_members) const {
  reference_store model(initial_members, checksums_, observations_, requests_);
  if (!base_snapshot_.empty())
    model.load(base_snapshot_);
  for (auto& violation : replay::check(observations_, log.subspan(base_index_.value), model))
    model.outcome.violations.push_back(std::move(violation));
  return std::move(model.outcome);
}

} // namespace troupe::testkit
