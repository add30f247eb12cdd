#include "testkit/cluster/drills/initial_state.hpp"

#include "actors/json/codec.hpp"
#include "actors/state/exactly_once.hpp"
#include "protocol/request_entry.hpp"

#include <algorithm>

namespace troupe::testkit::drills {

namespace {

constexpr std::size_t max_clients = 0x1000;

/// Reports every entry as filling a whole message, so that entries are never batched.
std::size_t max_entry_size(const raft::payload&) {
  return json::limits{}.max_datagram_bytes - json::append_overhead_bytes;
}

/// Builds the initial logs. Entries with the same index and term are identical on all replicas.
class log_builder {
 public:
  log_builder(const setup& config, client_names& clients) : setup_(config) {
    for (std::size_t n = 0; n < config.entries.size(); ++n) {
      const auto& entry = config.entries[n];
      const request_id id{to_string(clients.id_of(entry.client)), mid_of(n)};
      requests_.emplace(std::pair(entry.index, entry.term), client_request{id, entry.write});
    }
  }

  std::vector<raft::entry_ptr> entries(const initial_log& log, std::uint64_t first,
                                       std::uint64_t last) const {
    std::vector<raft::entry_ptr> all;
    for (auto index = first; index <= last; ++index)
      all.push_back(entry(index, log.terms[index - 1]));
    return all;
  }

  raft::stored_state stored_state(const initial_log& log) const {
    raft::stored_state state;
    state.hard_state = {{log.term.value_or(log.terms.empty() ? 0 : log.terms.back())}, log.voted_for};
    if (log.snapshot > 0)
      state.snapshot = snapshot(log);
    state.entries = entries(log, log.snapshot + 1, log.terms.size());
    state.commit = {log.committed()};
    return state;
  }

 private:
  raft::entry_ptr entry(std::uint64_t index, std::uint64_t term) const {
    const auto found = requests_.find({index, term});
    raft::payload payload = raft::no_op{};
    if (found != requests_.end())
      payload = encode_request(found->second);
    return std::make_shared<raft::entry>(raft::entry{{term}, {index}, std::move(payload)});
  }

  raft::snapshot_ptr snapshot(const initial_log& log) const {
    actors::exactly_once machine(actors::make_key_value_store,
                                 actors::for_course_protocol({.reply_overflow_bytes = 0}));
    for (const auto& entry : entries(log, 1, log.snapshot))
      if (const auto request = decode_request(*entry))
        machine.apply(request->command, {entry->index, entry->term, entry->time, request->id});
    return std::make_shared<raft::snapshot>(raft::snapshot{{log.snapshot},
                                                           {log.terms[log.snapshot - 1]},
                                                           members_of(setup_),
                                                           raft::make_snapshot_data(serialize(machine))});
  }

  const setup& setup_;
  std::map<std::pair<std::uint64_t, std::uint64_t>, client_request> requests_; ///< by index and term
};

} // namespace

replica_id client_names::id_of(const std::string& name) {
  const auto next = static_cast<std::uint16_t>(first_client.value + ids_.size() % max_clients);
  return ids_.try_emplace(name, replica_id{next}).first->second;
}

std::string client_names::name_of(replica_id id) const {
  const auto found = std::ranges::find_if(ids_, [id](const auto& named) { return named.second == id; });
  return found == ids_.end() ? "" : found->first;
}

cluster_setup make_cluster_setup(const setup& config, client_names& clients, trace::recorder* recorder) {
  const log_builder builder(config, clients);
  cluster_setup options;
  options.replicas = config.replicas;
  options.seed = config.seed;
  options.recorder = recorder;
  options.wire = wire_format::course_json;
  options.sends_any_command = true;
  options.raft = config.raft;
  if (config.one_entry_per_append)
    options.raft.entry_size = max_entry_size;
  options.router = config.router;
  options.network = {.delay = link_delay, .jitter = duration::zero()};
  options.client_network = {.delay = duration::zero(), .jitter = duration::zero()};
  options.members = members_of(config);
  for (const auto& log : config.logs)
    options.stored.push_back(builder.stored_state(log));
  const auto& longest = *std::ranges::max_element(config.logs, {}, &initial_log::committed);
  options.committed = builder.entries(longest, 1, longest.committed());
  return options;
}

} // namespace troupe::testkit::drills
