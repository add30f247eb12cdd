#pragma once
// What it takes to run ordinary CAF actors one message at a time, on a virtual clock. caf_hooks.cpp has all
// that differs between CAF 0.17 and 1.x.

#include "actors/runtime/caf.hpp"

#include <caf/scheduled_actor.hpp>

#include <functional>
#include <typeinfo>

namespace troupe::testkit::caf_hooks {

/// A delayed message, or a timeout.
struct timer {
  std::move_only_function<void()> fire;
  std::function<bool()> is_cancelled{}; ///< optional
};

/// Takes the place of CAF's scheduler and of its clock.
class actor_host {
 public:
  /// The actor has been spawned, or sent a message. `take_mail` lets the next message cause another call.
  virtual void on_runnable(caf::scheduled_actor& actor) = 0;
  virtual void add_timer(instant deadline, timer added) = 0;
  virtual instant now() const = 0;

 protected:
  ~actor_host() = default;
};

/// An actor system whose event-based actors run only when its host lets them.
class hosted_system {
 public:
  explicit hosted_system(actor_host& host);
  /// Precondition: those actors have ended. If a detached one still runs, the system is never freed.
  ~hosted_system();

  caf::actor_system& get() const;
  /// Only this thread reaches the host from now on.
  void adopt_thread();
  /// Whether another thread has sent a message or set a timer, or an actor has a thread of its own.
  bool has_other_threads() const;
  /// Runs the constructor's or the function's part of an actor that has been spawned.
  void start(caf::scheduled_actor& actor) const;
  caf::scheduled_actor::activation_result handle(caf::scheduled_actor& actor,
                                                 caf::mailbox_element& message) const;
  /// Ends an actor without running a handler. Its monitors and links see a lost connection.
  void kill(caf::scheduled_actor& actor) const;

 private:
  struct parts;
  std::unique_ptr<parts> parts_;
};

/// Empties a mailbox. Returns false if it has held a part of a stream of CAF 0.17, which is dropped.
bool take_mail(caf::scheduled_actor& actor, const std::function<void(caf::mailbox_element_ptr)>& take);
/// Answers a request with an error.
void refuse(const caf::strong_actor_ptr& requester, caf::message_id request, caf::sec reason);
/// Whether a message tells of an actor's end: an exit, a monitor's notice, or the failure of a request.
bool is_notice_of_exit(const caf::mailbox_element& message);
/// Calls the function for an exception that the actor has no handler of its own for. The actor then ends.
void catch_exceptions(caf::scheduled_actor& actor, std::function<void(std::exception_ptr)> report);
/// Destroys an actor that has ended, although it still has handles. They stay valid, and reach nobody. That
/// frees a cycle of handles, and lets a handle outlive its system.
void dismantle(const caf::strong_actor_ptr& ended);

/// One value of a message.
struct message_part {
  std::string type; ///< empty for one of CAF's own
  std::string text;
};
message_part print_part(const caf::mailbox_element& message, std::size_t position);
std::string print_error(caf::actor_system& system, const caf::error& problem);

} // namespace troupe::testkit::caf_hooks
