#include "testkit/check/trace/client_history.hpp"

#include "actors/state/key_value_store.hpp"
#include "protocol/request_entry.hpp"
#include "testkit/check/history/from_command.hpp"

#include <algorithm>

namespace troupe::trace {

namespace {

using history::operation_kind;

/// Recognizes the truncation suffix of actors/trace/content.hpp.
bool is_truncated(const std::string& text) { return text.ends_with(')') && text.find("...(") != text.npos; }

bool has_truncated_text(const value& node) {
  return is_truncated(node.text) || std::ranges::any_of(node.items, has_truncated_text) ||
         std::ranges::any_of(node.members, has_truncated_text, &member::val);
}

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

std::string request_key(const value& id) { return id["client"].text + ' ' + id["MID"].text; }

/// Whether a node's request is about its cluster, and not for the state machine.
bool is_admin(const value& request) { return request.has("admin"); }

} // namespace

void history_collector::add(const trace_record& record) {
  start_time_ = std::min(start_time_.value_or(record.sent), record.sent);
  has_custom_state_ = has_custom_state_ || record.event == "state_machine";
  if (record.kind != event_kind::message)
    return attempts_.add(record);
  if (record.type == "submitted")
    for (const auto content = parse(record.content); const auto& request : content["list"].items)
      if (!is_admin(request))
        add_request(request, record.sent);
  for (const auto& request : requests_in(record))
    if (!is_admin(request))
      add_request(request, record.sent);
  for (const auto& reply : replies_in(record))
    on_reply(record, reply);
  if (record.type == "committed" && record.to == "router")
    on_commit(parse(record.content)["entries"]);
  else if (record.type == "install_snapshot" && record.to == "router")
    on_snapshot(parse(record.content)["snapshot"]);
}

client_history history_collector::finish() {
  client_history result;
  if (observations_.empty() && !attempts_.attempts().empty()) {
    for (const auto& attempt : attempts_.attempts())
      result.operations.push_back(attempt.operation);
    return result;
  }
  result.has_log_gaps = has_log_gaps_;
  result.has_other_commands = result.has_custom_state = has_custom_state_;
  result.log = std::move(log_);
  std::vector<std::size_t> position(observations_.size(),
                                    observations_.size()); // observation index -> operation index
  history::unmodelled_keys unmodelled;
  for (const auto& observation : observations_)
    unmodelled.add(observation.command);
  for (std::size_t i = 0; i < observations_.size(); ++i) {
    const auto& observation = observations_[i];
    auto op = history::from_command(observation.command);
    if (!op || in_other_database_.contains(i) || unmodelled.contains(op->key)) {
      result.has_other_commands = true;
      continue;
    }
    op->client = observation.id.client;
    op->id = observation.id.mid;
    op->call_time = observation.call_time;
    if (observation.return_time != replay::observation::never_returned)
      history::record_reply(*op, observation.return_time, observation.reply);
    position[i] = result.operations.size();
    result.operations.push_back(std::move(*op));
  }
  for (const auto i : writes_)
    if (position[i] < observations_.size())
      result.writes_in_log.push_back(position[i]);
  const bool any_append = std::any_of(result.operations.begin(), result.operations.end(),
                                      [](const auto& op) { return op.kind == operation_kind::append; });
  result.is_truncated = any_truncated_ && (any_append || result.has_other_commands);
  result.observations = std::move(observations_);
  return result;
}

/// Returns the observation's index. A retry gets the index of the original request.
std::size_t history_collector::add_request(const value& request, std::int64_t call_time) {
  const auto& id = request["id"];
  const auto [position, is_new] = positions_.try_emplace(request_key(id), observations_.size());
  if (!is_new)
    return position->second;
  any_truncated_ = any_truncated_ || has_truncated_text(request);
  auto& op = observations_.emplace_back();
  op.id = {id["client"].text, id["MID"].text};
  op.command = read_command(request["command"]);
  if (request.has("write") || request.has("operation"))
    op.command = from_redis(op.command);
  const auto& details = request.has("write") ? request["write"] : request;
  if (details["database"].number() != 0)
    in_other_database_.insert(position->second);
  op.call_time = call_time;
  return position->second;
}

void history_collector::on_reply(const trace_record& record, const value& reply) {
  const auto found = positions_.find(request_key(reply["id"]));
  if (reply["type"].text != "client_ok" || found == positions_.end())
    return;
  auto& op = observations_[found->second];
  if (op.return_time != replay::observation::never_returned)
    return; // duplicate reply
  op.return_time = std::max(record.begin, op.call_time);
  // A server's reply is truncated with its framing, and so differs from the same value in a request.
  if (reply.has("result") && !is_truncated(reply["bytes"].text))
    op.reply = reply["result"].bytes();
  any_truncated_ = any_truncated_ || has_truncated_text(reply);
}

/// A committed entry may have no request record, if the process was killed or restarted on existing data. Its
/// call time is then unknown, so the start of the trace is used.
void history_collector::on_commit(const value& entries) {
  for (const auto& item : entries.items) {
    const auto index = item["index"].number();
    if (index <= committed_)
      continue;
    has_log_gaps_ = has_log_gaps_ || index != committed_ + 1;
    committed_ = index;
    const auto entry =
        std::make_shared<raft::entry>(raft::entry{{item["term"].number()}, {index}, raft::no_op{}});
    entry->time = {static_cast<std::int64_t>(item["time"].number())};
    log_.push_back(entry);
    if (const auto& payload = item["payload"]; payload.has("replaces") && payload.has("node"))
      on_session_entry(payload);
    else if (payload.has("voters"))
      on_configuration(payload);
    for (const auto& request : logged_requests(item["payload"])) {
      const bool is_executed = !request.has("sequence") || has_log_gaps_ || takes_its_turn(request);
      if (is_admin(request))
        continue;
      const auto position = add_request(request, *start_time_);
      if (!is_executed)
        continue;
      // A script's effects are not in its request.
      any_truncated_ = any_truncated_ || has_truncated_text(request);
      // Only a server has batches, and its replay reads the entries from the trace again.
      entry->payload = encode_request({observations_[position].id, read_command(request["command"])});
      in_writes_.resize(observations_.size());
      if (!in_writes_[position])
        writes_.push_back(position);
      in_writes_[position] = true;
    }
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

void history_collector::on_snapshot(const value& snapshot) {
  const auto last = snapshot["last_index"].number();
  has_log_gaps_ = has_log_gaps_ || last > committed_;
  committed_ = std::max(committed_, last);
}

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

client_history history_of(const timeline& timeline) {
  history_collector collector;
  for (const auto& record : timeline.records())
    collector.add(record);
  return collector.finish();
}

const recording* find_mid_run_start(const timeline& timeline) {
  std::vector<bool> seen(timeline.files().size());
  for (const auto& record : timeline.records()) {
    if (seen[record.file])
      continue;
    seen[record.file] = true;
    if (record.line != 2 || record.event == "begin" ||
        (record.event != "start" && record.event != "fault" && record.lamport > 2))
      return &timeline.files()[record.file];
  }
  return nullptr;
}

} // namespace troupe::trace
