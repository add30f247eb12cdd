#include "server/sim/trace_replay.hpp"

#include "server/sim/observed_request.hpp"
#include "server/sim/redis_client.hpp"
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

/// The data of a log entry, except for the parts that only label it.
raft::entry_data logged_data(const value& payload) {
  std::vector<cluster::log_payload> writes;
  for (const auto& request : logged_requests(payload)) {
    if (!request.has("write"))
      return {};
    const auto args = read_command(request["command"]);
    const auto& write = request["write"];
    writes.push_back({{write["session"].text, write["sequence"].number()},
                      database_of(write),
                      read_operation(write["operation"]).value_or(cluster::run_command{args})});
  }
  return writes.empty() ? raft::entry_data() : cluster::encode_writes(writes);
}

/// Whether the reply to a blocking command has no counterpart in a replay: the command timed out or was
/// unblocked, or it is a read whose ids were resolved at an unknown time.
bool is_unverifiable(const replay::observation& op, std::string_view reply) {
  const auto& operation = request_of(op).operation;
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

/// The requests of each entry, in order.
using ids_by_index = std::map<log_index, std::vector<request_id>>;

/// A server's state, whose sessions detect retries.
struct server_model final : replay::model {
  server_model(const std::vector<replica_id>& initial_members, ids_by_index entry_ids)
      : state(initial_members), ids(std::move(entry_ids)) {}

  bool is_read(const replay::observation& op) const override {
    return store::is_read_only(request_of(op).operation);
  }
  bool matches(const replay::observation& op) override {
    return state.read(request_of(op).database, request_of(op).operation, {}, {}).reply == op.reply;
  }
  std::vector<request_id> begin_entry(const raft::entry& entry) override {
    writes = cluster::decode_writes(entry);
    return ids[entry.index];
  }
  std::optional<std::string> apply(const raft::entry& entry, std::size_t offset, bool) override {
    auto outcome = state.apply(entry, offset < writes.size() ? &writes[offset] : nullptr, {}, offset).result;
    if (outcome.status != store::blocking_status::done || outcome.reply.empty())
      return std::nullopt;
    return std::move(outcome.reply);
  }

  store::replicated_store state;
  ids_by_index ids;
  std::vector<cluster::log_payload> writes; ///< of the current entry
};

/// Completes a client history with what only a server's records contain: operations, RESP and log payloads.
class server_records {
 public:
  server_records(const timeline& timeline, const client_history& observed)
      : observations(observed.observations), log(observed.log) {
    for (auto& op : observations) {
      op.reply.reset();
      by_id_.emplace(op.id, &op);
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
    for (const auto& [index, ids] : entry_ids)
      logged.insert(ids.begin(), ids.end());
    for (auto& op : observations)
      complete(op, logged.contains(op.id));
  }

  std::vector<replay::observation> observations;
  std::vector<raft::entry_ptr> log;
  ids_by_index entry_ids;

 private:
  replay::observation* find(const value& id) {
    const auto found = by_id_.find({id["client"].text, id["MID"].text});
    return found == by_id_.end() ? nullptr : found->second;
  }
  void add_request(const value& request, const value& details) {
    auto* const op = find(request["id"]);
    if (!op || op->details.has_value())
      return;
    op->details = replay::server_request{
        database_of(details), read_operation(details["operation"])
                                  .value_or(cluster::run_command{read_command(request["command"])})};
    if (details["may_be_stale"].text == "true") // a trace does not say how stale it may be
      op->return_time = replay::observation::never_returned;
  }
  void add_reply(const value& reply) {
    if (auto* const op = find(reply["id"]); op && !op->reply && reply["type"].text == "client_ok")
      op->reply = reply["bytes"].bytes();
  }
  void add_entries(const value& commit) {
    for (const auto& item : commit["entries"].items) {
      if (next_entry_ == log.size() || item["index"].number() != log[next_entry_]->index.value)
        continue;
      auto entry = *log[next_entry_];
      if (std::holds_alternative<raft::entry_data>(entry.payload)) {
        for (const auto& request : logged_requests(item["payload"])) {
          add_request(request, request["write"]);
          entry_ids[entry.index].push_back({request["id"]["client"].text, request["id"]["MID"].text});
        }
        entry.payload = logged_data(item["payload"]);
      }
      log[next_entry_++] = std::make_shared<raft::entry>(std::move(entry));
    }
  }
  static void complete(replay::observation& op, bool is_logged) {
    if (!op.details.has_value()) // the trace is damaged
      op.details = replay::server_request{0, cluster::run_command{op.command}};
    if (!op.reply)
      return;
    // The client's node can refuse a write without an entry, for example for lack of space.
    const bool is_refused =
        !is_logged && op.reply->starts_with('-') && !store::is_read_only(request_of(op).operation);
    if (is_refused || testkit::is_unavailable(*op.reply) || is_unverifiable(op, *op.reply)) {
      op.reply.reset();
      op.return_time = replay::observation::never_returned;
    }
  }

  std::map<request_id, replay::observation*> by_id_;
  std::size_t next_entry_ = 0;
};

} // namespace

std::optional<cluster::operation> read_operation(const value& object) {
  cluster::operation op;
  return read_field(object, op) ? std::optional(std::move(op)) : std::nullopt;
}

std::vector<std::string> replay_server_log(const timeline& timeline, const client_history& observed) {
  const server_records records(timeline, observed);
  server_model model(initial_members_of(records.log), records.entry_ids);
  return replay::check(records.observations, records.log, model);
}

} // namespace troupe::trace
