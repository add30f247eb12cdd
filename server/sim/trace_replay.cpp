#include "server/sim/trace_replay.hpp"

#include "server/sim/redis_client.hpp"
#include "server/sim/server_history.hpp"
#include "server/store/operations.hpp"
#include "server/store/replicated_store.hpp"

#include <charconv>
#include <map>
#include <set>

namespace troupe::trace {

namespace {

// ---- typed operations from their JSON form in a trace; see actors/trace/content.hpp

template <class Enum>
void read_enum(const value& node, Enum& out, std::initializer_list<Enum> candidates) {
  for (const auto candidate : candidates)
    if (node.text == to_string(candidate))
      out = candidate;
}

template <class T>
void read_field(const value& node, T& out);

template <class... T>
bool read_field(const value& object, std::variant<T...>& out) {
  const auto& type = object["type"].text;
  return ((type == T::type_name && (read_field(object, out.template emplace<T>()), true)) || ...);
}

template <class T>
void read_field(const value& node, std::optional<T>& out) {
  if (node.is_string || !node.members.empty() ||
      (!node.text.empty() && node.text != "null")) // otherwise null or absent
    read_field(node, out.emplace());
}

template <class T>
void read_field(const value& node, T& out) {
  if constexpr (std::is_same_v<T, bool>) {
    out = node.text == "true";
  } else if constexpr (std::is_integral_v<T>) {
    std::from_chars(node.text.data(), node.text.data() + node.text.size(), out);
  } else if constexpr (std::is_same_v<T, log_index> || std::is_same_v<T, term_number>) {
    read_field(node, out.value);
  } else if constexpr (std::is_same_v<T, wall_time>) {
    read_field(node, out.ms);
  } else if constexpr (std::is_same_v<T, std::string>) {
    out = node.bytes();
  } else if constexpr (std::is_same_v<T, command>) {
    out = read_command(node);
  } else if constexpr (std::is_same_v<T, replica_id>) {
    out = parse_replica_id(node.text).value_or(no_replica);
  } else if constexpr (std::is_same_v<T, cluster::blocking_phase>) {
    read_enum(node, out, {T::probe, T::first_attempt, T::retry});
  } else if constexpr (std::is_same_v<T, cluster::denial_reason>) {
    read_enum(node, out, {T::key, T::channel, T::auth});
  } else if constexpr (std::is_same_v<T, cluster::denial_context>) {
    read_enum(node, out, {T::multi, T::lua});
  } else if constexpr (std::is_same_v<T, cluster::command_report>) {
    read_enum(node, out, {T::reads, T::all});
  } else if constexpr (std::is_same_v<T, cluster::reply_status>) {
    read_enum(node, out, {T::failed, T::transaction_aborted});
  } else if constexpr (has_fields<T>) {
    for_each_field(out, [&](std::string_view name, auto& member) { read_field(node[name], member); });
  } else {
    for (const auto& item : node.items)
      read_field(item, out.emplace_back());
  }
}

// ---- the replay

/// Keeps the index of a damaged trace in range.
cluster::database_index database_of(const value& object) {
  return static_cast<cluster::database_index>(object["database"].number() % cluster::database_count);
}

cluster::operation operation_of(const value& request, const value& details) {
  return read_operation(details["operation"])
      .value_or(cluster::run_command{read_command(request["command"])});
}

/// The data of a log entry, except for the parts that only label it.
raft::entry_data logged_data(const value& payload) {
  std::vector<cluster::log_payload> writes;
  for (const auto& request : logged_requests(payload)) {
    if (!request.has("write"))
      return {};
    const auto& write = request["write"];
    writes.push_back({{write["session"].text, write["sequence"].number()},
                      database_of(write),
                      operation_of(request, write)});
  }
  return writes.empty() ? raft::entry_data() : cluster::encode_writes(writes);
}

/// Whether the reply to a blocking command has no counterpart in a replay: the command timed out or was
/// unblocked, or it is a read whose ids were resolved at an unknown time.
bool is_unverifiable(const cluster::operation& operation, std::string_view reply) {
  const auto* const single = std::get_if<cluster::run_command>(&operation);
  return single && single->phase != cluster::blocking_phase::non_blocking &&
         (store::is_read_only(operation) || reply == "*-1\r\n" || reply.starts_with('-'));
}

/// Infers a server's initial members: the nodes that open a session before the first join or rejoin.
std::vector<replica_id> initial_members_of(const std::vector<raft::entry_ptr>& log) {
  std::set<replica_id> members;
  for (const auto& entry : log) {
    const auto payload = cluster::decode_payload(*entry);
    if (!payload)
      continue;
    if (const auto* const open = std::get_if<cluster::open_session>(&payload->operation))
      members.insert(open->member);
    if (std::holds_alternative<cluster::add_member>(payload->operation) ||
        std::holds_alternative<cluster::replace_member>(payload->operation))
      break;
  }
  return members.empty() ? std::vector{replica_id{1}} : std::vector(members.begin(), members.end());
}

/// A server's state, whose sessions detect retries. It completes a client history with what only a server's
/// records contain: operations, RESP and log payloads.
class server_replay final : replay::model {
 public:
  server_replay(const timeline& timeline, const client_history& observed)
      : observations_(observed.observations), requests_(observations_.size()), log_(observed.log) {
    for (std::size_t op = 0; op < observations_.size(); ++op) {
      observations_[op].reply.reset();
      by_id_.emplace(observations_[op].id, op);
    }
    for (const auto& record : timeline.records()) {
      for (const auto& request : requests_in(record))
        add_request(request, request);
      for (const auto& reply : replies_in(record))
        add_reply(reply);
      if (record.type == "committed" && record.to == "router")
        add_entries(parse(record.content));
    }
    std::set<request_id> logged;
    for (const auto& [index, ids] : entry_ids_)
      logged.insert(ids.begin(), ids.end());
    for (std::size_t op = 0; op < observations_.size(); ++op)
      complete(observations_[op], requests_[op], logged.contains(observations_[op].id));
  }

