#include "actors/router/server_router.hpp"

#include "protocol/cluster/numbered.hpp"
#include "protocol/invariant.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>

namespace troupe::actors {

namespace {

using namespace std::chrono_literals;

constexpr std::string_view unknown_outcome =
    "TIMEOUT No quorum is reachable. This command may or may not take effect.";
constexpr std::string_view no_outcome = "CLUSTERDOWN No quorum is reachable. This command has had no effect.";
constexpr std::string_view dropped_answer =
    "ERR This command was executed, but its reply was dropped: output buffer limit exceeded.";

/// Limits the size of a forward request, so that it does not delay heartbeats for long.
constexpr std::size_t bytes_at_once = 1 << 20;

} // namespace

server_router::server_router(caf::actor_config& c, rooms_ptr r, nodes::contact self, std::string session,
                             std::unique_ptr<nodes::cluster_state> state, server_router_options o, host h)
    : room(c, std::move(r), std::move(h)), self_(std::move(self)), session_(std::move(session)), options_(o),
      state_(std::move(state), o.saving), cluster_(static_cast<nodes::cluster_state&>(state_.machine())) {
  for (const auto& founder : cluster_.members())
    configuration_.voters.push_back(founder.id);
}

server_router::behavior_type server_router::make_behavior() {
  return {
      [this](const committed& c) {
        apply(c);
        end_turn();
      },
      [this](client_requests& r) {
        const auto since = now();
        for (auto& request : r.list)
          take(request, since);
        end_turn();
      },
      [this](client_request& r) {
        take(r, now());
        end_turn();
      },
      [this](const install_snapshot& s) {
        install(s);
        end_turn();
      },
      [this](const outcomes& o) {
        for (const auto& outcome : o.list)
          note(outcome);
        end_turn();
      },
      [this](const reads_ready& r) {
        for (const auto& ready : r.list)
          note_ready(ready);
        end_turn();
      },
      [this](const reads_refused& r) {
        for (const auto& refused : r.list)
          questions_.erase(refused.id); // the requester will retry
        reads_.ask_again();
        end_turn();
      },
      [this](const standing_changed& s) {
        change_standing(s.standing);
        end_turn();
      },
      [this](lease_over) { lease_until_.reset(); },
      [](leader_heard) {},
      [this](room_again) { end_turn(); },
      [this](save_more) { save_some(); },
      [this](look_at_time) {
        time_.timers.pop_back();
        if (now() >= time_.next_poll)
          poll_clocks();
        end_turn();
      },
      [this](flush) { send(rooms_->raft, flush{}); },
      [this](timeouts_extended update) { timeout_extension_ = update.extension; },
      [this](from_server& m) {
        hear(m);
        end_turn();
      },
      [this](look_at_waiting) {
        is_watching_ = false;
        look_at_waiting_ones();
        end_turn();
      },
      [this](const hand_in_again& h) {
        if (h.round == round_)
          hand_in_all_again();
        end_turn();
      },
  };
}

void server_router::end_turn() {
  look_at_session();
  let_in_early_ones();
  publish_log_clock();
  if (standing_.leader != nobody) {
    hand_in();
    ask_how_far();
  }
  serve_reads();
  if (!answers_.list.empty())
    send(rooms_->network, std::exchange(answers_, {}));
  long_answers_.clear();
  long_answer_bytes_ = 0;
  if (!to_servers_.messages.empty())
    send(rooms_->links, std::exchange(to_servers_, {}));
  if (!read_requests_.ids.empty() && (knows_log_ || !leads()))
    send(rooms_->raft, std::exchange(read_requests_, {}));
  if (!proposals_.requests.empty())
    send(rooms_->raft, std::exchange(proposals_, {}));
  tell_members();
  watch_time();
  watch_waiting();
}

void server_router::change_standing(const raft::standing& s) {
  const bool is_other = s.leader != standing_.leader || s.term != standing_.term;
  standing_ = s;
  lease_until_.reset();
  if (!is_other)
    return;
  knows_log_ = false;
  early_.clear();
  questions_.clear();
  turned_down_.clear();
  time_.is_entry_requested = false;
  if (s.leader == nobody)
    return;
  poll_clocks();
  hand_in_all_again(); // the previous leader may have lost them
  reads_.ask_again();
}

// ---- local clients

void server_router::take(client_request& r, instant now) {
  if (!cluster_.is_read(r.command))
    return outbox_.add(std::move(r), now);
  if (auto* earlier = outbox_.last_of(r.id.client))
    earlier->reads.push_back(std::move(r));
  else
    read(std::move(r), now);
}

void server_router::read(client_request r, instant since) {
  if (!read_by_lease(r))
    reads_.add(std::move(r), since);
}

/// Serves a read locally under the leader lease (Raft thesis 6.4.1).
bool server_router::read_by_lease(const client_request& r) {
  const auto time = log_time();
  if (!lease_until_ || cluster_.waits_for_time(r.command, time))
    return false;
  auto text = cluster_.read(r.command, time);
  if (now() >= *lease_until_) { // checked after the read, during which the lease may have expired
    lease_until_.reset();
    return false;
  }
  answer(r.id, std::move(text));
  return true;
}

/// Bounds the reply batch: a few kilobytes of commands can produce gigabytes of replies before the connection
/// can apply backpressure.
void server_router::answer(const request_id& id, std::string text) {
  constexpr std::size_t short_bytes = 16 << 10;
  if (text.size() > short_bytes) {
    auto& bytes = long_answers_[id.client];
    const auto fits = [&](std::size_t used, std::size_t limit) {
      return used == 0 || used + text.size() <= limit;
    };
    if (!fits(bytes, options_.answered_at_once_bytes) ||
        !fits(long_answer_bytes_, options_.max_reply_batch_bytes))
      return answers_.list.push_back(client_fail{id, std::string(dropped_answer)});
    bytes += text.size();
    long_answer_bytes_ += text.size();
  }
  answers_.list.push_back(client_ok{id, std::move(text)});
}

/// Forwards as many queued writes as the backpressure window allows. Opens this node's session first.
void server_router::hand_in() {
  if (is_open_)
    return send_to_leader(outbox_.next(options_.window));
  const auto* const me = cluster_.find(self_.id);
  if (me == nullptr || std::exchange(is_opening_, true))
    return;
  send_to_leader({{{session_, "open"},
                   command{".open", to_string(self_.id), self_.name, me->session,
                           std::to_string(cluster_.known_version())}}});
}

void server_router::hand_in_all_again() {
  ++round_;
  is_opening_ = false;
  if (is_open_)
    send_to_leader(outbox_.all_again());
}

void server_router::send_to_leader(std::vector<client_request> writes) {
  if (writes.empty())
    return;
  heard_at_ = now();
  if (leads())
    return let_in(self_.id, {round_, std::move(writes)});
  nodes::handed_in piece{round_, {}};
  std::size_t bytes = 0;
  for (auto& w : writes) {
    const auto more = w.command.text_bytes();
    if (!piece.writes.empty() && bytes + more > bytes_at_once) {
      tell(standing_.leader, std::exchange(piece, {round_, {}}));
      bytes = 0;
    }
    bytes += more;
    piece.writes.push_back(std::move(w));
  }
  tell(standing_.leader, std::move(piece));
}

/// Only the first rejection in a round triggers a retransmission. It is delayed, because the leader may be
/// applying backpressure.
void server_router::note_turned_down(std::uint64_t round) {
  constexpr auto pause = 10ms;
  if (round == round_ && std::exchange(turned_down_round_, round) != round)
    send_later(now() + pause, actors::hand_in_again{round});
}

void server_router::ask_how_far() {
  if (const auto id = reads_.ask())
    request_read_index(*id);
}

void server_router::request_read_index(std::uint64_t id) {
  asked_at_ = now();
  if (leads())
    ask_raft({self_.id, id});
  else
    tell(standing_.leader, nodes::read_question{id});
}

void server_router::serve_reads() {
  if (reads_.is_empty())
    return;
  reads_.serve(state_.applied(), [&](const client_request& r) {
    const auto time = log_time();
    if (cluster_.waits_for_time(r.command, time))
      return false;
    answer(r.id, cluster_.read(r.command, time));
    return true;
  });
}

void server_router::watch_waiting() {
  constexpr auto between_looks = 250ms;
  const bool waits = !outbox_.is_empty() || !reads_.is_empty() || is_opening_ || !reason_to_end_.empty();
  if (waits && !std::exchange(is_watching_, true))
    send_later(now() + between_looks, look_at_waiting{});
}

void server_router::look_at_waiting_ones() {
  if (!reason_to_end_.empty())
    return host_.stop(reason_to_end_);
  const auto t = now();
  if (standing_.leader != nobody) {
    const bool is_expected = outbox_.has_handed_in() || is_opening_;
    if (is_expected && t >= heard_at_ + options_.silence + timeout_extension_)
      hand_in_all_again();
    if (const auto id = reads_.pending_id(); id && t >= asked_at_ + options_.silence)
      request_read_index(*id);
  }
  if (t >= last_time_at_ + request_timeout())
    give_up(t - request_timeout());
}

void server_router::give_up(instant before) {
  for (auto& w : outbox_.give_up(before)) {
    const bool may_take_effect = w.number != 0;
    give_up(std::move(w), may_take_effect);
  }
  for (auto& r : reads_.give_up(before))
    answers_.list.push_back(client_fail{std::move(r.id), std::string(no_outcome)});
}

void server_router::give_up(nodes::outbox::write w, bool may_take_effect) {
  if (!w.is_given_up)
    answers_.list.push_back(
        client_fail{std::move(w.request.id), std::string(may_take_effect ? unknown_outcome : no_outcome)});
  for (auto& r : w.reads)
    read(std::move(r), w.since);
}

// ---- applying the log

void server_router::apply(const committed& c) {
  const auto begun = now();
  bool has_own = false;
  for (const auto& e : c.entries)
    has_own |= apply(*e);
  clock_.observe(c.entries.back()->time, begun);
  time_.is_entry_requested = false;
  last_time_at_ = now();
  apply_delays_.add(last_time_at_ - begun);
  for (const auto arrival : arrivals_)
    write_delays_.add(last_time_at_ - arrival);
  arrivals_.clear();
  if (has_own)
    heard_at_ = last_time_at_;
  if (!cluster_.is_beyond_us() && state_.begin_saving_when_due())
    save_some();
}

void server_router::change_configuration(const raft::configuration& c) {
  configuration_ = c;
  ++configuration_changes_;
}

/// Returns whether the entry originated on this node.
bool server_router::apply(const raft::entry& e) {
  if (const auto* const c = std::get_if<raft::configuration>(&e.payload))
    change_configuration(*c);
  const auto* const request = std::get_if<client_request>(&e.payload);
  const bool is_ours = request && request->id.client.starts_with(session_);
  // A read must not see a later write of the same client, so serve such reads just before applying the write.
  // They need no read index: the write was committed after they arrived.
  if (is_ours && cluster_.is_next(request->command, request->id))
    for (const auto& r : take_reads_before_first_write())
      answer(r.id,
             cluster_.read(r.command, cluster_.waits_for_time(r.command, e.time) ? wall_time{} : e.time));
  auto text = state_.apply(e, is_ours);
  // A removed node may still be needed to commit its own removal, which does not require newer commands.
  if (cluster_.is_beyond_us() && cluster_.find(self_.id) != nullptr)
    end_as_too_old();
  if (cluster_.is_to_be_compared()) {
    const bool was_saving = state_.is_saving();
    state_.begin_comparing();
    if (!was_saving)
      send_later(now(), save_more{});
  }
  if (is_ours)
    note_own(*request, std::move(text));
  const auto heir = cluster_.called_to_lead();
  if (heir != nobody && heir != self_.id && leads() && e.term == standing_.term)
    send(rooms_->raft, hand_over{heir});
  if (cluster_.replaced() != nobody && leads() && e.term == standing_.term)
    log_replacement(cluster_.replaced());
  return is_ours;
}

void server_router::end_as_too_old() {
  host_.stop(
      fmt::format("this binary supports version {}, but the cluster uses version {}: upgrade troupe-server",
                  cluster_.known_version(), cluster_.version()));
  quit();
}

/// Removes and returns the reads that the next write's client sent before that write.
std::vector<client_request> server_router::take_reads_before_first_write() {
  const auto& write = outbox_.first();
  // If the write timed out, so did the reads before it. Later reads must see a newer state.
  return write.is_given_up ? std::vector<client_request>() : reads_.take_of(write.request.id.client);
}

/// @param reply  empty if the write was skipped
void server_router::note_own(const client_request& r, std::string answer) {
  const auto number = nodes::number_of(r.command);
  if (!number) {
    is_opening_ = false;
    return;
  }
  if (answer.empty()) {
    if (outbox_.has_handed_in() && *number > outbox_.first().number) // an earlier write was lost
      note_turned_down(round_);
    return;
  }
  require(outbox_.has_handed_in() && outbox_.first().number == *number, "write {} was applied out of order",
          *number);
  auto first = outbox_.take_first();
  arrivals_.push_back(first.since);
  if (!first.is_given_up)
    this->answer(first.request.id, std::move(answer));
  for (auto& waiting : first.reads)
    read(std::move(waiting), first.since);
}

void server_router::install(const install_snapshot& s) {
  if (const auto fault = state_.install(s)) {
    host_.stop(fmt::format("cannot load snapshot at index {}: {}", s.snapshot->last_index.value, *fault));
    return quit();
  }
  if (cluster_.is_beyond_us())
    return end_as_too_old();
  if (!s.read && !cluster_.all_members_run_this_version()) // another version may have written the snapshot
    state_.discard_digest();
  change_configuration(s.snapshot->configuration);
  clock_.observe(cluster_.time(), now());
  last_time_at_ = now();
  const auto* const me = cluster_.find_by_session(session_name());
  // The snapshot contains these writes, but not their replies.
  while (me != nullptr && outbox_.has_handed_in() && outbox_.first().number <= me->last_write) {
    for (auto& earlier : take_reads_before_first_write())
      answers_.list.push_back(client_fail{std::move(earlier.id), std::string(unknown_outcome)});
    give_up(outbox_.take_first(), true);
  }
}

/// Tracks this node's membership and session in the replicated state.
void server_router::look_at_session() {
  const auto* const me = cluster_.find(self_.id);
  const bool is_open = me != nullptr && me->session == session_name();
  const bool was_open = std::exchange(is_open_, is_open);
  if (is_open && !was_open)
    outbox_.begin_session();
  if (was_open && !is_open && me != nullptr)
    reason_to_end_ = "another node is using this node's identity: was the data directory copied?";
  if (me == nullptr && cluster_.was_removed(self_.id)) // keep voting until a `removed_notice` arrives
    give_up(never);
}

/// A removed node stays connected until it has left the Raft configuration.
std::vector<nodes::contact> server_router::contacts() const {
  std::vector<nodes::contact> all;
  for (const auto& m : cluster_.members())
    all.push_back({m.id, m.name, m.address});
  for (const auto* ids : {&configuration_.voters, &configuration_.learners})
    for (const auto id : *ids)
      if (cluster_.find(id) == nullptr)
        all.push_back({id, {}, {}});
  return all;
}

void server_router::tell_members() {
  if (knows_log_ && std::exchange(wanted_members_, cluster_.changes()) != cluster_.changes()) {
    members_changed wanted;
    for (const auto& m : cluster_.members())
      wanted.all.push_back({m.id, m.name, m.address});
    send(rooms_->raft, std::move(wanted));
  }
  const auto changes = cluster_.changes() + configuration_changes_;
  if (std::exchange(told_contacts_, changes) != changes)
    send(rooms_->links, members_changed{contacts()});
}

/// Writes one chunk, then yields to other messages.
void server_router::save_some() {
  if (auto saved = state_.save_some())
    send(rooms_->raft, std::move(*saved));
  else if (state_.is_saving())
    send_later(now(), save_more{});
}

} // namespace troupe::actors
