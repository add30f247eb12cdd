#include "testkit/cluster/scenarios/start.hpp"

#include "actors/network/json/codec.hpp"
#include "actors/router/exactly_once.hpp"

#include <algorithm>

namespace troupe::script {

namespace {

constexpr std::size_t most_clients = 0x1000;
constexpr std::size_t saved_at_once = 1 << 20;

/// Reports every entry as filling a whole message, so that entries are never batched.
std::size_t all_that_fits(const raft::payload&) {
  return wire::limits{}.max_datagram_bytes - wire::append_overhead_bytes;
}

/// Builds the initial logs. Entries with the same index and term are identical on all replicas.
class chronicle {
 public:
  chronicle(const setup& s, client_names& clients) : setup_(s) {
    for (std::size_t n = 0; n < s.entries.size(); ++n) {
      const auto& e = s.entries[n];
      const request_id id{to_string(clients.id_of(e.client)), cluster::mid_of(n)};
      requests_.emplace(std::pair(e.index, e.term), client_request{id, e.write});
    }
  }

  std::vector<raft::entry_ptr> entries(const given_log& l, std::uint64_t first, std::uint64_t last) const {
    std::vector<raft::entry_ptr> all;
    for (auto index = first; index <= last; ++index)
      all.push_back(entry(index, l.terms[index - 1]));
    return all;
  }

  raft::stored_state stored_state(const given_log& l) const {
    raft::stored_state s;
    s.hard_state = {{l.term.value_or(l.terms.empty() ? 0 : l.terms.back())}, l.voted_for};
    if (l.snapshot > 0)
      s.snapshot = snapshot(l);
    s.entries = entries(l, l.snapshot + 1, l.terms.size());
    s.commit = {l.committed()};
    return s;
  }

 private:
  raft::entry_ptr entry(std::uint64_t index, std::uint64_t term) const {
    const auto found = requests_.find({index, term});
    raft::payload payload = raft::no_op{};
    if (found != requests_.end())
      payload = found->second;
    return std::make_shared<raft::entry>(raft::entry{{term}, {index}, std::move(payload)});
  }

  raft::snapshot_ptr snapshot(const given_log& l) const {
    actors::exactly_once machine(actors::make_keyspace());
    for (const auto& e : entries(l, 1, l.snapshot))
      if (const auto* r = std::get_if<client_request>(&e->payload))
        machine.apply(r->command, {e->index, e->term, e->time, r->id});
    std::string text;
    machine.begin_saving();
    while (!machine.save_some(text, saved_at_once)) {
    }
    return std::make_shared<raft::snapshot>(
        raft::snapshot{{l.snapshot}, {l.terms[l.snapshot - 1]}, members_of(setup_), std::move(text)});
  }

  const setup& setup_;
  std::map<std::pair<std::uint64_t, std::uint64_t>, client_request> requests_; ///< by index and term
};

} // namespace

replica_id client_names::id_of(const std::string& name) {
  const auto next = static_cast<std::uint16_t>(first_client.value + ids_.size() % most_clients);
  return ids_.try_emplace(name, replica_id{next}).first->second;
}

cluster_setup setup_of(const setup& s, client_names& clients) {
  const chronicle all(s, clients);
  cluster_setup c;
  c.replicas = s.replicas;
  c.seed = s.seed;
  c.raft = s.raft;
  if (s.one_entry_per_append)
    c.raft.weigh = all_that_fits;
  c.router = s.router;
  c.network = {.delay = link_delay, .jitter = duration::zero()};
  c.client_network = {.delay = duration::zero(), .jitter = duration::zero()};
  c.members = members_of(s);
  for (const auto& l : s.logs)
    c.stored.push_back(all.stored_state(l));
  const auto& longest = *std::max_element(s.logs.begin(), s.logs.end(), [](const auto& a, const auto& b) {
    return a.committed() < b.committed();
  });
  c.committed = all.entries(longest, 1, longest.committed());
  return c;
}

} // namespace troupe::script
