#include "testkit/diagnosis/provocation/provoker.hpp"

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
constexpr std::string_view put_answer = "the answer to a put";
/// The requests that keep replicas awake have a client and a key of their own.
constexpr std::size_t idle_client = course::client_count - 1;
constexpr int idle_key = 9;
constexpr int wake_ups_per_timeout = 6;
/// About what the course's clients give a leader.
constexpr duration leader_idle_time = 100ms;

} // namespace

provoker::provoker(const protocol& known, course::message_format format, std::uint64_t seed, script_log& log)
    : known_(known), log_(log), format_(format), rng_(seed, provoker_stream),
      letters_(replica_count, no_replica) {
  log = {};
  if (known.timers.need_messages)
    then([this] { keep_awake(); });
}

void provoker::then(std::function<void()> action) { steps_.push_back({std::move(action)}); }

void provoker::network(std::string note, policy decide) {
  then([this, note = std::move(note), decide = std::move(decide)] {
    const auto name = [this](std::size_t letter) { return to_string(letters_[letter]); };
    moves_.notes.push_back(fmt::format(fmt::runtime(note), fmt::arg("old_leader", to_string(old_leader)),
                                       fmt::arg("follower", to_string(follower)), fmt::arg("A", name(0)),
                                       fmt::arg("B", name(1)), fmt::arg("C", name(2)), fmt::arg("D", name(3)),
                                       fmt::arg("E", name(4))));
    log_.steps.emplace_back(now_, moves_.notes.back());
    timed_out.clear();
    policy_ = decide;
    apply_policy();
  });
}

void provoker::wait(double timeouts) { wait_until({}, timeouts); }

void provoker::wait_until(std::function<bool()> condition, double timeouts) {
  steps_.push_back({{},
                    std::move(condition),
                    std::chrono::duration_cast<duration>(known_.timers.election_timeout * timeouts)});
}

void provoker::require(std::string what, std::function<bool()> condition, double timeouts) {
  wait_until(std::move(condition), timeouts);
  steps_.back().requirement = std::move(what);
}

double provoker::longest_timeout() const {
  return in_seconds(known_.timers.longest_timeout) / in_seconds(known_.timers.election_timeout);
}

bool provoker::is_among(replica_id replica, std::string_view letters) const {
  return std::ranges::any_of(
      letters, [&](char letter) { return letters_.at(static_cast<std::size_t>(letter - 'A')) == replica; });
}

void provoker::keep_awake() { next_wake_up_ = now_; }

/// Wakes one replica at a time, or their timers would expire together.
void provoker::wake_up_replicas() {
  const auto idle_time = known_.timers.election_timeout / wake_ups_per_timeout;
  const auto interval = std::clamp(leader_idle_time, idle_time / 2, idle_time);
  next_wake_up_ = now_ + interval / replica_count;
  for (std::uint16_t id = 0; id < replica_count; ++id)
    if (auto& last = last_inputs_[{id}]; now_ - last >= (leader.value == id ? interval : idle_time)) {
      last = now_;
      return send({id}, idle_client,
                  has_idle_key_ ? history::operation_kind::get : history::operation_kind::put, idle_key);
    }
}

void provoker::write(int key) {
  constexpr int attempts = 4;
  for (int attempt = 0; attempt < attempts; ++attempt) {
    then([this, key, attempt] {
      if (attempt == 0) {
        awaited_.clear();
        is_answered_ = false;
      }
      if (!is_answered_) {
        request(leader, history::operation_kind::put, key);
        awaited_.insert(course::client_id(client_));
      }
    });
    wait_until([this] { return is_answered_; }, 2);
  }
  steps_.back().requirement = put_answer;
}

void provoker::put(const replica_id& to, int key) {
  then([this, &to, key] { request(to, history::operation_kind::put, key); });
}

void provoker::get(const replica_id& to, int key) {
  then([this, &to, key] { request(to, history::operation_kind::get, key); });
}

