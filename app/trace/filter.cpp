#include "app/trace/filter.hpp"

#include <algorithm>

namespace troupe::trace_app {

namespace {

bool contains(const std::vector<std::string>& list, const std::string& word) {
  return std::find(list.begin(), list.end(), word) != list.end();
}

bool mentions_any(const trace::value& v, std::string_view name, const std::vector<std::string>& wanted) {
  return wanted.empty() ||
         std::any_of(wanted.begin(), wanted.end(), [&](const auto& w) { return mentions(v, name, w); });
}

} // namespace

bool mentions(const trace::value& v, std::string_view name, const std::string& wanted) {
  return std::any_of(v.members.begin(), v.members.end(),
                     [&](const auto& m) {
                       return (m.name == name && m.what.text == wanted) || mentions(m.what, name, wanted);
                     }) ||
         std::any_of(v.items.begin(), v.items.end(),
                     [&](const auto& item) { return mentions(item, name, wanted); });
}

namespace {

/// Every heartbeat extends the lease, so extensions are noise. The end of a lease is still shown.
bool only_prolongs_lease(const trace::record& r) {
  const auto change = trace::parse(r.raft);
  return change.members.size() == 1 && change["lease_until"].number() != 0;
}

/// Checks every argument after the command name, because key positions vary by command.
bool has_any_word(const trace::value& command, const std::vector<std::string>& words) {
  return command.items.size() > 1 &&
         std::any_of(command.items.begin() + 1, command.items.end(),
                     [&](const auto& word) { return contains(words, word.text); });
}

std::string name_of(const trace::value& id) { return id["client"].text + ' ' + id["MID"].text; }

} // namespace

bool filter::is_about_keys(const trace::value& v) {
  bool found = v.has("MID") && about_keys_.contains(name_of(v));
  if (has_any_word(v["command"], keys)) {
    about_keys_.insert(name_of(v["id"]));
    found = true;
  }
  for (const auto& m : v.members)
    found = is_about_keys(m.what) || found;
  for (const auto& item : v.items)
    found = is_about_keys(item) || found;
  return found;
}

/// In network records, a request has a key but its reply has only the MID.
bool filter::is_about_keys(const trace::record& r) {
  if (r.kind != trace::event_kind::network)
    return is_about_keys(trace::parse(r.content));
  if (contains(keys, r.key))
    about_keys_.insert(r.from + ' ' + r.mid);
  return about_keys_.contains(r.from + ' ' + r.mid) || about_keys_.contains(r.to + ' ' + r.mid);
}

bool filter::passes(const trace::record& r, std::int64_t began) {
  using trace::event_kind;
  if (!keys.empty() && !is_about_keys(r))
    return false;
  constexpr double ns_per_s = 1e9;
  const auto t = static_cast<double>(r.begin - began) / ns_per_s;
  if ((from_s && t < *from_s) || (to_s && t > *to_s))
    return false;
  if (changes && r.kind != event_kind::note && (r.raft.empty() || only_prolongs_lease(r)))
    return false;
  const bool on_network = r.kind == event_kind::network;
  if (!replicas.empty() && !contains(replicas, r.replica) &&
      !(on_network && (contains(replicas, r.from) || contains(replicas, r.to))))
    return false;
  if (!actors.empty() && !contains(actors, on_network ? "net" : r.to))
    return false;
  if (types.empty() && terms.empty() && clients.empty() && mids.empty())
    return true;
  const auto content = trace::parse(r.content);
  const bool right_type = types.empty() || contains(types, r.type) || mentions_any(content, "type", types);
  if (on_network)
    return right_type && terms.empty() && (mids.empty() || contains(mids, r.mid)) &&
           (clients.empty() || contains(clients, r.from) || contains(clients, r.to));
  return right_type && mentions_any(content, "client", clients) && mentions_any(content, "MID", mids) &&
         (mentions_any(content, "term", terms) || mentions_any(trace::parse(r.raft), "term", terms));
}

} // namespace troupe::trace_app
