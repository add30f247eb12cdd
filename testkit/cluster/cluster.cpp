#include "testkit/cluster/cluster.hpp"

#include "testkit/check/history/from_command.hpp"
#include "testkit/check/replay/replay.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe {

namespace {

// RNG stream ids, distinct from those in virtual_cluster.cpp.
constexpr std::uint64_t for_clients = 103;
constexpr std::uint64_t for_network = 104;

/// A client's backoff after a `fail` reply.
constexpr duration after_fail = std::chrono::milliseconds(100);

} // namespace

cluster::cluster(cluster_setup s)
    : virtual_cluster({.replicas = s.replicas,
                       .stored = std::move(s.stored),
                       .committed = std::move(s.committed),
                       .members = std::move(s.members),
                       .seed = s.seed,
                       .raft = s.raft,
                       .router = s.router,
                       .transport = s.transport,
                       .clock_rates = std::move(s.clock_rates),
                       .clock_offsets = std::move(s.clock_offsets),
                       .storage_takes = s.storage_takes,
                       .durable = s.durable,
                       .recorder = s.recorder,
                       .make_state = s.make_state}),
      choices_(s.seed, for_clients), make_state_(std::move(s.make_state)), machine_(make_state_()),
      network_({s.seed, for_network},
               [this](replica_id from, replica_id to, std::string bytes, instant when) {
                 if (is_client(to))
                   return at(when, [this, from, text = std::move(bytes)] { take_answer(from, text); });
                 deliver(to, std::move(bytes), when);
               }) {
  network_.set_quality(s.network);
  network_.set_client_quality(s.client_network);
  network_.on_fate([this](replica_id from, replica_id to, std::string_view bytes, fate f) {
    note_fate(from, to, bytes, f);
  });
  on_send([this](replica_id from, std::string_view bytes) { route(from, bytes); });
  start_all();
}

void cluster::route(replica_id from, std::string_view bytes) {
  std::string error;
  const auto message = wire::parse_envelope(bytes, error);
  if (!message)
    return violate(fmt::format("{} sent a malformed message: {}", to_string(from), error));
  if (message->kind == wire::message_kind::hello)
    return;
  if (message->dst != nobody)
    return post(from, message->dst, bytes);
  for (auto id : ids())
    if (id != from)
      post(from, id, bytes);
}

/// Scopes the trace context, so that the send is recorded as the cause of this delivery only.
void cluster::post(replica_id from, replica_id to, std::string_view bytes) {
  const trace::within sending(trace::current);
  network_.send(from, to, bytes, now());
}

void cluster::note_fate(replica_id from, replica_id to, std::string_view bytes, fate f) {
  const auto of_client = [&](std::string_view name) {
    return is_client(from) || is_client(to) ? trace::glance(bytes, name) : std::string_view();
  };
  if (recorder())
    recorder()->note({to_string(from), to_string(to), to_string(f), trace::glance(bytes, "type"),
                      of_client("MID"), bytes.size(), of_client("key")},
                     now());
  if (on_fate_)
    on_fate_(from, to, bytes, f);
}

// ---- time

bool cluster::is_settled() const {
  const auto l = leader();
  if (!l || core(*l).commit_index() < core(*l).as_leader()->term_start)
    return false;
  const auto& voters = core(*l).active_configuration().voters;
  const auto followers = std::count_if(voters.begin(), voters.end(), [&](replica_id id) {
    return running(id) && core(id).known_leader() == *l;
  });
  return static_cast<std::size_t>(followers) > voters.size() / 2;
}

replica_id cluster::elect(duration limit) {
  return run_until([this] { return is_settled(); }, now() + limit) ? *leader() : nobody;
}

// ---- faults

void cluster::isolate(const std::vector<replica_id>& inside) {
  std::vector<replica_id> outside;
  for (auto id : ids())
    if (std::find(inside.begin(), inside.end(), id) == inside.end())
      outside.push_back(id);
  network_.cut(inside, outside);
}

replica_id cluster::crash_leader() {
  const auto l = leader();
  if (l)
    crash(*l);
  return l.value_or(nobody);
}

// ---- clients

bool cluster::is_read(const command& c) const { return machine_->is_read(c); }

/// Strictly increasing, so that a request is ordered after the preceding reply even if no time has passed.
instant cluster::stamp() { return last_stamp_ = std::max(now(), last_stamp_ + duration(1)); }

replica_id cluster::somebody() { return choices_.pick(ids()); }

std::string cluster::mid_of(request_number n) { return fmt::format("M{}", n); }

request_number cluster::remember(command c, replica_id client, manners m) {
  const auto n = requests_.size();
  requests_.push_back({.client = client,
                       .mid = mid_of(n),
                       .command = std::move(c),
                       .manners = m,
                       .asked = stamp(),
                       .answered = {}});
  by_mid_.emplace(requests_[n].mid, n);
  return n;
}

