#include "app/trace/filter.hpp"

#include <algorithm>

namespace troupe::trace_app {

namespace {

bool contains(const std::vector<std::string>& list, const std::string& item) {
  return std::find(list.begin(), list.end(), item) != list.end();
}

bool mentions_any(const trace::value& node, std::string_view name, const std::vector<std::string>& wanted) {
  return wanted.empty() || std::any_of(wanted.begin(), wanted.end(), [&](const auto& candidate) {
           return mentions(node, name, candidate);
         });
}

} // namespace

bool is_routine(const raft::decision& made) {
  return made.what == raft::act::stores_entries || made.what == raft::act::commits ||
         made.why.kind == raft::because::leadership_unconfirmed;
}

bool mentions(const trace::value& node, std::string_view name, const std::string& wanted) {
  return std::any_of(node.members.begin(), node.members.end(),
                     [&](const auto& member) {
                       return (member.name == name && member.val.text == wanted) ||
                              mentions(member.val, name, wanted);
                     }) ||
         std::any_of(node.items.begin(), node.items.end(),
                     [&](const auto& item) { return mentions(item, name, wanted); });
}

namespace {

/// Every heartbeat extends the lease, so extensions are noise. The end of a lease is still shown.
bool only_extends_lease(const trace::trace_record& record) {
  const auto change = trace::parse(record.raft);
  return change.members.size() == 1 && change["lease_until"].number() != 0;
}

/// Checks every argument after the command name, because key positions vary by command.
bool has_any_arg(const trace::value& command, const std::vector<std::string>& wanted) {
  return command.items.size() > 1 &&
         std::any_of(command.items.begin() + 1, command.items.end(),
                     [&](const auto& item) { return contains(wanted, item.text); });
}

bool carries_command(const trace::value& node, const std::vector<std::string>& names) {
  const auto& command = node["command"].items;
  const auto is_carrier = [&](const trace::value& child) { return carries_command(child, names); };
  return (!command.empty() && contains(names, command.front().text)) ||
         std::ranges::any_of(node.members, is_carrier, &trace::member::val) ||
         std::ranges::any_of(node.items, is_carrier);
}

bool has_decision(const trace::trace_record& record, const std::vector<std::string>& names) {
  return std::ranges::any_of(record.decisions, [&](const raft::decision& made) {
    return contains(names, std::string(trace::name_of(made.what))) ||
           contains(names, std::string(trace::name_of(made.why.kind)));
  });
}

std::string request_key(const trace::value& id) { return id["client"].text + ' ' + id["MID"].text; }

} // namespace

bool filter::matches_keys(const trace::value& node) {
  bool found = node.has("MID") && matched_requests_.contains(request_key(node));
  if (has_any_arg(node["command"], keys)) {
    matched_requests_.insert(request_key(node["id"]));
    found = true;
  }
  for (const auto& member : node.members)
    found = matches_keys(member.val) || found;
  for (const auto& item : node.items)
    found = matches_keys(item) || found;
  return found;
}

/// A request has a key, but its reply has only the MID, and a peer's message only the value.
bool filter::matches_network_keys(const trace::trace_record& record) {
  const auto content = trace::parse(record.content);
  if (contains(keys, record.key)) {
    matched_requests_.insert(record.from + ' ' + record.mid);
    if (content.has("value"))
      matched_values_.insert(content["value"].text);
  }
  return (!record.mid.empty() && (matched_requests_.contains(record.from + ' ' + record.mid) ||
                                  matched_requests_.contains(record.to + ' ' + record.mid))) ||
         std::ranges::any_of(content["carries"].items,
                             [this](const auto& item) { return matched_values_.contains(item.text); });
}

bool filter::matches_keys(const trace::trace_record& record) {
  if (record.kind == trace::event_kind::network)
    return matches_network_keys(record);
  if (record.type == "request_batch")
    return matches_keys(trace::value{.text = {}, .members = {}, .items = trace::requests_in(record)});
  if (record.type == "response_batch")
    return matches_keys(trace::value{.text = {}, .members = {}, .items = trace::replies_in(record)});
  return matches_keys(trace::parse(record.content));
}

bool filter::matches(const trace::trace_record& record, std::int64_t start_time) {
  using trace::event_kind;
  if (!keys.empty() && !matches_keys(record))
    return false;
  constexpr double ns_per_s = 1e9;
  const auto elapsed_s = static_cast<double>(record.begin - start_time) / ns_per_s;
  if ((from_s && elapsed_s < *from_s) || (to_s && elapsed_s > *to_s))
    return false;
  if (changes && record.kind != event_kind::note && (record.raft.empty() || only_extends_lease(record)))
    return false;
  if (why && record.kind != event_kind::note && std::ranges::all_of(record.decisions, is_routine))
    return false;
  if (((changes || why) && record.event == "output") ||
      (why && (record.event == "name" || record.event == "state_machine")))
    return false;
  const bool on_network = record.kind == event_kind::network;
  if (!replicas.empty() && !contains(replicas, record.replica) &&
      !(on_network && (contains(replicas, record.from) || contains(replicas, record.to))))
    return false;
  if (!actors.empty() && !contains(actors, on_network ? "net" : record.to))
    return false;
  if (types.empty() && terms.empty() && clients.empty() && mids.empty())
    return true;
  const auto content = trace::parse(record.content);
  const bool type_matches =
      types.empty() || contains(types, record.kind == event_kind::note ? record.event : record.type) ||
      mentions_any(content, "type", types) || carries_command(content, types) || has_decision(record, types);
  if (on_network)
    return type_matches && mentions_any(content, "term", terms) &&
           (mids.empty() || contains(mids, record.mid)) &&
           (clients.empty() || contains(clients, record.from) || contains(clients, record.to));
  return type_matches && mentions_any(content, "client", clients) && mentions_any(content, "MID", mids) &&
         (mentions_any(content, "term", terms) || mentions_any(trace::parse(record.raft), "term", terms));
}

} // namespace troupe::trace_app
