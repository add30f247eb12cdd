// How an actor_scheduler gives turns. actor_mail.cpp has how it learns of actors and messages.

#include "testkit/cluster/application/actor_scheduler.hpp"

#include "protocol/splitmix64.hpp"

#include <caf/actor_registry.hpp>

namespace troupe::testkit {

namespace {

/// More turns at one instant are a livelock.
constexpr std::size_t max_turns_per_instant = 500'000;
/// Up to so many turns follow each other before the events and the actors of the nodes get theirs.
constexpr std::uint64_t max_turns_per_step = 4;

caf::scheduled_actor& actor_in(const caf::strong_actor_ptr& handle) {
  return static_cast<caf::scheduled_actor&>(*handle->get());
}

bool is_cancelled(const caf_hooks::timer& action) { return action.is_cancelled && action.is_cancelled(); }

} // namespace

actor_scheduler::turn::turn(actor_scheduler& scheduler, cell_ptr actor, const trace::context& cause,
                            std::uint32_t turns_before)
    : self(std::move(actor)), depth(turns_before + 1), scheduler_(scheduler), outer_(scheduler.turn_),
      outer_scheduler_(std::exchange(running_, &scheduler)), trace_scope_(cause),
      caller_scope_(scheduler.sim_.loop()), last_id_before_(scheduler.system().latest_actor_id()),
      discoveries_before_(scheduler.discoveries_), lazy_actors_before_(count_lazy_actors()) {
  scheduler.owners_.resize(last_id_before_ + 1, &scheduler.owner_of(last_id_before_ + 1));
  scheduler.turn_ = this;
}

/// An actor that has neither become runnable nor waits for its first message has had a thread.
actor_scheduler::turn::~turn() {
  const auto last_id = scheduler_.system_.get().latest_actor_id();
  scheduler_.owners_.resize(last_id + 1, self->owner);
  if (last_id - last_id_before_ > scheduler_.discoveries_ - discoveries_before_ &&
      (scheduler_.system_.has_other_threads() || count_lazy_actors() <= lazy_actors_before_) &&
      !std::exchange(scheduler_.has_reported_threads_, true))
    scheduler_.report("actors can be simulated",
                      describe(*self) + " has spawned a blocking or detached actor");
  scheduler_.turn_ = outer_;
  running_ = outer_scheduler_;
}

std::ptrdiff_t actor_scheduler::turn::count_lazy_actors() const {
  return static_cast<std::ptrdiff_t>(scheduler_.system_.get().registry().running()) -
         std::ssize(scheduler_.cells_);
}

// ---- processes

actor_scheduler::actor_scheduler(simulation& sim, duration longest_delay)
    : sim_(sim), max_delay_(longest_delay) {
  add_process([] { return to_string(first_client); }).outside->name = "test";
}

actor_scheduler::~actor_scheduler() {
  do { // a destructor may wake a lazy actor
    crash_all();
    for (const auto& address : std::exchange(ended_, {}))
      if (const auto survivor = address.lock())
        caf_hooks::dismantle(survivor);
  } while (!cells_.empty());
}

caf::actor_system& actor_scheduler::system() {
  system_.adopt_thread();
  return system_.get();
}

actor_scheduler::process& actor_scheduler::add_process(std::function<std::string()> name,
                                                       std::function<bool()> may_run) {
  auto& added = processes_.emplace_back(std::move(name), std::move(may_run));
  added.outside = std::make_shared<actor_cell>(&added);
  return added;
}

void actor_scheduler::run_as(process& owner, std::string_view name, const std::function<void()>& function) {
  owner.outside->name = name;
  const turn scope(*this, owner.outside, {}, 0);
  try {
    function();
  } catch (...) {
    report_exception(*owner.outside, std::current_exception());
  }
}

void actor_scheduler::label(caf::actor_id id, std::string name, std::string* first_message) {
  auto& actor = *cells_.at(id);
  actor.name = std::move(name);
  actor.first_message = first_message;
}

void actor_scheduler::resume() {
  ready_.append_range(std::exchange(held_, {}));
  request_step();
}

void actor_scheduler::crash(process& lost) {
  lost.has_ended = true;
  lost.outside->name = "crash";
  const turn scope(*this, lost.outside, {}, 0);
  std::vector<pending_timer> dropped; // their destructors may use this object
  for (auto timer = timers_.begin(); timer != timers_.end();)
    if (timer->second.setter->owner == &lost)
      dropped.push_back(std::move(timers_.extract(timer++).mapped()));
    else
      ++timer;
  std::vector<open_request> unanswered;
  for (const auto& [key, request] : open_requests_)
    if (request.to == &lost)
      unanswered.push_back(request);
  for (const auto& request : unanswered)
    if (const auto requester = request.requester.lock()) {
      const trace::context_scope cause(request.cause);
      caf_hooks::refuse(requester, request.id, caf::sec::request_receiver_down);
    }
  for (auto next = cells_.begin(); next != cells_.end();) {
    const auto actor = next->second;
    if (actor->owner == &lost)
      kill(actor);
    next = cells_.upper_bound(actor->id);
  }
  resume(); // to drop what the process has queued
}

void actor_scheduler::crash_all() {
  for (auto& owner : processes_)
    owner.has_ended = true;
  const turn scope(*this, processes_.front().outside, {}, 0);
  while (!cells_.empty())
    kill(cell_ptr(cells_.begin()->second));
  std::exchange(timers_, {});
  ready_.append_range(std::exchange(held_, {}));
  for (const auto& queued : std::vector(ready_))
    std::exchange(queued->due, {});
}

void actor_scheduler::kill(const cell_ptr& lost) {
  std::exchange(lost->due, {});
  if (const auto handle = lost->address.lock(); handle && cells_.contains(lost->id))
    system_.kill(actor_in(handle));
}

bool actor_scheduler::is_idle(const process& owner) const {
  return owner.open_requests == 0 && owner.queued_actors == 0 &&
         std::ranges::none_of(timers_, [&](const auto& timer) {
           return timer.second.setter->owner == &owner && !is_cancelled(timer.second.action);
         });
}

// ---- timers

void actor_scheduler::add_timer(instant deadline, caf_hooks::timer added) {
  const auto& setter = turn_ ? turn_->self : processes_.front().outside;
  if (setter->owner->has_ended)
    return;
  timers_.emplace(std::max(deadline, now()), pending_timer{std::move(added), setter, trace::current});
  if (!turn_) // otherwise at the end of the step, when a request has got its handler
    request_step();
}

void actor_scheduler::arm_timers() {
  while (!timers_.empty() && is_cancelled(timers_.begin()->second.action))
    timers_.extract(timers_.begin());
  if (timers_.empty() || timers_.begin()->first >= std::min(armed_at_, instant{max_virtual_time}))
    return;
  armed_at_ = timers_.begin()->first;
  sim_.schedule_at(armed_at_, [this, at = armed_at_] {
    if (armed_at_ != at)
      return;
    armed_at_ = never;
    request_step();
  });
}

void actor_scheduler::release_due_timers() {
  while (!timers_.empty() && timers_.begin()->first <= now()) {
    auto timer = std::move(timers_.extract(timers_.begin()).mapped());
    const auto setter = std::move(timer.setter);
    if (is_cancelled(timer.action))
      continue;
    setter->due.push_back(std::move(timer));
    queue(setter);
  }
}

// ---- turns

void actor_scheduler::queue(const cell_ptr& runnable) {
  if (std::exchange(runnable->is_queued, true))
    return;
  ++runnable->owner->queued_actors;
  ready_.push_back(runnable);
  request_step();
}

void actor_scheduler::request_step() {
  if (!std::exchange(is_step_due_, true))
    sim_.schedule_at(now(), [this] { step(); });
}

/// Each instant has random numbers of its own, so that removing an action changes few of the later choices.
void actor_scheduler::step() {
  system_.adopt_thread();
  if (std::exchange(last_step_at_, now()) != now()) {
    turns_this_instant_ = 0;
    random_state_ = splitmix64(sim_.options().seed) ^ static_cast<std::uint64_t>(now().since_start.count());
  }
  release_due_timers();
  for (auto turns = 1 + random_below(max_turns_per_step); turns > 0 && !ready_.empty(); --turns) {
    std::swap(ready_[random_below(ready_.size())], ready_.back());
    const auto next = std::move(ready_.back());
    ready_.pop_back();
    if (const auto& owner = *next->owner; !owner.has_ended && owner.may_run && !owner.may_run())
      held_.push_back(next);
    else
      run_turn(next);
  }
  arm_timers();
  is_step_due_ = false;
  if (!ready_.empty())
    request_step();
  if (random_below(2) == 0)
    sim_.loop().run_until_idle();
}

void actor_scheduler::run_turn(const cell_ptr& next) {
  if (next->owner->has_ended) {
    const turn scope(*this, next, {}, 0);
    kill(next);
  } else if (is_livelocked(*next)) {
    crash_all();
  } else if (!next->due.empty() && (!next->pin || random_below(2) == 0)) {
    fire_timer(next);
  } else if (next->spawn) {
    start_actor(next, actor_in(next->pin));
  } else if (!next->mail.empty()) {
    handle_message(next, actor_in(next->pin));
  }
  next->is_queued = false;
  --next->owner->queued_actors;
  if (next->pin || !next->due.empty())
    queue(next);
}

void actor_scheduler::fire_timer(const cell_ptr& setter) {
  turn scope(*this, setter, setter->due.front().cause, 0);
  scope.is_timer = true;
  auto timer = std::move(setter->due.front().action);
  setter->due.pop_front();
  if (!is_cancelled(timer))
    timer.fire();
}

void actor_scheduler::start_actor(const cell_ptr& self, caf::scheduled_actor& actor) {
  const auto from = *std::exchange(self->spawn, std::nullopt);
  auto record = begin_record(*self, from, "start");
  const turn scope(*this, self, {record.id, record.lamport}, from.depth);
  const auto kept = self->pin;
  self->spawner = from.sender;
  system_.start(actor);
  self->spawner = nullptr;
  collect_mail(self, actor);
  finish_record(std::move(record), *self, from);
  if (self->mail.empty())
    self->pin = nullptr;
}

void actor_scheduler::handle_message(const cell_ptr& self, caf::scheduled_actor& actor) {
  using enum caf::scheduled_actor::activation_result;
  std::list<envelope> taken;
  taken.splice(taken.end(), self->mail, self->mail.begin());
  const auto from = taken.front().from;
  auto& message = *taken.front().message;
  auto record = begin_record(*self, from,
                             from.is_timer               ? "timer"
                             : message.mid.is_response() ? "response"
                             : message.mid.is_request()  ? "request"
                                                         : "message");
  if (record.id != 0)
    record.message = print_message(system_.get(), message);
  // A node's handle tells itself of the node's answers, which says nothing new.
  const bool is_internal = record.id != 0 && !message.sender && (!from.sender || from.sender == self) &&
                           name_of(*self).starts_with("node_handle#");
  const turn scope(*this, self, is_internal ? from.cause : trace::context{record.id, record.lamport},
                   from.depth);
  const auto kept = self->pin;
  const auto result = system_.handle(actor, message);
  if (result == skipped)
    self->skipped.splice(self->skipped.end(), taken);
  else if (result == success)
    self->mail.splice(self->mail.begin(), self->skipped);
  collect_mail(self, actor);
  if (result == dropped)
    record.kind = "late";
  if (result != skipped && !is_internal)
    finish_record(std::move(record), *self, from);
  taken.clear();
  if (self->mail.empty())
    self->pin = nullptr;
}

bool actor_scheduler::is_livelocked(actor_cell& next) {
  sim_.loop().note_progress(); // a loop of requests is reported here, with the name of an actor
  if (++turns_this_instant_ < max_turns_per_instant)
    return false;
  const auto* const last = next.mail.empty() ? nullptr : &next.mail.front();
  const bool names_user = last && last->from.sender;
  if (!names_user && turns_this_instant_ < max_turns_per_instant + 100)
    return false;
  report(
      "no livelock",
      fmt::format("the actors have handled {} messages while no time has passed. {}", max_turns_per_instant,
                  names_user ? fmt::format("{} keeps sending {} to {}", describe(*last->from.sender),
                                           print_message(system_.get(), *last->message).text, describe(next))
                             : describe(next) + " keeps running"));
  return true;
}

std::uint64_t actor_scheduler::random_below(std::uint64_t bound) {
  return splitmix64_next(random_state_) % bound;
}

} // namespace troupe::testkit
