#include "app/server/facts.hpp"

#include "app/version.hpp"
#include "store/keyspace.hpp"

#include <fmt/format.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <fstream>
#include <utility>

namespace troupe::app {

namespace {

std::uint64_t resident_bytes() {
  std::uint64_t all = 0, resident = 0;
  std::ifstream("/proc/self/statm") >> all >> resident;
  return resident * static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
}

} // namespace

redis::facts facts_of_server::facts(const actors::server& s) {
  const auto& state = static_cast<const kv::keyspace&>(s.state());
  redis::facts f;
  f.version = version;
  for (std::size_t n = 0; n < redis::databases; ++n) {
    const auto& database = state.all().all[n];
    f.keyspace[n] = {database.size(), database.endings(), 0};
  }
  f.scripts = state.all().scripts.all().size();
  f.used_memory = state.used_bytes();
  peak_ = std::max(peak_, f.used_memory);
  f.peak_memory = peak_;
  f.resident_memory = resident_bytes();
  rusage usage{};
  ::getrusage(RUSAGE_SELF, &usage);
  const auto seconds = [](const timeval& t) {
    return static_cast<double>(t.tv_sec) + static_cast<double>(t.tv_usec) / 1e6;
  };
  f.cpu_seconds_system = seconds(usage.ru_stime);
  f.cpu_seconds_user = seconds(usage.ru_utime);
  return f;
}

bool facts_of_server::other::is_heard() const {
  constexpr auto patience = std::chrono::seconds(3); // reports come every second
  return steady::now() < heard_at + patience;
}

/// The number of entries by which this node trails the most advanced reachable peer.
std::int64_t facts_of_server::longest_lead() const {
  std::int64_t longest = 0;
  for (const auto& [id, o] : others_)
    if (o.is_heard())
      longest = std::max(longest, o.lead);
  return longest;
}

std::uint64_t facts_of_server::behind(const other& o, log_index applied) const {
  if (o.is_heard())
    return static_cast<std::uint64_t>(longest_lead() - o.lead);
  return applied - std::min(applied, o.said.applied); // assume no progress since its last report
}

redis::cluster_facts facts_of_server::cluster(const actors::server& s) const {
  const auto& router = s.router();
  redis::cluster_facts f{.name = cluster_,
                         .id = to_string(self_),
                         .last_id = to_string(router.cluster().last_id()),
                         .members = {}};
  f.term = router.standing().term.value;
  f.applied = router.applied().value;
  const auto& compared = router.compared();
  f.compared = compared.index.value;
  f.writes = router.write_delays();
  f.applying = router.apply_delays();
  for (const auto& m : router.cluster().members()) {
    const auto* const role = router.configuration().is_voter(m.id)     ? "voter"
                             : router.configuration().is_learner(m.id) ? "learner"
                                                                       : "joining";
    auto& shown = f.members.emplace_back();
    shown.id = to_string(m.id);
    shown.name = m.name;
    shown.address = m.address;
    shown.role = role;
    shown.leads = router.standing().leader == m.id;
    if (const auto d = compared_.find(m.id); d != compared_.end() && d->second.is_comparable(compared))
      shown.has_same_data = d->second.value == compared.value;
    if (const auto t = traffic_.find(m.id); t != traffic_.end())
      shown.traffic = t->second;
    if (m.id == self_) {
      shown.is_heard = true;
      if (router.cluster().members().size() == 1)
        shown.address.clear(); // may be stale, as there is no peer to update it
      if (compared.index != log_index{} && router.cluster().members().size() > 1)
        shown.has_same_data = true;
      shown.behind = static_cast<std::uint64_t>(longest_lead());
      shown.said = own_;
      shown.said.applied = router.applied();
    } else if (const auto o = others_.find(m.id); o != others_.end()) {
      shown.is_heard = o->second.is_heard();
      shown.behind = behind(o->second, router.applied());
      shown.host = o->second.address.substr(0, o->second.address.rfind(':'));
      shown.said = o->second.said;
      if (shown.is_heard) // extrapolate: the report is up to a second old
        shown.said.applied = {router.applied().value + static_cast<std::uint64_t>(o->second.lead)};
    }
    if (const auto stall = stalls_.find(m.id); stall != stalls_.end())
      shown.is_stalled = shown.is_heard && stall->second.is_stalled();
  }
  return f;
}

nodes::report facts_of_server::report(const actors::server& s, redis::server& clients) {
  std::erase_if(others_, [&](const auto& o) { return s.router().cluster().was_removed(o.first); });
  constexpr double most = 0.99;
  const auto delays = clients.delays().since(std::exchange(reported_delays_, clients.delays()));
  own_.client_port = clients.settings().port;
  own_.term = s.router().standing().term;
  own_.applied = s.router().applied();
  own_.clients = clients.connections().size();
  own_.memory = static_cast<const kv::keyspace&>(s.state()).used_bytes();
  own_.commands = clients.commands_per_second();
  own_.median = delays.quantile(0.5);
  own_.tail = delays.quantile(most);
  detect_stalls();
  return own_;
}

void facts_of_server::detect_stalls() {
  // A follower whose disk hangs still applies what the others commit.
  const auto progress = [](const nodes::report& status) { return std::min(status.applied, status.stored); };
  std::map<replica_id, log_index> reachable{{self_, progress(own_)}};
  auto highest = own_.applied;
  for (const auto& [id, peer] : others_) {
    highest = std::max(highest, peer.said.applied);
    if (peer.is_heard())
      reachable.emplace(id, progress(peer.said));
  }
  std::erase_if(stalls_, [&](const auto& stall) { return !reachable.contains(stall.first); });
  for (const auto& [id, index] : reachable)
    stalls_[id].observe(index, highest);
}

void facts_of_server::hear(const actors::server& s, replica_id from, const std::string& address,
                           const nodes::report& r) {
  const auto lead = static_cast<std::int64_t>(r.applied.value - s.router().applied().value);
  others_.insert_or_assign(from, other{address, r, steady::now(), lead});
}

std::string facts_of_server::why_to_end(const actors::server& s) const {
  const auto& own = s.router().compared();
  const auto& members = s.router().cluster().members();
  std::vector<nodes::state_digest> told;
  for (const auto& m : members)
    if (const auto d = compared_.find(m.id); d != compared_.end())
      told.push_back(d->second);
  if (!nodes::is_outvoted(own, told, members.size()))
    return {};
  return fmt::format("checksum mismatch at index {}: this node's data differs from the majority's, and its "
                     "memory or disk may be faulty. Restart it with an empty directory and --join",
                     own.index.value);
}

/// Keeps the peer's last report.
void facts_of_server::lose(replica_id id) {
  if (const auto o = others_.find(id); o != others_.end())
    o->second.heard_at = {};
}

std::vector<command> facts_of_server::moves(const actors::server& s) const {
  const auto leader = s.router().standing().leader;
  const auto& members = s.router().cluster().members();
  const auto heard_at = [this](replica_id id) {
    const auto o = others_.find(id);
    return o != others_.end() && o->second.is_heard() ? o->second.address : std::string();
  };
  // The leader cannot observe its own address.
  const auto first = std::find_if(members.begin(), members.end(), [&](const auto& m) {
    return m.id != leader && (m.id == self_ || !heard_at(m.id).empty());
  });
  const bool tells_of_leader = first != members.end() && first->id == self_;
  std::vector<command> all;
  for (const auto& m : members)
    if (m.id == leader ? tells_of_leader : leader == self_)
      if (auto address = heard_at(m.id); !address.empty() && address != m.address)
        all.push_back({".move", to_string(m.id), address});
  return all;
}

} // namespace troupe::app