  std::vector<std::string> check() {
    state_.emplace(initial_members_of(log_));
    return replay::check(observations_, log_, *this);
  }

 private:
  bool is_read(std::size_t op) const override { return store::is_read_only(requests_[op]->operation); }
  bool matches(std::size_t op) override {
    return testkit::could_have_read(*state_, *requests_[op], *observations_[op].reply);
  }
  std::vector<request_id> begin_entry(const raft::entry& entry) override {
    writes_ = cluster::decode_writes(entry);
    return entry_ids_[entry.index];
  }
  std::optional<std::string> apply(const raft::entry& entry, std::size_t offset, bool) override {
    auto outcome =
        state_->apply(entry, offset < writes_.size() ? &writes_[offset] : nullptr, {}, offset).result;
    if (outcome.status != store::blocking_status::done || outcome.reply.empty())
      return std::nullopt;
    return std::move(outcome.reply);
  }

  static request_id id_of(const value& item) { return {item["id"]["client"].text, item["id"]["MID"].text}; }

  void add_request(const value& request, const value& details) {
    const auto op = by_id_.find(id_of(request));
    if (op == by_id_.end() || requests_[op->second])
      return;
    requests_[op->second].emplace(database_of(details), operation_of(request, details));
    if (details["may_be_stale"].text == "true") // a trace does not say how stale it may be
      observations_[op->second].return_time = replay::observation::never_returned;
  }

  void add_reply(const value& reply) {
    if (const auto op = by_id_.find(id_of(reply));
        op != by_id_.end() && !observations_[op->second].reply && reply["type"].text == "client_ok")
      observations_[op->second].reply = reply["bytes"].bytes();
  }

  void add_entries(const value& commit) {
    for (const auto& item : commit["entries"].items) {
      if (next_entry_ == log_.size() || item["index"].number() != log_[next_entry_]->index.value)
        continue;
      auto entry = *log_[next_entry_];
      if (std::holds_alternative<raft::entry_data>(entry.payload)) {
        for (const auto& request : logged_requests(item["payload"])) {
          add_request(request, request["write"]);
          entry_ids_[entry.index].push_back(id_of(request));
        }
        entry.payload = logged_data(item["payload"]);
      }
      log_[next_entry_++] = std::make_shared<raft::entry>(std::move(entry));
    }
  }
  static void complete(replay::observation& op, std::optional<testkit::server_request>& request,
                       bool is_logged) {
    if (!request) // the trace is damaged
      request.emplace(cluster::database_index{0}, cluster::run_command{op.command});
    if (!op.reply)
      return;
    // The client's node can refuse a write without an entry, for example for lack of space.
    const bool is_refused =
        !is_logged && op.reply->starts_with('-') && !store::is_read_only(request->operation);
    if (is_refused || testkit::is_unavailable(*op.reply) || is_unverifiable(request->operation, *op.reply)) {
      op.reply.reset();
      op.return_time = replay::observation::never_returned;
    }
  }

  std::vector<replay::observation> observations_;
  std::vector<std::optional<testkit::server_request>> requests_; ///< one for each observation
  std::map<request_id, std::size_t> by_id_;                      ///< positions in both
  std::vector<raft::entry_ptr> log_;
  std::size_t next_entry_ = 0;
  std::map<log_index, std::vector<request_id>> entry_ids_; ///< the requests of each entry, in order
  std::optional<store::replicated_store> state_;
  std::vector<cluster::log_payload> writes_; ///< of the current entry
};

} // namespace

std::optional<cluster::operation> read_operation(const value& object) {
  cluster::operation op;
  return read_field(object, op) ? std::optional(std::move(op)) : std::nullopt;
}

std::vector<std::string> replay_server_log(const timeline& timeline, const client_history& observed) {
  return server_replay(timeline, observed).check();
}

} // namespace troupe::trace
