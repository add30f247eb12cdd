#include "test/support/core_cluster.hpp"

#include "protocol/request_entry.hpp"

#include <algorithm>
#include <utility>

namespace troupe::test {

raft::configuration voters(std::size_t size) {
  raft::configuration config;
  for (std::size_t i = 0; i < size; ++i)
    config.voters.push_back(id_of(i));
  return config;
}

raft::options server_like_options() {
  return {.lease = 0ms,
          .on_demand_lease = 60ms,
          .promise_time = 75ms,
          .max_timeout_scale = 16,
          .failover_stagger = 5ms,
          .stall_margin = 3s,
          .max_commit_delay = 5s,
          .replication = raft::replication_mode::all_followers,
          .retry_min = 250ms,
          .reliable_transport = true};
}

raft::entry_data make_put(const std::string& value, const std::string& client, std::size_t bytes) {
  client_request request{{client, value}, {"SET", "k", value}};
  const auto base_bytes = raft::encoded_bytes(encode_request(request)) + sizeof(std::uint32_t);
  if (base_bytes <= bytes)
    request.command = {"SET", "k", value, std::string(bytes - base_bytes, '.')};
  return encode_request(request);
}

raft::entry_ptr make_log_entry(std::uint64_t term, std::uint64_t index, const std::string& value) {
  raft::payload data = raft::no_op{};
  if (!value.empty())
    data = make_put(value);
  return std::make_shared<raft::entry>(raft::entry{{term}, {index}, std::move(data)});
}

core_cluster::core_cluster(std::size_t size, raft::options opts, std::uint64_t seed)
    : rng(seed), options_(std::move(opts)), initial_(voters(size)), replicas_(size),
      checker_(initial_), now_{1s} {
  options_.seed = seed;
  for (std::size_t i = 0; i < size; ++i)
    restart(i);
}

void core_cluster::add_replica() {
  replicas_.emplace_back();
  restart(replicas_.size() - 1);
}

void core_cluster::crash(std::size_t node) {
  auto& replica = replicas_.at(node);
  replica.up = false;
  replica.paused = false;
  replica.pending_writes.clear();
  replica.gate = {};
  replica.pending_reads.clear();
}

void core_cluster::restart(std::size_t node, bool wipe_disk) {
  auto& replica = replicas_.at(node);
  if (wipe_disk)
    replica.disk = {};
  auto opts = options_;
  opts.seed = rng();
  auto recovered = replica.disk;
  recovered.source = replica.source = std::make_shared<entry_store>();
  for (const auto& entry : recovered.entries)
    replica.source->add(entry);
  if (opts.max_cached_bytes == 0)
    evict_committed(recovered);
  replica.core = std::make_unique<raft::core>(id_of(node), initial_, opts, clock_of(node), recovered);
  replica.stager = {};
  replica.gate = {};
  replica.pending_writes.clear();
  replica.applied.clear();
  replica.applied_index = {};
  replica.replied_index = {};
  replica.lease_until = {};
  replica.pending_reads.clear();
  replica.up = true;
  replica.deadline = replica.core->next_deadline();
  checker_.on_start(*replica.core);
}

instant core_cluster::clock_of(std::size_t node) const {
  const auto& replica = replicas_.at(node);
  return {now_.since_start * replica.clock_rate / 1'000 + replica.clock_offset};
}

instant core_cluster::due_at(std::size_t node) const {
  const auto& replica = replicas_.at(node);
  if (!replica.up || replica.paused || replica.deadline == never)
    return never;
  const auto local_time = replica.deadline.since_start - replica.clock_offset;
  return {(local_time * 1'000 + duration(replica.clock_rate - 1)) / replica.clock_rate};
}

raft::forwarded_read core_cluster::forward_read(std::size_t node, std::uint64_t id) {
  forwarded_reads_[id] = max_commit_;
  return {id, id_of(node), core(node).term()};
}

/// Whether an append of this moment has left entries behind. With a reliable transport, they are due at once.
static bool has_begun_catch_up(const raft::core& core, instant now) {
  return core.as_leader() && std::ranges::any_of(core.as_leader()->followers, [&](const auto& peer) {
           return peer.state != raft::progress_state::snapshot && peer.last_sent == now &&
                  peer.next_transfer_at(core.settings()) <= now;
         });
}

raft::effects core_cluster::step(std::size_t node, raft::input in) {
  auto& replica = replicas_.at(node);
  const auto now = clock_of(node);
  if (const auto* request = std::get_if<raft::read_index>(&in)) {
    for (const auto id : request->ids)
      replica.pending_reads[id] = max_commit_;
    for (const auto& read : request->forwarded)
      replica.pending_reads[read.id] = forwarded_reads_.extract(read.id).mapped();
  }
  if (const auto* renewal = std::get_if<raft::renew_lease>(&in))
    replica.pending_reads[renewal->id] = max_commit_;
  auto output = replica.core->step(now, std::move(in));
  const auto violation = checker_.observe(*replica.core, output);
  REQUIRE_MESSAGE(!violation, violation.value_or(""));
  const bool due = replica.core->role() != raft::role_kind::leader && replica.deadline <= now;
  REQUIRE_MESSAGE((due || output.next_deadline > now || has_begun_catch_up(*replica.core, now)),
                  "the next deadline must be in the future");
  check_reads(node, output);
  check_replies(node, output);
  auto copy = output;
  apply_effects(node, output);
  return copy;
}

/// Each read completes once, and sees all entries committed anywhere before it arrived.
void core_cluster::check_reads(std::size_t node, const raft::effects& output) {
  auto& replica = replicas_[node];
  if (output.lease_expired || output.soft_state)
    replica.lease_until = {};
  for (std::size_t other = 0; other < size() && !output.committed.empty(); ++other)
    if (replicas_[other].up && clock_of(other) < replicas_[other].lease_until)
      REQUIRE_MESSAGE(core(other).commit_index() >= replica.core->commit_index(),
                      "another leader has committed during a lease");
  for (const auto& ready : output.ready_reads) {
    if (ready.until != never)
      replica.lease_until = ready.until;
    const auto pending = replica.pending_reads.find(ready.id);
    REQUIRE_MESSAGE(pending != replica.pending_reads.end(), "read ", ready.id, " was answered twice");
    REQUIRE_MESSAGE(replica.core->commit_index() >= pending->second, "stale read: ", to_string(id_of(node)),
                    " served it with ", replica.core->commit_index().value, " entries committed, but ",
                    pending->second.value, " were committed before it arrived");
    REQUIRE_MESSAGE(clock_of(node) < ready.until, "read served after its lease expired");
    replica.pending_reads.erase(pending);
  }
  for (const auto& rejected : output.rejected_reads)
    REQUIRE_MESSAGE(replica.pending_reads.erase(rejected.id) == 1, "read ", rejected.id,
                    " was answered twice");
}

/// The first replica to commit an entry replies for it. No replica replies twice or applies out of order.
void core_cluster::check_replies(std::size_t node, const raft::effects& output) {
  auto& replica = replicas_[node];
  if (output.install_snapshot)
    replica.applied_index = output.install_snapshot->last_index;
  replica.applied_index = output.replay_up_to.value_or(replica.applied_index);
  for (const auto& entry : output.committed) {
    REQUIRE_MESSAGE(entry->index == replica.applied_index + 1, "entries are applied in order");
    replica.applied_index = entry->index;
    REQUIRE_MESSAGE((output.reply_to_clients || entry->index <= max_commit_), "entry ", entry->index.value,
                    " was committed without a reply");
    if (output.reply_to_clients) {
      REQUIRE_MESSAGE(entry->index > replica.replied_index, "entry ", entry->index.value,
                      " is answered twice by ", to_string(id_of(node)));
      replica.replied_index = entry->index;
    }
  }
  REQUIRE(replica.core->commit_index() == replica.applied_index);
  max_commit_ = std::max(max_commit_, replica.applied_index);
}

void core_cluster::apply_effects(std::size_t node, raft::effects& output) {
  auto& replica = replicas_[node];
  if (output.install_snapshot)
    replica.applied.clear();
  if (output.replay_up_to)
    for (auto index = replica.core->log().first_index(); index <= *output.replay_up_to; ++index)
      replica.applied.push_back(replica.core->log().slice(index, 0).entries.at(0));
  replica.applied.insert(replica.applied.end(), output.committed.begin(), output.committed.end());
  if (output.reply_to_clients)
    replica.replied.insert(replica.replied.end(), output.committed.begin(), output.committed.end());
  transmit(node, output.send_now);
  if (!output.write.empty()) {
    replica.gate.next_write();
    replica.pending_writes.push_back(std::move(output.write));
  }
  auto unblocked = replica.gate.hold(std::move(output.send_after_persist));
  transmit(node, unblocked);
  replica.outcomes.insert(replica.outcomes.end(), output.outcomes.begin(), output.outcomes.end());
  replica.reads.insert(replica.reads.end(), output.ready_reads.begin(), output.ready_reads.end());
  replica.rejected_reads.insert(replica.rejected_reads.end(), output.rejected_reads.begin(),
                                output.rejected_reads.end());
  if (output.input_error)
    replica.input_errors.push_back(*output.input_error);
  replica.deadline = output.next_deadline;
  if (auto_persist && !replica.stalled)
    persist(node);
}

void core_cluster::transmit(std::size_t node, std::vector<raft::outgoing>& messages) {
  for (auto& message : messages) {
    in_flight packet{id_of(node), message.to, std::move(message.message), now_ + delay()};
    if (should_duplicate(packet)) {
      network.push_back(packet);
      network.back().due = now_ + delay();
    }
    if (!should_drop(packet))
      network.push_back(std::move(packet));
  }
  messages.clear();
}

void core_cluster::persist(std::size_t node) {
  auto& replica = replicas_[node];
  if (replica.pending_writes.empty())
    return;
  auto& disk = replica.disk;
  raft::staged_snapshot received;
  for (auto& write : replica.pending_writes) {
    if (write.received_part)
      if (auto staged = replica.stager.write(*write.received_part); staged.data)
        received = std::move(staged);
    if (write.hard_state)
      disk.hard_state = *write.hard_state;
    if (write.snapshot) {
      const auto last_covered =
          std::find_if(disk.entries.begin(), disk.entries.end(), [&](const auto& entry) {
            return entry->index == write.snapshot->last_index && entry->term == write.snapshot->last_term;
          });
      disk.entries.erase(disk.entries.begin(),
                         last_covered == disk.entries.end() ? last_covered : last_covered + 1);
      disk.snapshot = write.snapshot;
      replica.source->compact(write.keep_after.value_or(write.snapshot->last_index));
    }
    if (write.truncate_after)
      std::erase_if(disk.entries, [&](const auto& entry) { return entry->index > *write.truncate_after; });
    disk.entries.insert(disk.entries.end(), write.entries.begin(), write.entries.end());
    for (const auto& entry : write.entries)
      replica.source->add(entry);
    disk.commit = std::max(disk.commit, write.commit);
  }
  replica.pending_writes.clear();
  auto released = replica.gate.release(replica.gate.next_write());
  transmit(node, released);
  if (!disk.entries.empty())
    step(node, raft::stored{disk.entries.back()->index, disk.entries.back()->term, {}, received});
  else if (disk.snapshot)
    step(node, raft::stored{disk.snapshot->last_index, disk.snapshot->last_term, {}, received});
  else
    step(node, raft::stored{{}, {}, {}, received});
}

bool core_cluster::advance(instant limit) {
  const auto can_receive = [this](replica_id id) {
    return id.value >= size() || !replicas_[id.value].paused;
  };
  auto next = limit;
  for (std::size_t i = 0; i < size(); ++i)
    next = std::min(next, due_at(i));
  for (const auto& message : network)
    if (can_receive(message.to))
      next = std::min(next, message.due);
  if (next >= limit) {
    now_ = std::max(now_, limit);
    return false;
  }
  now_ = std::max(now_, next);
  std::vector<in_flight> due;
  const auto ready = std::stable_partition(network.begin(), network.end(), [&](const auto& message) {
    return message.due > now_ || !can_receive(message.to);
  });
  due.assign(std::make_move_iterator(ready), std::make_move_iterator(network.end()));
  network.erase(ready, network.end());
  for (auto& message : due)
    if (message.to.value < size() && replicas_[message.to.value].up)
      step(message.to.value, raft::received{message.from, std::move(message.message)});
  for (std::size_t i = 0; i < size(); ++i)
    if (due_at(i) <= now_) {
      const auto output = step(i, raft::deadline_passed{});
      REQUIRE_MESSAGE((output.next_deadline > clock_of(i) || has_begun_catch_up(core(i), clock_of(i))),
                      "the next deadline must be in the future");
    }
  return true;
}

void core_cluster::run_for(duration span) {
  const auto limit = now_ + span;
  while (advance(limit)) {
  }
}

bool core_cluster::run_until(const std::function<bool()>& condition, duration limit) {
  const auto end = now_ + limit;
  while (!condition())
    if (!advance(end))
      return condition();
  return true;
}

std::optional<std::size_t> core_cluster::leader() const {
  std::optional<std::size_t> found;
  for (std::size_t i = 0; i < size(); ++i)
    if (replicas_[i].up && replicas_[i].core->role() == raft::role_kind::leader &&
        (!found || replicas_[i].core->term() > replicas_[*found].core->term()))
      found = i;
  return found;
}

std::size_t core_cluster::elect() {
  const bool elected = run_until([&] {
    const auto current = leader();
    return current && core(*current).commit_index() >= core(*current).as_leader()->term_start;
  });
  REQUIRE_MESSAGE(elected, "no leader was elected");
  return *leader();
}

void core_cluster::make_leader(std::size_t node) {
  const bool won = run_until(
      [&] {
        if (core(node).role() == raft::role_kind::leader &&
            core(node).commit_index() >= core(node).as_leader()->term_start)
          return true;
        if (const auto current = leader();
            current && *current != node && !core(*current).as_leader()->transfer)
          step(*current, raft::transfer_leadership{id_of(node)});
        return false;
      },
      60s);
  REQUIRE_MESSAGE(won, "the replica did not become leader");
}

} // namespace troupe::test