void provoker::pad_log(const replica_id& leading) {
  constexpr int requests = 4;
  then([this, &leading] {
    for (int sent = 0; sent < requests && has_idle_key_; ++sent)
      send(leading, idle_client, history::operation_kind::get, idle_key);
  });
}

void provoker::cast() {
  then([this] {
    old_leader = leader;
    follower = {
        static_cast<std::uint16_t>((leader.value + 1 + rng_.below(replica_count - 1)) % replica_count)};
    letters_ = {old_leader, follower};
    for (std::uint16_t id = 0; letters_.size() < replica_count; ++id)
      if (id != old_leader.value && id != follower.value)
        letters_.push_back({id});
    candidate = no_replica;
    campaigns.clear();
  });
}

/// The clients take turns, so that a late reply is not taken for that of the latest request.
void provoker::request(replica_id to, history::operation_kind kind, int key) {
  client_ = (client_ + 1) % idle_client;
  send(to, client_, kind, key);
}

void provoker::send(replica_id to, std::size_t client, history::operation_kind kind, int key) {
  const auto* prefix = format_ == course::message_format::maelstrom ? "" : "key";
  if (to != no_replica)
    moves_.requests.push_back({to,
                               {{}, client, kind, fmt::format("{}{}", prefix, key), {}},
                               to == leader || (to == old_leader && client != idle_client)});
}

duration provoker::max_length() const {
  duration total = 1s;
  for (const auto& item : steps_)
    total += item.timeout;
  return total;
}

void provoker::on_peer_message(course::deliver sent) {
  const auto now = now_ = sent.sent;
  auto meaning = known_.interpret({sent.serial,
                                   sent.from,
                                   sent.to,
                                   now,
                                   never,
                                   {},
                                   {},
                                   std::make_shared<const message_body>(read_body(sent.bytes, {}, sent.to))});
  if (meaning.part == role::append && meaning.term > leader_term) {
    leader_term = meaning.term;
    leader = meaning.from;
  } else if (meaning.part == role::vote_request && meaning.term) {
    campaigns[meaning.from] = *meaning.term;
    candidate = meaning.from;
  }
  if (meaning.is_campaign())
    timed_out.insert(meaning.from);
  if (meaning.term && meaning.part != role::pre_vote_request)
    terms[meaning.from] = std::max(terms[meaning.from], *meaning.term);
  held_.push_back({std::move(meaning), std::move(sent)});
  apply_policy();
  advance(now);
}

void provoker::on_client_reply(const json::envelope& reply, instant now) {
  if (reply.kind == json::message_kind::ok) {
    const auto client = course::client_index(reply.dst);
    is_answered_ |= awaited_.contains(course::client_id(client));
    has_idle_key_ |= client == idle_client;
  }
  advance(now);
}

void provoker::on_time(instant now) {
  has_started_ = true;
  advance(now);
  if (now >= next_wake_up_)
    wake_up_replicas();
}

void provoker::advance(instant now) {
  now_ = now;
  const auto is_step_over = [&] {
    return now >= deadline_ || (steps_[begun_ - 1].is_done && steps_[begun_ - 1].is_done());
  };
  while (has_started_ && !is_done() && is_step_over()) {
    if (const auto* last = begun_ > 0 ? &steps_[begun_ - 1] : nullptr;
        last && log_.missed.empty() && last->is_done && !last->is_done())
      log_.missed = last->requirement;
    // Without an answer, the rest of a script can still find something, unless there was no fault yet.
    if (!log_.missed.empty() && (old_leader == no_replica || log_.missed != put_answer))
      begun_ = steps_.size();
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
    if (const auto& sent = item.meaning; decided == fate::deliver) {
      last_inputs_[sent.to] = now_;
      if (sent.part == role::vote_request && sent.term)
        terms[sent.to] = std::max(terms[sent.to], *sent.term);
    }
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