request_number cluster::ask(command c, replica_id client, replica_id to, manners m) {
  const auto n = remember(std::move(c), client, m);
  if (to == nobody)
    to = believed_.contains(client) ? believed_[client] : somebody();
  attempt(n, to);
  return n;
}

const request* cluster::find_request(const std::string& mid) const {
  const auto found = by_mid_.find(mid);
  return found == by_mid_.end() ? nullptr : &requests_[found->second];
}

void cluster::attempt(request_number n, replica_id to) {
  const auto& r = requests_[n];
  if (!r.answered && r.attempts < r.manners.most_attempts)
    ask_again(n, to);
}

void cluster::ask_again(request_number n, replica_id to) {
  auto& r = requests_[n];
  ++r.attempts;
  r.at = to;
  const auto believed = believed_.find(r.client);
  const auto leader = believed == believed_.end() ? nobody : believed->second;
  post(r.client, to, wire::write_request({r.client, to, leader, r.mid}, r.command));
  if (r.manners.repeat_after > duration::zero())
    repeat_later(n, r.manners.repeat_after);
}

/// Retries on a random replica, unless the request has been resent or has completed by then.
void cluster::repeat_later(request_number n, duration wait) {
  at(now() + wait, [this, n, attempts = requests_[n].attempts] {
    if (requests_[n].attempts == attempts && !requests_[n].answered)
      attempt(n, somebody());
  });
}

void cluster::take_answer(replica_id from, const std::string& bytes) {
  std::string error;
  const auto answer = wire::parse_envelope(bytes, error);
  const auto found = answer->mid ? by_mid_.find(*answer->mid) : by_mid_.end();
  if (found == by_mid_.end() || requests_[found->second].client != answer->dst)
    return violate(fmt::format("{} replied to an unknown request: {}", to_string(from), bytes));
  const auto n = found->second;
  auto& r = requests_[n];
  if (answer->leader != nobody)
    believed_[r.client] = answer->leader;
  switch (answer->kind) {
  case wire::message_kind::ok:
    ++r.oks;
    if (!r.answered) {
      r.answered = stamp();
      r.answer = *answer;
    } else if (!is_read(r.command) && !answer->answer.empty() && !r.answer->answer.empty() &&
               answer->answer != r.answer->answer)
      violate(fmt::format("applied exactly once: {} of {} got two different replies: {}", r.mid,
                          to_string(r.client), bytes));
    return;
  case wire::message_kind::redirect:
    ++r.redirects;
    return attempt(n, answer->leader);
  case wire::message_kind::fail:
    ++r.fails;
    return repeat_later(n, after_fail);
  case wire::message_kind::hello:
  case wire::message_kind::other:
    return violate(fmt::format("{} sent an unexpected message to a client: {}", to_string(from), bytes));
  }
}

std::optional<std::string> cluster::ask_and_wait(command c, duration limit) {
  const auto n = ask(std::move(c));
  if (!run_until([&] { return requests_[n].answered.has_value(); }, now() + limit))
    return std::nullopt;
  return requests_[n].answer->answer;
}

std::optional<std::string> cluster::get(const std::string& key) {
  const auto answer = ask_and_wait({"GET", key});
  return answer ? std::optional(std::string(history::text_in(*answer).value_or(""))) : std::nullopt;
}

bool cluster::put(const std::string& key, const std::string& value) {
  return ask_and_wait({"SET", key, value}).has_value();
}

// ---- verification

history::operations cluster::history() const {
  history::operations all;
  history::foreign_keys foreign;
  for (const auto& r : requests_)
    foreign.note(r.command);
  for (const auto& r : requests_) {
    auto o = history::from_command(r.command);
    if (!o || foreign.has(o->key))
      continue;
    o->client = to_string(r.client);
    o->id = r.mid;
    o->call = r.asked.since_start.count();
    if (r.answered) {
      o->ending = history::ending::ok;
      o->done = r.answered->since_start.count();
      history::note_answer(*o, r.answer->answer);
    }
    all.push_back(std::move(*o));
  }
  return all;
}

std::vector<std::string> cluster::verify() {
  compare();
  auto all = violations();
  const auto& log = committed();
  if (std::find(log.begin(), log.end(), nullptr) != log.end())
    return all; // part of the log is known only as a snapshot and cannot be replayed
  std::vector<replay::observation> seen;
  seen.reserve(requests_.size());
  for (const auto& r : requests_) {
    auto& o = seen.emplace_back();
    o.id = {to_string(r.client), r.mid};
    o.command = r.command;
    o.called = r.asked.since_start.count();
    if (r.answered) {
      o.answered = r.answered->since_start.count();
      o.answer = r.answer->answer;
    }
  }
  for (auto& problem : replay::judge(seen, log, *make_state_()))
    all.push_back(std::move(problem));
  return all;
}

} // namespace troupe
