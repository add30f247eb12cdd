#include "testkit/cluster/scenarios/player.hpp"

#include <algorithm>
#include <cctype>

namespace troupe::script {

namespace {

/// A candidate may lose two rounds while it learns of higher terms.
constexpr int most_campaigns = 3;
/// The client id used by `propose`.
constexpr replica_id anonymous{first_client.value + 0x1000};
/// Scenario clients neither retry nor follow redirects.
constexpr manners obedient{.repeat_after = duration::zero(), .most_attempts = 1};

} // namespace

std::string spell(replica_id id) { return is_client(id) ? "client" : std::to_string(number_of(id)); }

std::string in_numbers(const std::string& text, std::size_t replicas) {
  const auto is_in_word = [&](std::size_t at) {
    return at < text.size() && std::isalnum(static_cast<unsigned char>(text[at])) != 0;
  };
  std::string out;
  for (std::size_t at = 0; at < text.size();) {
    auto end = at;
    while (is_in_word(end))
      ++end;
    const auto word = text.substr(at, std::max<std::size_t>(end - at, 1));
    const auto id = parse_replica_id(word); // other numbers have no leading zeros
    out += id && id->value < replicas ? std::to_string(number_of(*id)) : word;
    at += word.size();
  }
  return out;
}

player::player(const story& s, teller tell)
    : story_(s), tell_(std::move(tell)), cluster_(setup_of(s.setup, clients_)) {
  for (auto self : cluster_.ids()) {
    std::vector<std::string> peers;
    for (auto id : cluster_.ids())
      if (id != self)
        peers.push_back(to_string(id));
    codecs_.emplace_back(wire::directory(to_string(self), peers), wire::limits{});
  }
  cluster_.network().hold(true, false);
  cluster_.on_fate(
      [this](replica_id from, replica_id to, std::string_view bytes, fate f) { note(from, to, bytes, f); });
  cluster_.on_log([this](replica_id id, actors::log_level, const std::string& text) {
    this->tell(fmt::format("{}: {}", spell(id), in_numbers(text, cluster_.ids().size())));
  });
  cluster_.on_refusal([this](replica_id id, const std::string& why) {
    refusals_[id] = in_numbers(why, cluster_.ids().size());
  });
  for (const auto& e : s.setup.entries)
    last_request_[e.client] = cluster_.remember(e.write, clients_.id_of(e.client), obedient);
}

void player::tell(const std::string& text) const {
  if (tell_)
    tell_(fmt::format("{:12.6f} s  {}", in_seconds(cluster_.now().since_start), text));
}

std::optional<failure> player::play() {
  for (const auto& s : story_.statements) {
    if (tell_)
      tell_(fmt::format("{}: {}", s.line, s.text));
    if (!s.text.starts_with("expect"))
      refusals_.clear();
    try {
      std::visit([this](const auto& a) { carry_out(a); }, s.action);
    } catch (mismatch& m) {
      return make_failure(s, std::move(m));
    }
    if (auto broken = find_violation(s))
      return broken;
  }
  return conclude();
}

void player::require_running(replica_id id) const {
  if (!cluster_.running(id))
    fail(fmt::format("replica {} is running", number_of(id)), "it is down");
}

// ---- elections

/// Advances the replica's clock to its election timeout. A candidate's next deadline may be only a
/// retransmission, so its clock advances by a full timeout.
void player::let_time_run_out(replica_id id) {
  require_running(id);
  const auto& core = cluster_.core(id);
  const auto shown = cluster_.clock(id).shown_at(cluster_.now());
  if (core.role() == raft::role_kind::leader)
    fail(fmt::format("replica {} is not the leader", number_of(id)), "it is the leader");
  auto jump = std::max(core.next_deadline() - shown, duration::zero());
  if (core.role() != raft::role_kind::follower)
    jump = std::max(jump, core.settings().election_timeout_max);
  cluster_.advance_clock(id, jump);
  settle();
}

/// Advances the replica's clock past leader stickiness, but not to its election timeout.
void player::forget_leader(replica_id id) {
  if (!cluster_.running(id) || cluster_.core(id).role() == raft::role_kind::leader)
    return;
  const auto& core = cluster_.core(id);
  const auto loyal_until = core.leader_heard_at() + core.settings().election_timeout_min;
  const auto shown = cluster_.clock(id).shown_at(cluster_.now());
  if (loyal_until > shown)
    cluster_.advance_clock(id, loyal_until - shown);
  settle();
}

void player::carry_out(const time_out& a) {
  for (auto id : a.replicas)
    let_time_run_out(id);
}

void player::carry_out(const campaign& a) {
  for (auto id : cluster_.ids())
    if (id != a.replica)
      forget_leader(id);
  let_time_run_out(a.replica);
}

void player::carry_out(const elect& a) {
  selection asking;
  for (std::size_t i = 0; i < message_types().size(); ++i)
    if (message_types()[i].find("vote") != std::string_view::npos)
      asking.types.push_back(i);
  auto votes = asking;
  asking.from = votes.to = {a.replica};
  asking.to = votes.from = a.voters;
  const auto leads = [&] {
    return cluster_.running(a.replica) && cluster_.core(a.replica).role() == raft::role_kind::leader;
  };
  for (int i = 0; i < most_campaigns && !leads(); ++i) {
    carry_out(campaign{a.replica});
    // One round trip for the pre-vote and one for the vote.
    for (int round = 0; round < 2; ++round) {
      deliver_until_none_is_left(asking, false);
      deliver_until_none_is_left(votes, false);
    }
  }
  require_running(a.replica);
  if (!leads())
    fail(fmt::format("replica {} is the leader", number_of(a.replica)),
         fmt::format("it is {} in term {}", value_of(property::role, a.replica),
                     value_of(property::term, a.replica)));
}

// ---- processes, links and time

void player::carry_out(const change_process& a) {
  for (auto id : a.replicas)
    switch (a.what) {
    case process_change::crash:
      require_running(id);
      cluster_.crash(id);
      tell(fmt::format("{}: crashed", spell(id)));
      break;
    case process_change::restart:
      if (cluster_.running(id))
        fail(fmt::format("replica {} is down", number_of(id)), "it is running");
      cluster_.start(id);
      break;
    case process_change::pause:
      require_running(id);
      cluster_.pause(id);
      break;
    case process_change::resume:
      cluster_.resume(id);
      break;
    case process_change::wipe:
      if (cluster_.running(id))
        fail(fmt::format("replica {} is down", number_of(id)), "it is running");
      cluster_.wipe(id);
      break;
    }
  settle();
}

void player::carry_out(const cut& a) {
  for (auto from : a.from)
    for (auto to : a.to) {
      cluster_.network().cut_one_way(from, to);
      if (a.both_ways)
        cluster_.network().cut_one_way(to, from);
    }
}

void player::carry_out(const heal&) { cluster_.heal(); }

void player::carry_out(const transfer& a) {
  require_running(a.from);
  cluster_.transfer(a.from, a.to);
  settle();
}

void player::carry_out(const change_members& a) {
  require_running(a.at);
  cluster_.reconfigure(a.at, with_part(cluster_.core(a.at).active_configuration(), a.replicas, a.part));
  settle();
}

void player::carry_out(const slow_storage& a) {
  for (auto id : a.replicas)
    cluster_.set_storage_delay(id, a.time);
  settle();
}

void player::carry_out(const break_storage& a) {
  for (auto id : a.replicas) {
    require_running(id);
    cluster_.fail_write(id, 1);
  }
}

void player::carry_out(const wait& a) { cluster_.run_for(a.time); }

void player::carry_out(const run& a) {
  auto& network = cluster_.network();
  network.hold(false);
  for (auto number : find({}, true)) {
    const auto m = take(number);
    cluster_.deliver(m.to, m.bytes, cluster_.now() + link_delay);
  }
  cluster_.run_for(a.time);
  network.hold(true, false);
  // Let scheduled deliveries complete. Responses to them are held.
  cluster_.run_for(link_delay);
}

void player::carry_out(const advance& a) {
  for (auto id : a.replicas)
    cluster_.advance_clock(id, a.time);
  settle();
}

// ---- clients

void player::carry_out(const ask& a) {
  last_request_[a.client] = cluster_.ask(a.command, clients_.id_of(a.client), a.at, obedient);
  settle();
}

void player::carry_out(const ask_again& a) {
  cluster_.ask_again(last_request_.at(a.client), a.at);
  settle();
}

void player::carry_out(const propose& a) {
  require_running(a.at);
  for (std::uint64_t i = 0; i < a.count; ++i) {
    const auto n = cluster_.requests().size();
    cluster_.ask({"SET", "proposal", std::to_string(n)}, anonymous, a.at, obedient);
    settle();
  }
}

} // namespace troupe::script
