#include "app/web/report/tables.hpp"

#include <algorithm>
#include <unordered_set>

namespace troupe::web {

namespace {

using trace::event_kind;
using trace::trace_record;

/// The type of the wrapped message, or the command name. Relies on actors/trace/content.hpp writing `type`
/// first.
std::string_view inner_type(const trace_record& record) {
  for (const std::string_view prefix :
       {R"("message":{"type":")", R"("command":[")", R"("reply":{"type":")"}) {
    const auto content = record.content.view();
    const auto at = content.find(prefix);
    if (at == content.npos)
      continue;
    const auto begin = at + prefix.size();
    return content.substr(begin, content.find('"', begin) - begin);
  }
  return "";
}

bool is_wrapper(const trace_record& record) {
  return record.type == "received" || record.type == "outbound" || record.type == "client_request" ||
         record.type == "client_requests" || record.type == "request_batch" || record.type == "send_reply" ||
         record.type == "propose" || record.type == "to_peers" || record.type == "from_peer" ||
         record.type == "to_shard" || record.type == "from_shard";
}

/// The Raft state, accumulated from the deltas in the records.
struct raft_state {
  std::string role = "unknown";
  std::string voted_for;
  std::string leader;
  std::uint64_t term = 0;
  std::uint64_t last_index = 0;
  std::uint64_t last_term = 0;
  std::uint64_t commit = 0;
  std::uint64_t lease_until = 0;

  bool operator==(const raft_state&) const = default;

  void apply(const trace::value& delta) {
    const auto update = [&delta](std::string_view name, auto& member) {
      if (!delta.has(name))
        return;
      if constexpr (std::is_same_v<std::decay_t<decltype(member)>, std::string>)
        member = delta[name].text;
      else
        member = delta[name].number();
    };
    update("role", role);
    update("voted_for", voted_for);
    update("leader", leader);
    update("term", term);
    update("last_index", last_index);
    update("last_term", last_term);
    update("commit", commit);
    update("lease_until", lease_until);
  }
};

/// The role of a foreign replica according to the member `leader`, which Maelstrom's messages lack.
std::string claimed_role(const std::string& replica, const raft_state& state) {
  return state.leader.empty()      ? "running"
         : state.leader == replica ? "leader"
         : state.leader == "FFFF"  ? "leaderless"
                                   : "follower";
}

/// The role of a foreign replica as the rules see it: it leads once it sends appends, whatever `leader` says.
std::string role_by_protocol(const trace_record& message, const std::string& part, const raft_state& before,
                             const raft_state& state) {
  if (part == "append")
    return "leader";
  if (part == "vote_request" || part == "pre_vote_request")
    return part == "vote_request" ? "candidate" : "pre_candidate";
  const auto claimed = claimed_role(message.from, state);
  const bool is_active = before.role == "leader" || before.role.ends_with("candidate");
  const bool has_yielded = part == "vote" || part == "append_ack" || state.term > before.term ||
                           (state.leader != before.leader && claimed != "leader");
  return is_active && !has_yielded ? before.role : claimed == "leader" ? "running" : claimed;
}

class state_table {
 public:
  /// @param knows_roles  whether the messages of foreign replicas say which are appends
  state_table(tables& out, bool knows_roles) : tables_(out), knows_roles_(knows_roles) {}

  void add(std::int64_t row, const trace_record& record) {
    auto& state = states_[record.replica];
    state.apply(trace::parse(record.raft));
    put(row, record.replica, state);
  }

  /// Takes the leader and the term from a message that a foreign replica sent.
  void add_claim(std::int64_t row, const trace_record& message) {
    const auto [position, is_new] = states_.try_emplace(message.from);
    auto& state = position->second;
    const auto before = state;
    const auto content = trace::parse(message.content);
    state.apply(content);
    if (content["role"].text == "pre_vote_request") // it has the next term
      state.term = before.term;
    state.term = std::min(state.term, max_exact_term);
    state.role = knows_roles_ ? role_by_protocol(message, content["role"].text, before, state)
                              : claimed_role(message.from, state);
    if (is_new || state != before)
      put(row, message.from, state);
  }

  void on_start(const std::string& replica) { states_.erase(replica); }

  void finish() {
    for (auto* col :
         {&row_, &replica_, &role_, &vote_, &leader_, &term_, &last_index_, &last_term_, &commit_, &lease_})
      tables_.columns.push_back(std::move(*col));
  }

 private:
  void put(std::int64_t row, const std::string& replica, const raft_state& state) {
    row_.add(row);
    replica_.add(tables_.replica(replica));
    role_.add(tables_.strings.intern(state.role));
    vote_.add(tables_.strings.intern(state.voted_for));
    leader_.add(tables_.strings.intern(state.leader));
    term_.add(static_cast<std::int64_t>(state.term));
    last_index_.add(static_cast<std::int64_t>(state.last_index));
    last_term_.add(static_cast<std::int64_t>(state.last_term));
    commit_.add(static_cast<std::int64_t>(state.commit));
    lease_.add(state.lease_until == 0 ? 0 : static_cast<std::int64_t>(state.lease_until) - tables_.zero_ns);
  }

  tables& tables_;
  bool knows_roles_;
  std::map<std::string, raft_state> states_;
  column row_{"state_row"};
  column replica_{"state_replica"};
  column role_{"state_role"};
  column vote_{"state_vote"};
  column leader_{"state_leader"};
  column term_{"state_term", true};
  column last_index_{"state_last_index", true};
  column last_term_{"state_last_term", true};
  column commit_{"state_commit", true};
  column lease_{"state_lease", true};
};

enum class log_change { append, truncate, snapshot };

class log_table {
 public:
  explicit log_table(tables& out) : tables_(out) {}

  void add(std::int64_t row, const trace_record& record) {
    const auto content = trace::parse_without_payloads(record.content);
    const auto& batch = content["update"];
    const auto replica = tables_.replica(record.replica);
    if (batch.has("snapshot"))
      put(row, replica, log_change::snapshot, batch["snapshot"]["last_index"].number(), 0,
          batch["snapshot"]["last_term"].number());
    if (batch.has("truncate_after"))
      put(row, replica, log_change::truncate, batch["truncate_after"].number(), 0, 0);
    const auto& entries = batch["entries"].items;
    // Consecutive entries with the same term share a row.
    for (std::size_t i = 0; i < entries.size();) {
      const auto term = entries[i]["term"].number();
      auto end = i + 1;
      while (end < entries.size() && entries[end]["term"].number() == term)
        ++end;
      put(row, replica, log_change::append, entries[i]["index"].number(), end - i, term);
      i = end;
    }
  }

  /// Replaces the log with the one that a process has found on its disk.
  void add_start(std::int64_t row, const trace_record& record) {
    const auto content = trace::parse(record.content);
    const auto replica = tables_.replica(record.replica);
    put(row, replica, log_change::truncate, 0, 0, 0);
    put(row, replica, log_change::snapshot, content["snapshot"].number(), 0, 0);
    for (const auto& run : content["log"].items)
      put(row, replica, log_change::append, run["first"].number(), run["count"].number(),
          run["term"].number());
  }

  void finish() {
    for (auto* col : {&row_, &replica_, &change_, &index_, &count_, &term_})
      tables_.columns.push_back(std::move(*col));
  }

 private:
  void put(std::int64_t row, std::int64_t replica, log_change change, std::uint64_t index, std::size_t count,
           std::uint64_t term) {
    row_.add(row);
    replica_.add(replica);
    change_.add(static_cast<std::int64_t>(change));
    index_.add(static_cast<std::int64_t>(index));
    count_.add(static_cast<std::int64_t>(count));
    term_.add(static_cast<std::int64_t>(term));
  }

  tables& tables_;
  column row_{"log_row"};
  column replica_{"log_replica"};
  column change_{"log_change"};
  column index_{"log_index", true};
  column count_{"log_count"};
  column term_{"log_term", true};
};

} // namespace

std::int64_t tables::replica(const std::string& name) const {
  const auto found = std::lower_bound(replicas.begin(), replicas.end(), name);
  return found != replicas.end() && *found == name ? found - replicas.begin() : -1;
}

tables make_tables(const trace::timeline& timeline, const trace::leader_history& leaders) {
  tables out;
  std::unordered_set<const std::string*> symbols; // comparing addresses is faster
  for (const auto& record : timeline.records())
    if (record.kind == event_kind::network) // its replicas may have no records of their own
      symbols.insert({&record.from.str(), &record.to.str()});
    else if (record.event != "name")
      symbols.insert(&record.replica.str());
  std::set<std::string> ids;
  for (const auto* const id : symbols)
    ids.insert(*id);
  for (const auto& period : leaders.periods)
    ids.insert(period.leader);
  out.names = timeline.member_names();
  std::erase_if(ids, [](const auto& id) { return id.empty() || id == "FFFF" || trace::is_client_id(id); });
  out.replicas.assign(ids.begin(), ids.end());
  const auto names = out.names;
  for (auto& [id, name] : out.names) // a member that replaces another has its name
    if (std::ranges::count_if(names, [&own = name](const auto& other) { return other.second == own; }) > 1 ||
        (name != id && ids.contains(name)))
      name += " (" + id + ")";
  out.is_foreign = !timeline.has_actors();
  out.zero_ns = timeline.start_time();
  return out;
}

void add_rows(tables& out, const trace::timeline& timeline) {
  column id{"id", true}, begin{"begin", true}, queued{"queued", true}, elapsed{"elapsed", true},
      cause{"cause"}, kind{"kind"}, replica{"replica"}, from{"from"}, to{"to"}, type{"type"}, inner{"inner"},
      outcome_column{"outcome"}, mid{"mid"}, depth{"depth"}, note_row{"note_row"}, note_text{"note_text"};
  const auto name_of = [&](const std::string& party) -> std::string_view {
    const auto found = out.names.find(party);
    return found == out.names.end() ? party : found->second;
  };
  for (const auto& record : timeline.records()) {
    const auto row = row_of(timeline, record);
    const bool is_message = record.kind == event_kind::message;
    id.add(static_cast<std::int64_t>(record.id));
    begin.add(record.begin - out.zero_ns);
    queued.add(record.begin - record.sent);
    elapsed.add(record.end - record.begin);
    const auto* cause_record = timeline.cause_of(record);
    cause.add(cause_record ? row - row_of(timeline, *cause_record) : 0);
    kind.add(static_cast<std::int64_t>(record.kind));
    replica.add(record.kind == event_kind::network ? -1 : out.replica(record.replica));
    from.add(out.strings.intern(name_of(record.from)));
    to.add(out.strings.intern(name_of(record.to)));
    type.add(out.strings.intern(record.kind == event_kind::note ? record.event : record.type));
    inner.add(out.strings.intern(is_message && is_wrapper(record) ? inner_type(record) : ""));
    outcome_column.add(out.strings.intern(record.outcome));
    mid.add(out.strings.intern(record.mid));
    depth.add(static_cast<std::int64_t>(record.depth));
    if (record.kind == event_kind::note) {
      note_row.add(row);
      note_text.add(out.strings.intern(record.text));
    }
  }
  for (auto* col : {&id, &begin, &queued, &elapsed, &cause, &kind, &replica, &from, &to, &type, &inner,
                    &outcome_column, &mid, &depth, &note_row, &note_text})
    out.columns.push_back(std::move(*col));
}

void add_states(tables& out, const trace::timeline& timeline) {
  state_table states(out, out.is_foreign &&
                              std::ranges::any_of(timeline.records(), [](const trace_record& record) {
                                return record.content.contains(R"("role":"append")");
                              }));
  log_table logs(out);
  column applied_row{"applied_row"}, applied_replica{"applied_replica"}, applied_index{"applied_index"};
  for (const auto& record : timeline.records()) {
    const auto row = row_of(timeline, record);
    if (out.is_foreign && record.event == "start")
      states.on_start(record.replica);
    if (out.is_foreign && !record.content.empty() && out.replica(record.from) >= 0)
      states.add_claim(row, record);
    if (record.event == "start" && !record.content.empty())
      logs.add_start(row, record);
    if (record.kind != event_kind::message)
      continue;
    if (!record.raft.empty())
      states.add(row, record);
    if (record.type == "write" && record.to == "log_store")
      logs.add(row, record);
    if (const auto index = trace::last_index_in(record); index > 0) {
      applied_row.add(row);
      applied_replica.add(out.replica(record.replica));
      applied_index.add(static_cast<std::int64_t>(index));
    }
  }
  states.finish();
  logs.finish();
  for (auto* col : {&applied_row, &applied_replica, &applied_index})
    out.columns.push_back(std::move(*col));
}

void add_carried_values(tables& out, const trace::timeline& timeline) {
  column row{"carried_row"}, carried{"carried_value"};
  for (const auto& record : timeline.records()) {
    if (!trace::has_body(record))
      continue;
    const auto content = trace::parse(record.content);
    for (const auto& value : content["carries"].items) {
      row.add(row_of(timeline, record));
      carried.add(out.strings.intern(value.text));
    }
  }
  for (auto* col : {&row, &carried})
    out.columns.push_back(std::move(*col));
}

} // namespace troupe::web
