#include "testkit/check/trace/client_history.hpp"

#include "actors/state/key_value_store.hpp"
#include "actors/trace/content.hpp"
#include "protocol/request_entry.hpp"
#include "testkit/check/history/from_command.hpp"

#include <algorithm>
#include <unordered_map>
#include <utility>

namespace troupe::trace {

namespace {

using history::operation_kind;

/// A server spells a compare-and-swap `SET key value IFEQ expected GET`.
command from_redis(const command& cmd) {
  const bool is_cas = cmd.size() == 6 && cmd[0] == "SET" && cmd[3] == "IFEQ" && cmd[5] == "GET";
  return is_cas ? command{"CAS", cmd[1], cmd[4], cmd[2]} : cmd;
}

bool is_from_server(const trace_record& record) {
  return record.kind == event_kind::message &&
         (record.type == "request_batch" || record.to == "peer_network");
}

/// Whether the default state machine rejects the command.
bool is_custom(const command& cmd) {
  const request_id id;
  return actors::key_value_store().apply(cmd, {{}, {}, {}, id}).starts_with("error:");
}

log_replay server_replay = nullptr;

command decode_command(const std::vector<std::string>& words) {
  std::vector<std::string> bytes;
  std::ranges::transform(words, std::back_inserter(bytes), [](const auto& word) { return bytes_of(word); });
  return command(std::vector<std::string_view>(bytes.begin(), bytes.end()));
}

/// Combines the requests with the committed log. Each MID is an operation of its own.
class history_collector {
 public:
  history_collector(const timeline& run, const request_list& requests);
  client_history finish() &&;

 private:
  struct node_session {
    std::string id = "0";
    std::uint64_t executed = 0; ///< the number of its last write
  };
  struct observed_request {
    replay::observation observation;
    const request* asked = nullptr; ///< null if only the log has it
    bool is_in_other_database = false;
    bool is_in_writes = false;
  };

  void add_received(const request& asked, const attempt& made);
  std::size_t add_logged(const value& logged);
  void add_reply(replay::observation& op, const request& asked);
  void on_entry(const value& item);
  void on_session_entry(const value& opening);
  void on_configuration(const value& members);
  bool takes_its_turn(const value& write);

