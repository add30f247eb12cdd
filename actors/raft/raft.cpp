#include "actors/raft/raft.hpp"

#include "protocol/cluster/next_change.hpp"
#include "protocol/invariant.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>

namespace troupe::actors {

namespace {

std::string describe(const raft::standing& s) {
  switch (s.role) {
  case raft::role_kind::leader:
    return fmt::format("term {}: became leader", s.term.value);
  case raft::role_kind::candidate:
    return fmt::format("term {}: became candidate", s.term.value);
  case raft::role_kind::pre_candidate:
    return fmt::format("term {}: became pre-candidate", s.term.value);
  case raft::role_kind::follower:
    break;
  }
  if (s.leader == nobody)
    return fmt::format("term {}: became follower, leader unknown", s.term.value);
  return fmt::format("term {}: became follower of {}", s.term.value, to_string(s.leader));
}

} // namespace

raft_runner::raft_runner(caf::actor_config& c, rooms_ptr r, raft_setup setup, host h)
    : room(c, std::move(r), std::move(h)), after_step_(std::move(setup.after_step)),
      core_(setup.self, std::move(setup.initial), setup.options, now(), std::move(setup.found)),
      has_distant_router_(setup.has_distant_router) {}

raft_runner::behavior_type raft_runner::make_behavior() {
  return {
      [this](raft::received& m) { step(std::move(m)); },
      [this](propose& p) { collect(p); },
      [this](const write_done& d) { done(d); },
      [this](pass_time) { step(raft::pass_time{}); },
      [this](read_requests& r) { step(raft::reads{std::move(r.ids)}); },
      [this](locate_leader l) {
        leader_wanted_ = l.newer_than;
        tell_leader();
      },
      [this](state_saved& s) {
        step(raft::compact{s.last_index, std::move(s.data), s.keep_entries});
      },
      [this](hand_over h) {
        if (h.to == nobody)
          h.to = nodes::find_heir(core_, now());
        if (h.to != nobody)
          step(raft::transfer{h.to});
      },
      [this](reconfigure& r) { step(raft::reconfigure{std::move(r.configuration)}); },
      [this](const members_changed& m) {
        wanted_members_.clear();
        for (const auto& member : m.all)
          wanted_members_.push_back(member.id);
        change_members();
      },
      [this](flush) { step(raft::propose{std::exchange(collected_, {})}); },
      [this](const wake& w) { alarm(w); },
      [this](set_log_clock update) { log_origin_.emplace(update.origin_us); },
      [this](start) { begin(); },
  };
}

namespace {

const mailbox_owner* mailbox_of(const caf::actor& a) {
  return dynamic_cast<const mailbox_owner*>(caf::actor_cast<caf::abstract_actor*>(a));
}

} // namespace

void raft_runner::begin() {
  way_of_requests_ = {this};
  if (!has_distant_router_)
    way_of_requests_ = {mailbox_of(caf::actor_cast<caf::actor>(rooms_->network)),
                        mailbox_of(caf::actor_cast<caf::actor>(rooms_->router)), this};
  send(rooms_->links, standing_changed{core_.standing()});
  send(rooms_->router, standing_changed{core_.standing()});
  step(raft::deadline_passed{});
}

bool raft_runner::more_may_follow() const {
  return std::any_of(way_of_requests_.begin(), way_of_requests_.end(),
                     [](const mailbox_owner* m) { return !m || m->depth() > 0; });
}

/// Batches requests that arrive together into one append. A flush message travels the request path; when it
/// returns, all earlier requests have arrived. A single request is proposed without waiting.
void raft_runner::collect(propose& p) {
  if (collected_.empty() && !more_may_follow())
    return step(raft::propose{std::move(p.requests)});
  if (collected_.empty())
    has_distant_router_ ? send(rooms_->raft, flush{}) : send(rooms_->network, flush{});
  collected_.insert(collected_.end(), std::make_move_iterator(p.requests.begin()),
                    std::make_move_iterator(p.requests.end()));
}

wall_time raft_runner::log_time(instant at) const {
  using namespace std::chrono;
  return {log_origin_ ? floor<milliseconds>(*log_origin_ + floor<microseconds>(at.since_start)).count() : 0};
}

void raft_runner::step(raft::input in) {
  try {
    const auto at = now();
    auto e = core_.step(at, std::move(in), log_time(at));
    if (after_step_)
      after_step_(core_, e);
    carry_out(e);
  } catch (const broken_invariant& broken) {
    host_.stop(fmt::format("invariant violation: {}", broken.what()));
    quit();
  }
}

void raft_runner::carry_out(raft::effects& e) {
  if (e.standing) {          // first, because outgoing messages include the leader's id
    wanted_members_.clear(); // the next leader's router sets this again
    host_.log(log_level::info, describe(*e.standing));
    send(rooms_->links, standing_changed{*e.standing});
    send(rooms_->router, standing_changed{*e.standing});
  }
  // Must precede timeout_now: lease reads are unsafe once the transferee is elected.
  if (e.lease_over)
    send(rooms_->router, lease_over{});
  // The router must see a commit before the peers do. Otherwise a follower could acknowledge a write that a
  // later lease read on this node misses.
  if (e.install)
    send(rooms_->router, install_snapshot{std::move(e.install), std::move(e.install_read)});
  if (!e.committed.empty()) {
    tell_outcomes();
    send(rooms_->router, committed{std::move(e.committed), e.answer_committed});
  }
  post(std::move(e.send_now)); // before the write, so that followers persist in parallel
  if (!e.write.empty()) {
    const auto number = gate_.next_write();
    pending_writes_.emplace_back(number, now());
    send(rooms_->log_store, write{number, std::move(e.write)});
  }
  post(gate_.hold(std::move(e.send_once_stored)));
  const bool is_any_refused = std::any_of(e.outcomes.begin(), e.outcomes.end(),
                                          [](const auto& o) { return o.refusal != raft::refusal::none; });
  outcomes_.insert(outcomes_.end(), std::make_move_iterator(e.outcomes.begin()),
                   std::make_move_iterator(e.outcomes.end()));
  if (is_any_refused || !has_distant_router_)
    tell_outcomes();
  if (!e.ready_reads.empty())
    send(rooms_->router, reads_ready{std::move(e.ready_reads)});
  if (!e.refused_reads.empty())
    send(rooms_->router, reads_refused{std::move(e.refused_reads)});
  if (e.room_again)
    send(rooms_->router, room_again{});
  if (e.leader_of_others)
    send(rooms_->router, leader_heard{*e.leader_of_others, true});
  if (const auto& lost = e.lost_entries; lost && has_distant_router_) // only servers can rejoin
    send(rooms_->links, to_servers{{{lost->follower, nodes::loss_notice{lost->follower, lost->match}}}});
  if (e.refused_input && ++refused_inputs_ == 1)
    host_.log(log_level::warning,
              fmt::format("Raft input rejected: {} (further messages suppressed)", *e.refused_input));
  if (leader_wanted_)
    tell_leader();
  publish_timeout_extension();
  set_alarm(e.next_deadline);
}

void raft_runner::publish_timeout_extension() {
  const auto extension = core_.response_timeout() - core_.settings().election_timeout_max;
  if (extension == timeout_extension_)
    return;
  if (timeout_extension_ == duration::zero())
    host_.log(log_level::warning, "slow disk or network: extending timeouts");
  else if (extension == duration::zero())
    host_.log(log_level::info, "latency is back to normal: using the configured timeouts");
  timeout_extension_ = extension;
  send(rooms_->router, timeouts_extended{extension});
}

void raft_runner::tell_outcomes() {
  if (!outcomes_.empty())
    send(rooms_->router, outcomes{std::exchange(outcomes_, {})});
}

void raft_runner::tell_leader() {
  if (core_.role() != raft::role_kind::follower || core_.known_leader() == nobody ||
      core_.leader_heard_at() <= *leader_wanted_)
    return;
  leader_wanted_.reset();
  send(rooms_->router, leader_heard{core_.known_leader()});
}

void raft_runner::post(std::vector<raft::outgoing> messages) {
  if (!messages.empty())
    send(rooms_->links, outbound{std::move(messages)});
}

void raft_runner::done(const write_done& d) {
  post(gate_.release(d.number));
  const auto latency = pending_writes_.empty() ? duration::zero() : now() - pending_writes_.front().second;
  while (!pending_writes_.empty() && pending_writes_.front().first <= d.number)
    pending_writes_.pop_front();
  step(raft::stored{d.index, d.term, latency});
}

// ---- tracing

raft_view raft_runner::look() {
  raft_view v{core_.role(),
              core_.term(),
              core_.voted_for(),
              core_.known_leader(),
              core_.log().last_index(),
              core_.log().last_term(),
              core_.commit_index(),
              {duration(0)}};
  // A lease counts only after the leader has committed an entry of its term, as in the lease checker.
  const auto* l = core_.as_leader();
  if (!l || v.commit < l->term_start || core_.active_configuration().voters.size() < 2)
    return v;
  const auto t = message_begin();
  if (const auto until = core_.lease_until(); until > (host_.clock ? host_.clock->shown_at(t) : t))
    v.lease_until = host_.clock ? std::max(host_.clock->when_shown(until), t) : until;
  return v;
}

trace::message_head::part raft_runner::pack_changes(trace::packer& out) {
  const auto v = look();
  if (shown_ && *shown_ == v)
    return [](trace::unpacker&, trace::json_writer&) {};
  trace::pack_changes(out, shown_, v);
  shown_ = v;
  return [](trace::unpacker& in, trace::json_writer& json) {
    json.key("raft");
    trace::print_changes<raft_view>(in, json);
  };
}

// ---- deadlines

/// Timers cannot be cancelled, and deadlines usually move later. A timer that fires early rearms itself, so
/// only a deadline earlier than all armed timers needs a new one.
void raft_runner::set_alarm(instant deadline) {
  deadline_ = deadline;
  if (deadline == never || (!alarms_.empty() && alarms_.back() <= deadline))
    return;
  alarms_.push_back(deadline);
  send_later(deadline, wake{deadline});
}

void raft_runner::alarm(const wake& w) {
  // Timers can fire out of order if the process was paused while arming one, so erase by value. A stale
  // element would prevent timers for all later deadlines.
  std::erase(alarms_, w.alarm);
  if (now() >= deadline_)
    step(raft::deadline_passed{});
  else
    set_alarm(deadline_);
  change_members();
}

/// Proposes at most one membership change. The next tick continues.
void raft_runner::change_members() {
  if (wanted_members_.empty() || core_.role() != raft::role_kind::leader)
    return;
  if (auto change = nodes::next_change(wanted_members_, core_, now()))
    step(std::move(*change));
}

} // namespace troupe::actors
