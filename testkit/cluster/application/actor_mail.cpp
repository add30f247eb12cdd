// How an actor_scheduler learns of actors and their messages, and what it reports and records of them.

#include "protocol/quote.hpp"
#include "testkit/cluster/application/actor_scheduler.hpp"

namespace troupe::testkit {

namespace {

/// If actors may be delayed, one wake-up in so many is late.
constexpr std::uint64_t delay_interval = 8;
/// A longer chain of turns is never delayed, so that a livelock still stops the time.
constexpr std::uint32_t max_delayed_depth = 32;

} // namespace

// ---- actors

void actor_scheduler::on_runnable(caf::scheduled_actor& actor) { collect_mail(cell_of(actor), actor); }

actor_scheduler::cell_ptr actor_scheduler::cell_of(caf::scheduled_actor& actor) {
  if (const auto known = cells_.find(actor.id()); known != cells_.end())
    return known->second;
  const auto found = std::make_shared<actor_cell>(&owner_of(actor.id()), actor.id(), actor.ctrl());
  if (actor.getf(caf::abstract_actor::is_terminated_flag)) // its mailbox is about to close
    return found;
  discoveries_ += actor.id() >= owners_.size() ? 1 : 0;
  cells_.emplace(actor.id(), found);
  found->pin = actor.ctrl();
  found->spawn = current_origin();
  actor.attach_functor([this, id = actor.id()](const caf::error& reason) { on_exit(id, reason); });
  caf_hooks::catch_exceptions(actor, [this, thrower = found.get()](const std::exception_ptr& thrown) {
    report_exception(*thrower, thrown);
  });
  queue(found);
  return found;
}

actor_scheduler::process& actor_scheduler::owner_of(caf::actor_id id) const {
  return id < owners_.size() ? *owners_[id] : *(turn_ ? turn_->self : processes_.front().outside)->owner;
}

void actor_scheduler::on_exit(caf::actor_id id, const caf::error& reason) {
  const auto self = std::move(cells_.extract(id).mapped());
  for (auto request = open_requests_.lower_bound({id, 0});
       request != open_requests_.end() && request->first.first == id; request = open_requests_.erase(request))
    --request->second.from->open_requests;
  if (recorder() && !self->owner->has_ended && reason && reason != caf::exit_reason::unreachable) {
    const auto from = current_origin();
    auto record = begin_record(*self, from, "exit");
    record.message = {"error", printable(caf_hooks::print_error(system_.get(), reason), 500)};
    finish_record(std::move(record), *self, from);
  }
  if (ended_.size() >= prune_ended_at_) {
    std::erase_if(ended_, [](const auto& address) { return address.get()->strong_refs == 0; });
    prune_ended_at_ = 2 * ended_.size() + 16;
  }
  ended_.push_back(self->address);
  self->spawn.reset();
  self->mail.splice(self->mail.begin(), self->skipped);
  for (const auto& [message, from] : std::exchange(self->mail, {}))
    if (message->sender && message->mid.is_request() && !self->owner->has_ended) // `crash` has refused those
      caf_hooks::refuse(message->sender, message->mid, caf::sec::request_receiver_down);
  self->pin = nullptr; // whoever ends an actor has a handle to it
}

// ---- messages

actor_scheduler::origin actor_scheduler::current_origin() const {
  if (!turn_)
    return {nullptr, trace::current, now()};
  return {turn_->self, trace::current, now(), turn_->depth, turn_->is_timer};
}

void actor_scheduler::collect_mail(const cell_ptr& receiver, caf::scheduled_actor& actor) {
  if (actor.getf(caf::abstract_actor::is_terminated_flag))
    return; // CAF refuses the requests that it finds in the mailbox
  if (!caf_hooks::take_mail(actor, [&](auto message) { post(receiver, std::move(message)); }))
    report("actors can be simulated", describe(*receiver) + " has been sent a stream of CAF 0.17");
}

void actor_scheduler::post(const cell_ptr& receiver, caf::mailbox_element_ptr message) {
  const bool is_from_crashed = turn_ && turn_->self->owner->has_ended;
  if ((is_from_crashed && !caf_hooks::is_notice_of_exit(*message)) || !track_request(*receiver, *message))
    return;
  if (turn_ && turn_->self->first_message && turn_->self != receiver)
    *std::exchange(turn_->self->first_message, nullptr) = print_message(system_.get(), *message).text;
  auto& mail = receiver->mail;
  const auto is_urgent = [](const auto& any) { return any->mid.is_urgent_message(); };
  const auto place =
      is_urgent(message) ? std::ranges::find_if_not(mail, is_urgent, &envelope::message) : mail.end();
  const auto depth = mail.insert(place, {std::move(message), current_origin()})->from.depth;
  receiver->pin = receiver->address.lock();
  if (receiver->is_queued || receiver->owner->has_ended || max_delay_ == duration::zero() ||
      depth > max_delayed_depth || random_below(delay_interval) != 0)
    return queue(receiver);
  // The process's own timer ends the delay, because the actor gets no turn before that.
  receiver->is_queued = true;
  ++receiver->owner->queued_actors;
  const duration delay(1 + random_below(static_cast<std::uint64_t>(max_delay_.count())));
  timers_.emplace(
      now() + delay,
      pending_timer{{[this, receiver] { ready_.push_back(receiver); }}, receiver->owner->outside, {}});
  request_step();
}

/// Returns false if it has answered the message itself.
bool actor_scheduler::track_request(const actor_cell& receiver, const caf::mailbox_element& message) {
  const auto number = message.mid.request_id().integer_value();
  if (message.mid.is_response()) {
    if (const auto answered = open_requests_.extract({receiver.id, number}))
      --answered.mapped().from->open_requests;
    return true;
  }
  const auto& sender = message.sender;
  if (!message.mid.is_request() || !sender)
    return true;
  if (receiver.owner->has_ended) {
    caf_hooks::refuse(sender, message.mid, caf::sec::request_receiver_down);
    return false;
  }
  if (sender->get()->getf(caf::abstract_actor::is_blocking_flag)) {
    has_reported_threads_ = true;
    report("actors can be simulated", "a blocking actor, such as a caf::scoped_actor, has sent a request. It "
                                      "would wait for ever, so spawn an event-based actor instead");
    caf_hooks::refuse(sender, message.mid, caf::sec::runtime_error);
    return false;
  }
  if (sender->get()->getf(caf::abstract_actor::is_terminated_flag))
    return true;
  const auto [request, is_new] = open_requests_.try_emplace(
      {sender->id(), number}, caf::weak_actor_ptr(sender.get()), message.mid, &owner_of(sender->id()));
  request->second.to = receiver.owner; // a request that is delegated moves on
  request->second.cause = trace::current;
  request->second.from->open_requests += is_new ? 1 : 0;
  return true;
}

// ---- reports

/// The id makes it unique. An actor that has ended without having been asked has lost its name.
const std::string& actor_scheduler::name_of(actor_cell& actor) {
  if (!actor.name.empty())
    return actor.name;
  auto* const running = actor.address.get()->strong_refs > 0 ? actor.address.get()->get() : nullptr;
  const bool is_known = running && !running->getf(caf::abstract_actor::is_terminated_flag);
  return actor.name = fmt::format(
             "{}#{}", is_known ? testkit::name_of(static_cast<caf::scheduled_actor&>(*running)) : "actor",
             actor.id);
}

std::string actor_scheduler::describe(actor_cell& actor) {
  return fmt::format("{} of {}", name_of(actor), actor.owner->name());
}

void actor_scheduler::report(std::string_view invariant, std::string_view details) {
  const auto violation = fmt::format("{}: {}", invariant, details);
  sim_.add_violation(printable(violation, violation.size()));
}

void actor_scheduler::report_exception(actor_cell& thrower, const std::exception_ptr& thrown) {
  std::string reason = "an unknown exception";
  try {
    std::rethrow_exception(thrown);
  } catch (const std::exception& error) {
    reason = error.what();
  } catch (...) { // NOLINT(bugprone-empty-catch): it keeps the default reason
  }
  const auto& spawner = thrower.spawner;
  report("actors do not throw",
         fmt::format("{}{}: {}", describe(thrower),
                     spawner ? ", which " + name_of(*spawner) + " has just spawned" : "", reason));
}

bool actor_scheduler::fail_current_actor(std::string_view name, std::string_view details) {
  if (!running_)
    return false;
  if (const auto& self = running_->turn_->self; !self->owner->has_ended)
    running_->report(name, fmt::format("{} (says {})", details, describe(*self)));
  return true;
}

void actor_scheduler::check_threads() {
  if (system_.has_other_threads() && !std::exchange(has_reported_threads_, true))
    report("actors can be simulated", "another thread has used the cluster's actor system, or an actor is "
                                      "blocking or detached");
}

// ---- the trace

trace::recorder* actor_scheduler::recorder() const {
  auto* const output = sim_.trace().recorder();
  return output && output->recording() != 0 ? output : nullptr;
}

/// The record has the id 0 if there is no trace.
actor_record actor_scheduler::begin_record(actor_cell& receiver, const origin& from, std::string_view kind) {
  if (!recorder())
    return {.kind = kind, .replica = {}, .to = {}};
  receiver.lamport = std::max(receiver.lamport, from.cause.lamport) + 1;
  return {recorder()->next_id(),
          from.cause.cause,
          receiver.lamport,
          from.at,
          now(),
          kind,
          receiver.owner->name(),
          {}};
}

/// An actor has its name only when it has started.
void actor_scheduler::finish_record(actor_record record, actor_cell& receiver, const origin& from) {
  if (record.id == 0 || !recorder())
    return;
  receiver.lamport = std::max(receiver.lamport, trace::current.lamport);
  record.to = name_of(receiver);
  record.from = from.sender ? name_of(*from.sender) : from.cause.actor;
  record.from_replica = from.sender ? from.sender->owner->name() : "";
  write_record(*recorder(), record);
}

} // namespace troupe::testkit