  const request_list& requests_;
  client_history result_;
  std::vector<observed_request> observed_;
  std::unordered_map<std::string, std::size_t> positions_;      ///< by client and MID
  std::vector<std::size_t> writes_;                             ///< positions, in log order
  std::unordered_map<std::string, node_session> node_sessions_; ///< by node
  std::uint64_t committed_ = 0;
  std::int64_t start_time_ = INT64_MAX; ///< the earliest time so far; a lower bound for call times
  bool any_truncated_ = false;
  bool any_typed_ = false;
};

history_collector::history_collector(const timeline& run, const request_list& requests)
    : requests_(requests) {
  std::vector<std::pair<const request*, const attempt*>> receipts;
  for (const auto& asked : requests.all())
    for (const auto& made : asked.attempts)
      if (made.receipt && !asked.is_admin && !asked.is_stale)
        receipts.emplace_back(&asked, &made);
  std::ranges::stable_sort(receipts, {}, [](const auto& item) { return item.second->receipt; });
  observed_.reserve(receipts.size());
  auto next = receipts.begin();
  for (const auto& record : run.records()) {
    start_time_ = std::min(start_time_, record.sent);
    result_.has_custom_state = result_.has_custom_state || record.event == "state_machine";
    for (; next != receipts.end() && next->second->receipt == &record; ++next)
      add_received(*next->first, *next->second);
    const auto last = last_index_in(record);
    if (last > committed_ && record.type == "install_snapshot") {
      result_.has_log_gaps = true;
      committed_ = last;
    } else if (last > committed_) {
      for (const auto content = parse(record.content); const auto& item : content["entries"].items)
        on_entry(item);
    }
  }
}

client_history history_collector::finish() && {
  if (observed_.empty())
    if (const client_attempts foreign(requests_); !foreign.attempts().empty()) {
      client_history result;
      for (const auto& made : foreign.attempts())
        result.operations.push_back(made.operation);
      return result;
    }
  result_.has_custom_state = result_.has_custom_state || any_typed_;
  result_.has_other_commands = result_.has_custom_state;
  history::unmodelled_keys unmodelled;
  for (auto& item : observed_) {
    unmodelled.add(item.observation.command);
    if (item.asked)
      add_reply(item.observation, *item.asked);
  }
  std::vector<std::size_t> operation_of(observed_.size(), SIZE_MAX);
  result_.operations.reserve(observed_.size());
  result_.observations.reserve(observed_.size());
  for (std::size_t i = 0; i < observed_.size(); ++i) {
    const auto& observation = result_.observations.emplace_back(std::move(observed_[i].observation));
    auto op = history::from_command(observation.command);
    if (!op || observed_[i].is_in_other_database || unmodelled.contains(op->key)) {
      result_.has_other_commands = true;
      continue;
    }
    op->client = observation.id.client;
    op->id = observation.id.mid;
    op->call_time = observation.call_time;
    if (observation.return_time != replay::observation::never_returned)
      history::record_reply(*op, observation.return_time, observation.reply);
    operation_of[i] = result_.operations.size();
    result_.operations.push_back(std::move(*op));
  }
  for (const auto i : writes_)
    if (operation_of[i] != SIZE_MAX)
      result_.writes_in_log.push_back(operation_of[i]);
  const bool any_append =
      std::ranges::count(result_.operations, operation_kind::append, &history::operation::kind) > 0;
  result_.is_truncated = any_truncated_ && !any_typed_ && (any_append || result_.has_other_commands);
  return std::move(result_);
}

/// Of several receipts of a MID, the first counts.
void history_collector::add_received(const request& asked, const attempt& made) {
  if (!positions_.try_emplace(asked.client + ' ' + made.mid, observed_.size()).second)
    return;
  any_truncated_ = any_truncated_ || asked.is_truncated;
  any_typed_ = any_typed_ || (asked.is_typed && !asked.is_of_server);
  auto& op = observed_.emplace_back(observed_request{{}, &asked, asked.is_in_other_database}).observation;
  op.id = {asked.client, made.mid};
  op.command = asked.is_of_server ? from_redis(decode_command(asked.command)) : decode_command(asked.command);
  op.call_time = made.receipt->sent;
}

/// A committed entry may have no request record, if the process was killed or restarted on existing data. Its
/// call time is then unknown, so the start of the trace is used.
std::size_t history_collector::add_logged(const value& logged) {
  const auto &client = logged["id"]["client"].text, &mid = logged["id"]["MID"].text;
  const auto [position, is_new] = positions_.try_emplace(client + ' ' + mid, observed_.size());
  if (!is_new)
    return position->second;
  any_truncated_ = any_truncated_ || has_truncated_text(logged);
  any_typed_ = any_typed_ || (logged["command"].is_typed_command() && !logged.has("write"));
  auto& op = observed_
                 .emplace_back(observed_request{
                     {}, requests_.find(client, mid), logged["write"]["database"].number() != 0})
                 .observation;
  op.id = {client, mid};
  op.command =
      logged.has("write") ? from_redis(read_command(logged["command"])) : read_command(logged["command"]);
  op.call_time = start_time_;
  return position->second;
}

/// Takes the first `ok` that a replica has sent, even if it was lost. One from before the call belongs to a
/// receipt that the trace lacks.
void history_collector::add_reply(replay::observation& op, const request& asked) {
  const attempt* first = nullptr;
  for (const auto& made : asked.attempts)
    if (made.reply && made.answer == answer::ok && made.mid == op.id.mid &&
        made.reply->begin >= op.call_time && (!first || made.reply->begin < first->reply->begin))
      first = &made;
  if (!first)
    return;
  op.return_time = first->reply->begin;
  if (first->has_result)
    op.reply = bytes_of(first->text);
  any_truncated_ = any_truncated_ || first->is_truncated;
}

void history_collector::on_entry(const value& item) {
  const auto index = item["index"].number();
  if (index <= committed_)
    return;
  result_.has_log_gaps = result_.has_log_gaps || index != committed_ + 1;
  committed_ = index;
  const auto entry =
      std::make_shared<raft::entry>(raft::entry{{item["term"].number()}, {index}, raft::no_op{}});
  entry->time = {static_cast<std::int64_t>(item["time"].number())};
  result_.log.push_back(entry);
  const auto& payload = item["payload"];
  if (payload.has("replaces") && payload.has("node"))
    on_session_entry(payload);
  else if (payload.has("voters"))
    on_configuration(payload);
  for (const auto& logged : logged_requests(payload)) {
    const bool is_executed = !logged.has("sequence") || result_.has_log_gaps || takes_its_turn(logged);
    if (logged.has("admin"))
      continue;
    const auto position = add_logged(logged);
    if (!is_executed)
      continue;
    // A script's effects are not in its request.
    any_truncated_ = any_truncated_ || has_truncated_text(logged);
    // Only a server has batches, and its replay reads the entries from the trace again.
    entry->payload = encode_request({observed_[position].observation.id, read_command(logged["command"])});
    if (!std::exchange(observed_[position].is_in_writes, true))
      writes_.push_back(position);
  }
}

void history_collector::on_session_entry(const value& opening) {
  auto& session = node_sessions_[opening["node"].text];
  if (session.id == opening["replaces"].text)
    session = {opening["session"].text, 0};
}

/// A node that has left the cluster has no session, and can open none.
void history_collector::on_configuration(const value& members) {
  for (auto& [node, session] : node_sessions_) {
    const auto has_node = [&members, &id = node](const char* list) {
      return std::ranges::count(members[list].items, id, &value::text) > 0;
    };
    if (!has_node("voters") && !has_node("learners"))
      session.id = "closed";
  }
}

/// Whether a node's write is executed where it is in the log; see actors/node/applier/node_sessions.hpp.
bool history_collector::takes_its_turn(const value& write) {
  auto& session = node_sessions_[write["id"]["client"].text];
  const auto& sequence = write["sequence"];
  if (session.id != sequence["session"].text || sequence["number"].number() != session.executed + 1)
    return false;
  ++session.executed;
  return true;
}

} // namespace

void register_server_replay(log_replay replay) { server_replay = replay; }

bool lacks_server_replay(const timeline& timeline) {
  return !server_replay && std::ranges::any_of(timeline.records(), is_from_server);
}

replay_result replay_log(const timeline& timeline, const client_history& observed) {
  if (std::ranges::any_of(timeline.records(), is_from_server)) {
    if (!server_replay)
      return {.unknown_reason = "replaying a server's log needs troupe-server-tools"};
    return {.mismatches = server_replay(timeline, observed)};
  }
  if (observed.has_custom_state)
    return {.unknown_reason = "the replicas ran a custom state machine, or began with keys"};
  if (std::ranges::any_of(observed.observations, is_custom, &replay::observation::command))
    return {.unknown_reason = "the commands are those of a custom state machine"};
  actors::key_value_store replica;
  return {.mismatches = replay::texts_of(replay::check(observed.observations, observed.log, replica))};
}

client_history history_of(const timeline& timeline, const request_list& requests) {
  return history_collector(timeline, requests).finish();
}

client_history history_of(const timeline& timeline) { return history_of(timeline, request_list(timeline)); }

const recording* find_mid_run_start(const timeline& timeline) {
  std::vector<bool> seen(timeline.files().size());
  for (auto unseen = seen.size(); const auto& record : timeline.records()) {
    if (unseen == 0)
      break;
    if (seen[record.file])
      continue;
    seen[record.file] = true;
    --unseen;
    if (record.line != 2 || record.event == "begin" ||
        (record.event != "start" && record.event != "fault" && record.lamport > 2))
      return &timeline.files()[record.file];
  }
  return nullptr;
}

} // namespace troupe::trace
