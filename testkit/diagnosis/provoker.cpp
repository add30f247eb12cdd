#include "testkit/diagnosis/provoker.hpp"

#include "testkit/course/chaos_scenario.hpp"
#include "testkit/course/client_pool.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace troupe::diagnosis {

namespace {

using namespace std::chrono_literals;

constexpr std::uint16_t replica_count = 5;
constexpr std::uint64_t provoker_stream = 5;
/// Further messages are dropped, so that a release does not overflow the receiver's socket.
constexpr std::size_t max_held_per_link = 4;

} // namespace

provoker::provoker(const protocol& known, duration election_timeout, course::message_format format,
                   std::uint64_t seed)
    : known_(known), election_timeout_(election_timeout), format_(format), rng_(seed, provoker_stream) {}

void provoker::then(std::function<void()> action) { steps_.push_back({std::move(action)}); }

void provoker::network(std::string note, policy decide) {
  then([this, note = std::move(note), decide = std::move(decide)] {
    moves_.notes.push_back(fmt::format(fmt::runtime(note), fmt::arg("old_leader", to_string(old_leader)),
                                       fmt::arg("follower", to_string(follower))));
    policy_ = decide;
    apply_policy();
  });
}

void provoker::wait(double timeouts) { wait_until({}, timeouts); }

void provoker::wait_until(std::function<bool()> condition, double timeouts) {
  steps_.push_back(
      {{}, std::move(condition), std::chrono::duration_cast<duration>(election_timeout_ * timeouts)});
}

void provoker::write(int key) {
  constexpr int attempts = 4;
  for (int attempt = 0; attempt < attempts; ++attempt) {
    then([this, key, attempt] {
      if (attempt == 0 || !is_answered_)
        request(leader, history::operation_kind::put, key);
    });
    wait_until([this] { return is_answered_; }, 2);
  }
}

void provoker::put(const replica_id& to, int key) {
  then([this, &to, key] { request(to, history::operation_kind::put, key); });
}

void provoker::get(const replica_id& to, int key) {
  then([this, &to, key] { request(to, history::operation_kind::get, key); });
}

void provoker::cast() {
  then([this] {
    old_leader = leader;
    follower = {
        static_cast<std::uint16_t>((leader.value + 1 + rng_.below(replica_count - 1)) % replica_count)};
    candidate = no_replica;
    campaigns.clear();
  });
}

/// The clients take turns, so that a late reply is not taken for that of the latest request.
void provoker::request(replica_id to, history::operation_kind kind, int key) {
  client_ = (client_ + 1) % course::client_count;
  is_answered_ = false;
  const auto* prefix = format_ == course::message_format::maelstrom ? "" : "key";
  if (to != no_replica)
    moves_.requests.push_back({to, {{}, client_, kind, fmt::format("{}{}", prefix, key), {}}});
}

duration provoker::max_length() const {
  duration total = 1s;
  for (const auto& item : steps_)
    total += item.timeout;
  return total;
}

void provoker::on_peer_message(course::deliver sent) {
  const auto now = sent.sent;
  auto meaning = known_.interpret({sent.serial,
                                   sent.from,
                                   sent.to,
                                   now,
                                   never,
                                   {},
                                   {},
                                   std::make_shared<const message_body>(read_body(sent.bytes))});
  if (meaning.part == role::append && meaning.term > leader_term) {
    leader_term = meaning.term;
    leader = meaning.from;
  } else if (meaning.part == role::vote_request && meaning.term) {
    campaigns[meaning.from] = *meaning.term;
    candidate = meaning.from;
  }
  held_.push_back({std::move(meaning), std::move(sent)});
  apply_policy();
  advance(now);
}

void provoker::on_client_reply(const json::envelope& reply, instant now) {
  is_answered_ =
      is_answered_ || (reply.kind == json::message_kind::ok && reply.dst == course::client_id(client_));
  advance(now);
}

void provoker::on_time(instant now) {
  has_started_ = true;
  advance(now);
}

void provoker::advance(instant now) {
  const auto is_step_over = [&] {
    return now >= deadline_ || (steps_[begun_ - 1].is_done && steps_[begun_ - 1].is_done());
  };
  while (has_started_ && !is_done() && is_step_over()) {
    if (begun_++ == steps_.size()) {
      policy_ = {};
      return apply_policy();
    }
    const auto& next = steps_[begun_ - 1];
    deadline_ = now + next.timeout;
    if (next.begin)
      next.begin();
  }
}

void provoker::apply_policy() {
  std::map<std::pair<replica_id, replica_id>, std::size_t> counts;
  for (auto& item : std::exchange(held_, {})) {
    const auto decided = policy_ ? policy_(item.meaning) : fate::deliver;
    if (decided == fate::hold && ++counts[{item.meaning.from, item.meaning.to}] <= max_held_per_link)
      held_.push_back(std::move(item));
    else
      (decided == fate::deliver ? moves_.delivered : moves_.dropped).push_back(std::move(item.content));
  }
}

std::vector<course::deliver> provoker::held() const {
  std::vector<course::deliver> messages;
  for (const auto& item : held_)
    messages.push_back(item.content);
  return messages;
}

course::scenario scenario_for(const provoker& script, course::scenario base) {
  base.replicas = replica_count;
  base.lifetime = script.max_length();
  base.workload.emplace();
  return course::with_linearizability_checks(std::move(base), 0);
}

course::scenario survey_scenario(course::scenario base, std::uint64_t seed) {
  using enum course::event_type;
  base.replicas = replica_count;
  base.lifetime = 24s;
  base.requests = 80;
  base.mix = 0.3;
  base.checks = course::check_set::linearizability;
  base.events = {{part_leader, 3s}, {part_end, 7s},     {part_leader, 9s}, {part_end, 12s},
                 {loss, 13s, 0.1},  {kill_leader, 15s}, {loss, 18s, 0},    {kill_leader, 20s}};
  return course::with_linearizability_checks(std::move(base), seed);
}

} // namespace troupe::diagnosis
