#include "app/trace/filter.hpp"

#include "testkit/trace/actor_records.hpp"

#include <algorithm>
#include <cstring>

namespace troupe::trace_app {

namespace {

using std::ranges::contains;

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
  const auto change = record.raft.view();
  return change.starts_with(R"({"lease_until":)") && change.find(',') == change.npos &&
         !change.ends_with(":0}");
}

/// Checks every argument after the command name, or every value of a typed command, because key positions
/// vary by command.
bool has_any_arg(const trace::value& command, const std::vector<std::string>& wanted) {
  const auto is_wanted = [&](const trace::value& item) { return contains(wanted, item.text); };
  if (command.is_typed_command())
    return std::ranges::any_of(command.items[1]["keys"].items, is_wanted);
  return command.items.size() > 1 && std::any_of(command.items.begin() + 1, command.items.end(), is_wanted);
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
    return contains(names, trace::name_of(made.what)) || contains(names, trace::name_of(made.why.kind));
  });
}

std::string request_key(const std::string& client, const std::string& mid) { return client + ' ' + mid; }
std::string request_key(const trace::value& id) { return request_key(id["client"].text, id["MID"].text); }

/// Whether one of the texts may be a whole value in this JSON. That rules out most records without parsing.
bool may_contain(std::string_view json, const std::vector<std::string>& texts) {
  return std::ranges::any_of(texts, [&](const std::string& text) {
    const bool has_escapes =
        std::ranges::any_of(text, [](unsigned char ch) { return ch < ' ' || ch == '"' || ch == '\\'; });
    return has_escapes || ::memmem(json.data(), json.size(), text.data(), text.size()) != nullptr;
  });
}

} // namespace

bool filter::matches_keys(const trace::value& node) {
  bool found = node.has("MID") && matched_requests_.contains(request_key(node));
  if (has_any_arg(node["command"], keys)) {
    matched_requests_.insert(request_key(node["id"]));
    matched_mids_.insert(node["id"]["MID"].text);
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
    matched_requests_.insert(request_key(record.from, record.mid));
    matched_mids_.insert(record.mid.str());
    if (content.has("value"))
      matched_values_.insert(content["value"].text);
  }
  return (!record.mid.empty() && matched_mids_.contains(record.mid.view()) &&
          (matched_requests_.contains(request_key(record.from, record.mid)) ||
           matched_requests_.contains(request_key(record.to, record.mid)))) ||
         std::ranges::any_of(content["carries"].items,
                             [this](const auto& item) { return matched_values_.contains(item.text); });
}

/// A response matches if its request has.
bool filter::matches_actor_keys(const trace::trace_record& record) {
  const bool found = (!record.mid.empty() && matched_mids_.contains(record.mid.view())) ||
                     (trace::is_response(record) && matched_handlings_.contains(record.cause)) ||
                     std::ranges::any_of(trace::values_in(record),
                                         [this](const auto& text) { return contains(keys, text); });
  if (found)
    matched_handlings_.insert(record.id);
  return found;
}

bool filter::matches_keys(const trace::trace_record& record) {
  if (record.kind == trace::event_kind::actor)
    return matches_actor_keys(record);
  if (record.kind == trace::event_kind::network)
    return matches_network_keys(record);
  if (record.type == "request_batch")
    return matches_keys(trace::value{.text = {}, .members = {}, .items = trace::requests_in(record)});
  if (record.type == "response_batch")
    return matches_keys(trace::value{.text = {}, .members = {}, .items = trace::replies_in(record)});
  return (may_contain(record.content, keys) || mentions_matched_request(record.content)) &&
         matches_keys(trace::parse(record.content));
}

bool filter::mentions_matched_request(std::string_view json) const {
  constexpr std::string_view label = R"("MID":")";
  for (auto at = json.find(label); at != json.npos; at = json.find(label)) {
    json.remove_prefix(at + label.size());
    if (const auto mid = json.substr(0, json.find('"'));
        matched_mids_.contains(mid) || mid.find('\\') != mid.npos)
      return true;
  }
  return false;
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
  if (record.kind == event_kind::actor)
    return matches_actor(record);
  const bool on_network = record.kind == event_kind::network;
  if (!replicas.empty() && !contains(replicas, record.replica) &&
      !(on_network && (contains(replicas, record.from) || contains(replicas, record.to))))
    return false;
  if (!actors.empty() && !contains(actors, on_network ? "net" : record.to.view()))
    return false;
  return matches_content(record);
}

bool filter::matches_actor(const trace::trace_record& record) const {
  const auto allows = [](const std::vector<std::string>& wanted,
                         std::initializer_list<std::string_view> own) {
    return wanted.empty() || std::ranges::find_first_of(wanted, own) != wanted.end();
  };
  return terms.empty() && allows(replicas, {record.replica}) &&
         allows(actors, {record.to, trace::without_number(record.to)}) &&
         allows(types, {record.type, record.outcome, record.event}) && allows(mids, {record.mid}) &&
         allows(clients, {record.replica, record.from_replica});
}

bool filter::matches_content(const trace::trace_record& record) const {
  std::optional<trace::value> parsed;
  const auto content = [&]() -> const trace::value& {
    return parsed ? *parsed : parsed.emplace(trace::parse(record.content));
  };
  const auto has_member = [&](std::string_view name, const std::vector<std::string>& wanted) {
    return wanted.empty() || (may_contain(record.content, wanted) && mentions_any(content(), name, wanted));
  };
  const bool has_type =
      types.empty() || contains(types, record.kind == trace::event_kind::note ? record.event : record.type) ||
      has_decision(record, types) ||
      (may_contain(record.content, types) &&
       (mentions_any(content(), "type", types) || carries_command(content(), types)));
  if (record.kind == trace::event_kind::network)
    return has_type && has_member("term", terms) && (mids.empty() || contains(mids, record.mid)) &&
           (clients.empty() || contains(clients, record.from) || contains(clients, record.to));
  return has_type && has_member("client", clients) && has_member("MID", mids) &&
         (terms.empty() || (record.content.contains(R"("term":)") && has_member("term", terms)) ||
          (record.raft.contains("term") && mentions_any(trace::parse(record.raft), "term", terms)));
}

} // namespace troupe::trace_app
