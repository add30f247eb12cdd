#include "server/test/router/router_fixture.hpp"

#include "server/store/snapshots/snapshot_serializer.hpp"
#include "server/test/resp/redis_fixture.hpp"
#include "server/test/store/keyspace_fixture.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

namespace troupe::test {

namespace {

const std::vector<replica_id> both_routers{{1}, {2}};

cluster::peer_info router_identity(replica_id id) {
  return {id, "n" + to_string(id), fmt::format("127.0.0.{}:17", id.value)};
}

router::node_setup make_node_setup(replica_id id, const router_setup& setup,
                                   std::shared_ptr<actors::running_script> script) {
  auto options = setup.options;
  options.gauges = {.heap_bytes = store::counted_heap::bytes,
                    .budget = id == both_routers.back() ? setup.remote_budget : setup.local_budget};
  if (id == both_routers.back())
    options.max_cluster_version = setup.remote_version;
  return {.self = router_identity(id),
          .session = "session " + to_string(id),
          .initial_members = both_routers,
          .cluster_name = "aa",
          .advertised = {.clients = {"", id.value}},
          .options = std::move(options),
          .script = std::move(script),
          .topology = setup.topology};
}

} // namespace

router_fixture::node::node(router_fixture& fixture, std::uint16_t number, const router_setup& setup)
    : id{number}, core(make_node_setup(id, setup, script), fixture.host_,
                       {.clock = [&fixture] { return fixture.now_; },
                        .yield =
                            [&fixture](router::effects effects) {
                              fixture.yields.push_back(std::move(effects));
                              return true;
                            }}) {}

router_fixture::router_fixture(const router_setup& setup)
    : loses_reports_(setup.loses_reports),
      host_{.log = [this](actors::log_level, const std::string& line) { log_lines.push_back(line); },
            .fatal = nullptr,
            .wall_clock = [this] { return wall_time{unix_time().count()}; }},
      local_(*this, 1, setup), remote_(*this, 2, setup) {}

void router_fixture::start() {
  cluster::found_cluster founders;
  for (auto* const member : {&local_, &remote_}) {
    const auto [id, name, address] = router_identity(member->id);
    founders.members.push_back({id, name, address, member->core.state().supported_version()});
    post(*member, actors::start{});
  }
  commit({{append_entry(cluster::encode_payload({{}, 0, std::move(founders)}))}});
  set_leader(false);
  for (const auto* const member : {&local_, &remote_})
    REQUIRE(!member->core.state().cluster().find(member->id)->session.empty());
}

// ---- what a test does

std::string router_fixture::run_remote(cluster::operation operation, cluster::database_index database) {
  post(remote_, resp::request_batch{{}, {cluster::store_request{{1, 1}, database, std::move(operation)}}});
  run_until_idle();
  return format_reply(std::exchange(remote_reply_, {}));
}

std::string router_fixture::apply_remote(std::string_view command, cluster::database_index database) {
  return run_remote(cluster::run_command{to_command(command)}, database);
}

void router_fixture::deliver(router::input input) {
  post(std::move(input));
  run_until_idle();
}

void router_fixture::set_leader(bool is_leader) {
  REQUIRE_MESSAGE(!(is_local_leader() && !held_entries_.empty()), "Raft would have to reject the proposals");
  held_entries_.clear(); // the old leader would ignore them
  held_read_.reset();
  leader_ = is_leader ? &local_ : &remote_;
  term_ = {term_.value + 1};
  post(*leader_, actors::role_changed{{raft::role_kind::leader, term_, leader_->id}});
  post(peer_of(*leader_), actors::role_changed{{raft::role_kind::follower, term_, leader_->id}});
  commit({{append_entry(raft::no_op{})}});
  run_until_idle();
}

void router_fixture::advance(std::chrono::milliseconds time) {
  constexpr duration max_timer_delay = std::chrono::milliseconds(50);
  for (const auto end = now_ + time; now_ < end;) {
    now_ = std::min(end, now_ + max_timer_delay);
    on_time_passed();
    run_until_idle();
  }
}

void router_fixture::fall_behind() {
  REQUIRE(!is_local_leader());
  is_local_behind_ = true;
}

void router_fixture::install_snapshot() {
  fall_behind();
  commit({{append_entry(raft::no_op{})}}); // Raft installs no snapshot of entries that the node has
  post(remote_, resp::request_batch{{}, {resp::snapshot_request{}}});
  run_until_idle();
  const auto taken = std::exchange(remote_snapshot_, std::nullopt).value();
  REQUIRE(taken.last_index == last_entry_->index);
  is_local_behind_ = false;
  const raft::snapshot snapshot{taken.last_index, term_, {both_routers, {}}, taken.data, taken.time};
  deliver(actors::install_snapshot{std::make_shared<raft::snapshot>(snapshot), true});
}

// ---- held messages

void router_fixture::step() {
  if (held_entries_.empty())
    release_read();
  else
    release_entry();
  run_until_idle();
}

void router_fixture::step_all() {
  while (!held_entries_.empty())
    release_entry();
  if (held_read_)
    release_read();
  run_until_idle();
}

void router_fixture::release_entry() {
  std::vector entry{std::move(held_entries_.front())};
  held_entries_.pop_front();
  if (is_local_leader())
    propose({std::move(entry)});
  else
    post(remote_, cluster::from_peer{local_.id, cluster::forward_request{held_round_, std::move(entry)}});
}

void router_fixture::release_read() {
  REQUIRE_MESSAGE(held_read_, "nothing is in flight");
  post(remote_, cluster::from_peer{local_.id, *std::exchange(held_read_, std::nullopt)});
}

std::vector<const replication::pending_request*> router_fixture::client_reads() const {
  auto reads = local().replicator().reads.queue().requests();
  std::erase_if(reads, [](const auto* read) { return !replication::client_of(read->from); });
  return reads;
}

std::string router_fixture::in_flight() const {
  std::vector<std::string> lines;
  const auto add = [&](std::uint64_t client, const auto& request) {
    lines.push_back(fmt::format("{}: {}", client, describe({{}, request.database, request.operation})));
  };
  for (const auto& entry : held_entries_)
    for (const auto& write : cluster::decode_writes(entry))
      add(write.id.client, write);
  for (const auto* const read : client_reads())
    add(*replication::client_of(read->from), *read);
  return fmt::format("{}", fmt::join(lines, "; "));
}

// ---- in place of the actors and their scheduler

void router_fixture::run_until_idle() {
  while (!mailbox_.empty() || fire_timer()) {
    auto [receiver, input] = std::move(mailbox_.front());
    mailbox_.pop_front();
    auto effects = receiver->core.step(now_, std::move(input));
    if (effects.fatal_error)
      FAIL(*effects.fatal_error);
    receiver->next_deadline = effects.next_deadline;
    receiver->next_step_at = effects.next_step_at;
    act_as_network(*receiver, effects);
    act_as_raft(*receiver, effects);
    for (auto& write : effects.snapshot_parts)
      post(*receiver, actors::snapshot_written{receiver->storage.write(std::move(write.part))});
    if (effects.responses && effects.responses->returns_credit)
      post(*receiver, router::response_credit{});
    if (receiver == &local_)
      on_local_effects(effects);
    else if (effects.responses)
      act_as_remote_client(*effects.responses);
    if (held_read_ && client_reads().empty())
      release_read();
  }
}

/// Returns false if no timer is due.
bool router_fixture::fire_timer() {
  for (auto* const owner : {&local_, &remote_})
    if (owner->next_deadline <= now_)
      post(*owner, router::tick{owner->next_deadline});
    else if (owner->next_step_at <= now_)
      post(*owner, router::next_step{owner->next_step_at});
  return !mailbox_.empty();
}

std::chrono::milliseconds router_fixture::unix_time() const {
  return std::chrono::seconds(1'700'000'000) +
         std::chrono::floor<std::chrono::milliseconds>(now_.since_start);
}

void router_fixture::act_as_remote_client(const resp::response_batch& batch) {
  for (const auto& response : batch.responses)
    if (const auto* const reply = std::get_if<resp::store_reply>(&response))
      remote_reply_ = reply->bytes;
}

// ---- in place of the network, which loses all messages to other shards

void router_fixture::act_as_network(node& from, router::effects& effects) {
  for (auto& envelope : effects.to_peers)
    send_to_peer(from, std::move(envelope.message));
  if (loses_reports_)
    return;
  const auto address = router_identity(from.id).address;
  for (auto& next : effects.notices)
    post(peer_of(from), cluster::notice_received{from.id, address, std::move(next.notice)});
  if (effects.status_broadcast)
    post(peer_of(from), cluster::notice_received{from.id, address, effects.status_broadcast->report});
}

/// A retransmission replaces what is held, as if that had been lost.
void router_fixture::send_to_peer(node& from, cluster::message message) {
  const bool may_hold = is_holding_ && &from == &local_;
  if (const auto* const forward = std::get_if<cluster::forward_request>(&message); forward && may_hold) {
    if (std::exchange(held_round_, forward->round) != forward->round)
      held_entries_.clear();
    held_entries_.insert(held_entries_.end(), forward->writes.begin(), forward->writes.end());
  } else if (const auto* const read = std::get_if<cluster::read_index_request>(&message); read && may_hold) {
    held_read_ = *read;
  } else {
    post(peer_of(from), cluster::from_peer{from.id, std::move(message)});
  }
}

// ---- in place of Raft, which grants no lease

void router_fixture::act_as_raft(node& from, router::effects& effects) {
  if (effects.log_clock)
    from.log_clock = std::chrono::microseconds(effects.log_clock->origin_us);
  if (effects.snapshot && &from == &remote_)
    remote_snapshot_ = effects.snapshot;

  actors::reads_ready ready;
  for (const auto id : effects.reads.ids)
    ready.list.push_back({id});
  for (const auto& read : effects.reads.forwarded)
    ready.list.push_back({read.id});
  if (effects.lease_renewal)
    ready.list.push_back({effects.lease_renewal->id});
  if (!ready.list.empty())
    post(from, std::move(ready));

  if (const auto& writes = effects.proposals.requests; is_holding_ && &from == &local_) {
    REQUIRE_MESSAGE(!effects.proposals.base, "the result of a trial cannot be held");
    held_entries_.insert(held_entries_.end(), writes.begin(), writes.end());
  } else if (!writes.empty()) {
    propose(effects.proposals);
  }
  if (effects.needs_timestamp)
    commit({{append_entry(raft::no_op{})}});
}

void router_fixture::propose(const raft::propose& proposal) {
  auto response = append(proposal);
  post(*leader_, std::move(response.outcomes));
  commit(response.commit);
}

router_fixture::raft_response router_fixture::append(const raft::propose& proposal) {
  const auto& base = proposal.base;
  if (base)
    REQUIRE(base->index == last_entry_->index);
  raft_response response;
  for (const auto& write : proposal.requests) {
    const auto entry = append_entry(write, base ? std::optional(base->time) : std::nullopt);
    response.outcomes.list.push_back({entry->index, entry->term});
    response.commit.entries.push_back(entry);
  }
  return response;
}

raft::entry_ptr router_fixture::append_entry(raft::payload payload, std::optional<wall_time> time) {
  if (const auto origin = leader_->log_clock; origin && !time)
    time = {std::chrono::floor<std::chrono::milliseconds>(*origin + now_.since_start).count()};
  return last_entry_ = std::make_shared<raft::entry>(raft::entry{
             term_, last_entry_->index + 1, std::move(payload), time.value_or(last_entry_->time)});
}

void router_fixture::commit(const actors::committed& entries) {
  post(remote_, entries);
  if (!is_local_behind_)
    post(local_, entries);
}

std::string keyspace_snapshot(const router::core& node) {
  store::snapshot_serializer writer(node.state().keyspace().state());
  std::string bytes;
  while (!writer.write_chunk(bytes, 1 << 20)) {
  }
  return bytes;
}

} // namespace troupe::test
