#include "actors/router/router.hpp"

#include "store/types/name.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>

namespace troupe::actors {

namespace {

std::size_t bytes_of(const client_request& r) {
  return r.id.client.size() + r.id.mid.size() + r.command.text_bytes();
}

} // namespace

router::router(caf::actor_config& c, rooms_ptr r, replica_id self, std::unique_ptr<state_machine> state,
               router_options o, host h)
    : room(c, std::move(r), std::move(h)), self_(self), options_(o),
      machine_(new exactly_once(std::move(state))),
      state_(std::unique_ptr<state_machine>(machine_), {o.snapshot_after_bytes, o.save_at_once_bytes}) {}

router::behavior_type router::make_behavior() {
  return {
      [this](const committed& c) {
        apply(c);
        ask_raft();
      },
      [this](client_requests& r) {
        for (auto& request : r.list)
          take(request);
        ask_raft();
      },
      [this](client_request& r) {
        take(r);
        ask_raft();
      },
      [this](const install_snapshot& s) {
        install(s);
        ask_raft();
      },
      [this](const outcomes& o) {
        for (const auto& outcome : o.list)
          note(outcome);
        ask_raft();
      },
      [this](const standing_changed& s) {
        standing_ = s.standing;
        lease_until_.reset();
        serve_parked(standing_.leader);
        ask_raft();
      },
      [this](const reads_ready& r) {
        for (const auto& ready : r.list)
          read(ready);
        ask_raft();
      },
      [this](lease_over) { lease_until_.reset(); },
      [this](const reads_refused& r) {
        for (const auto& refused : r.list)
          refuse(refused);
        ask_raft();
      },
      [this](leader_heard h) {
        locating_ = locating_ && h.by_others;
        if (h.by_others || h.leader == standing_.leader)
          serve_parked(h.leader);
        else if (!parked_.empty() && standing_.leader != nobody)
          locate();
        ask_raft();
      },
      [this](room_again) {
        serve_parked(standing_.leader);
        ask_raft();
      },
      [](timeouts_extended) {}, // requests do not time out here
      [this](save_more) { save_some(); },
      [](look_at_time) {}, // the course protocol has no expiry
      [this](flush) { send(rooms_->raft, flush{}); },
  };
}

std::size_t router::hash_of_id::operator()(const request_id& id) const {
  return kv::hash_of(id.client) * 31 + kv::hash_of(id.mid);
}

std::optional<router::write_in_log>* router::find_write(const request_id& id) {
  const auto found = known_.find(id);
  return found != known_.end() && found->second ? &found->second : nullptr;
}

std::size_t router::waiting() const {
  return reads_.size() +
         static_cast<std::size_t>(
             std::count_if(known_.begin(), known_.end(), [](const auto& k) { return k.second.has_value(); }));
}

// ---- routing

void router::take(client_request& r) {
  if (answer_at_once(r))
    return;
  if (known_.try_emplace(r.id).second) // a duplicate of a pending request shares its reply
    find_place(std::move(r));
}

/// Serves a lease read, or a write that is already applied because the client retried it here or on another
/// leader. Returns whether it replied.
bool router::answer_at_once(client_request& r) {
  if (machine_->is_read(r.command))
    return standing_.leader == self_ && read_by_lease(r);
  const auto answer = machine_->remembered(r.id);
  if (answer)
    reply(client_ok{r.id, std::string(*answer)});
  return answer.has_value();
}

/// Routes a request again after it was rejected or its entry was superseded.
void router::serve(client_request r) {
  if (!answer_at_once(r))
    find_place(std::move(r));
}

/// The leader submits the request. Other replicas park it until they know that the leader is alive.
void router::find_place(client_request r) {
  if (standing_.leader == self_)
    submit(std::move(r));
  else if (park(std::move(r)) && standing_.leader != nobody)
    locate();
}

/// Asks Raft to report the next leader contact. Each contact allows one batch of redirects; otherwise clients
/// could be redirected to a dead leader repeatedly.
void router::locate() {
  if (std::exchange(locating_, true))
    return;
  send(rooms_->raft, locate_leader{std::max(redirected_at_, now() - options_.leader_silence)});
}

void router::submit(client_request r) {
  if (machine_->is_read(r.command)) {
    const auto number = next_read_++;
    reads_.emplace_hint(reads_.end(), number, std::move(r));
    return read_requests_.ids.push_back(number);
  }
  known_[r.id] = write_in_log{{}, {}, state_.applied(), r.command};
  proposals_.requests.push_back(std::move(r));
}

void router::ask_raft() {
  if (!read_requests_.ids.empty())
    send(rooms_->raft, std::exchange(read_requests_, {}));
  if (!proposals_.requests.empty())
    send(rooms_->raft, std::exchange(proposals_, {}));
}

// Queues a request until a leader is known or backpressure is released. Fails it if the queue is full.
bool router::park(client_request r) {
  const auto bytes = bytes_of(r);
  if (parked_.size() >= options_.max_parked || parked_bytes_ + bytes > options_.max_parked_bytes) {
    reply(client_fail{std::move(r.id), fmt::format("too many pending requests ({})", parked_.size())});
    return false;
  }
  parked_bytes_ += bytes;
  parked_.push_back(std::move(r));
  return true;
}

void router::serve_parked(replica_id leader) {
  if (leader == nobody || parked_.empty())
    return;
  const bool here = leader == self_;
  parked_bytes_ = 0;
  for (auto& r : std::exchange(parked_, {})) {
    if (!known_.contains(r.id) || answer_at_once(r)) // already committed via an earlier leader
      continue;
    if (here)
      submit(std::move(r));
    else
      reply(client_redirect{std::move(r.id), leader});
  }
  if (!here)
    redirected_at_ = now();
}

// ---- writes

void router::note(const raft::proposal_outcome& o) {
  auto* write = find_write(o.id);
  if (!write)
    return;
  if (o.refusal == raft::refusal::none) {
    (*write)->index = o.index;
    (*write)->term = o.term;
    by_index_.emplace_hint(by_index_.end(), o.index, o.id);
    return;
  }
  client_request request{o.id, std::move((*write)->command)};
  write->reset();
  switch (o.refusal) {
  case raft::refusal::none:
  case raft::refusal::not_leader:
    return serve(std::move(request));
  case raft::refusal::handing_over:
  case raft::refusal::busy:
    park(std::move(request));
    return;
  case raft::refusal::too_large:
    return reply(client_fail{std::move(request.id), "request too large to replicate"});
  }
}

void router::apply(const committed& c) {
  for (const auto& e : c.entries) {
    const auto* request = std::get_if<client_request>(&e->payload);
    // The leader also replies for entries of earlier leaders, whose clients are still waiting. A duplicate
    // entry gets no reply unless the client retried on this replica.
    const bool wants_answer =
        request && c.answer && (!machine_->remembered(request->id) || find_write(request->id));
    auto answer = state_.apply(*e);
    if (wants_answer)
      reply(client_ok{request->id, std::move(answer)});
    settle(*e);
  }
  give_up_overtaken();
  if (state_.begin_saving_when_due())
    save_some();
}

/// Completes the pending write for this entry; the leader that committed it replies.
/// `retry_superseded_writes` handles writes whose index now holds a different entry.
void router::settle(const raft::entry& e) {
  for (auto i = by_index_.lower_bound(e.index); i != by_index_.end() && i->first == e.index;) {
    const auto* write = find_write(i->second);
    const bool is_there = write && (*write)->index == e.index;
    if (is_there && (*write)->term != e.term) {
      ++i;
      continue;
    }
    if (is_there)
      known_.erase(i->second);
    i = by_index_.erase(i);
  }
}

/// Once an entry of a later term is committed, pending writes from earlier terms can no longer commit. A
/// leader first waits for a commit in its own term, because its log may hold a duplicate of such a write.
void router::give_up_overtaken() {
  if (state_.applied_term() == given_up_below_ ||
      (standing_.leader == self_ && state_.applied_term() < standing_.term))
    return;
  given_up_below_ = state_.applied_term();
  std::vector<request_id> overtaken;
  for (auto i = by_index_.begin(); i != by_index_.end();) {
    const auto* write = find_write(i->second);
    const bool is_there = write && (*write)->index == i->first;
    if (is_there && (*write)->term >= state_.applied_term()) {
      ++i;
      continue;
    }
    if (is_there)
      overtaken.push_back(i->second);
    i = by_index_.erase(i);
  }
  for (const auto& id : overtaken)
    decide_on(id);
}

/// Handles a write that cannot commit at its original index. The client may also have sent it to another
/// leader, so it is dropped if it may have been applied and evicted from the reply cache.
void router::decide_on(const request_id& id) {
  auto& write = *find_write(id);
  const bool much_has_come = state_.applied() >= write->applied + exactly_once::max_remembered_per_client;
  client_request request{id, std::move(write->command)};
  write.reset();
  if (much_has_come && !machine_->remembered(id) && machine_->may_have_forgotten(id))
    known_.erase(id);
  else
    serve(std::move(request));
}

void router::install(const install_snapshot& s) {
  if (const auto fault = state_.install(s)) {
    host_.stop(fmt::format("cannot load snapshot at index {}: {}", s.snapshot->last_index.value, *fault));
    return quit();
  }
  // A pending write at an index that the snapshot covers is either in the snapshot or can never commit.
  std::vector<request_id> behind;
  const auto end = by_index_.upper_bound(state_.applied());
  for (auto i = by_index_.begin(); i != end; ++i)
    if (const auto* write = find_write(i->second); write && (*write)->index == i->first)
      behind.push_back(i->second);
  by_index_.erase(by_index_.begin(), end);
  for (const auto& id : behind) {
    if (machine_->remembered(id)) // the leader that committed it has replied
      known_.erase(id);
    else
      decide_on(id);
  }
  give_up_overtaken();
}

/// Snapshots are written in chunks so that clients are not blocked. A timer starts each chunk, because the
/// event loop polls its socket only between timers.
void router::save_some() {
  if (auto saved = state_.save_some())
    send(rooms_->raft, std::move(*saved));
  else if (state_.is_saving())
    send_later(now(), save_more{});
}

// ---- reads

void router::read(const raft::read_ready& r) {
  const auto found = reads_.find(r.id);
  if (found == reads_.end())
    return;
  const auto& request = found->second;
  if (!known_.contains(request.id)) { // a retry was already served under the lease
    reads_.erase(found);
    return;
  }
  client_ok answer{request.id, machine_->read(request.command, {})};
  // Check the clock after the read: if the lease expired in between, another leader may have written.
  if (r.until != never) {
    if (now() >= r.until)
      return read_requests_.ids.push_back(r.id);
    lease_until_ = r.until;
  }
  reads_.erase(found);
  reply(std::move(answer));
}

/// Serves a read locally under the leader lease (Raft thesis 6.4.1).
bool router::read_by_lease(client_request& r) {
  if (!lease_until_)
    return false;
  auto answer = machine_->read(r.command, {});
  if (now() >= *lease_until_) // checked after the read, as above
    return false;
  reply(client_ok{std::move(r.id), std::move(answer)});
  return true;
}

void router::refuse(const raft::refused_read& r) {
  const auto found = reads_.find(r.id);
  if (found == reads_.end())
    return;
  auto request = std::move(found->second);
  reads_.erase(found);
  if (r.refusal == raft::refusal::not_leader)
    serve(std::move(request));
  else
    park(std::move(request));
}

// ---- replies

void router::reply(client_reply r) {
  std::visit([this](const auto& answer) { known_.erase(answer.id); }, r);
  send(rooms_->network, client_answer{std::move(r)});
}

} // namespace troupe::actors
