#pragma once
// Watches an actor from outside: it counts the messages that wait for it, and records each message that it
// handles. CAF's mailboxes have no bound, and other threads cannot see their depth.
// `actors/network/json/intake.hpp` needs the count to limit what enters a replica.

#include "actors/runtime/caf.hpp"
#include "actors/runtime/observed_message.hpp"
#include "actors/runtime/surroundings.hpp"
#include "actors/runtime/tsan.hpp"
#include "actors/trace/context.hpp"
#include "actors/trace/recorder.hpp"

#include <atomic>
#include <cstddef>
#include <map>
#include <mutex>
#include <typeinfo>
#include <utility>

namespace troupe::actors {

/// An actor that knows how many messages wait for it.
class mailbox_owner {
 public:
  /// May be asked by any thread; messages that an ended actor never took still count.
  std::size_t depth() const { return depth_.load(std::memory_order_relaxed); }

 protected:
  ~mailbox_owner() = default;
  std::atomic<std::size_t> depth_{0};
};

/// Stands between an actor and CAF's base class for it.
template <class Base>
class watched : public Base, public mailbox_owner {
 public:
  watched(caf::actor_config& c, const host& h) : Base(c), recorder_(h.recorder), self_(h.self) {}

  using Base::enqueue;
  /// In the sender's thread.
  void enqueue(caf::mailbox_element_ptr message, caf::execution_unit* unit) override {
    depth_.fetch_add(1, std::memory_order_relaxed);
    if (is_recorded()) {
      const auto from = sender_of(*message);
      message.reset(new observed_message(std::move(message), recorder_->next_id(), from, true_time()));
    }
    // An actor of another system has to run there, whoever sends to it.
    Base::enqueue(std::move(message), unit && &unit->system() == &this->home_system() ? unit : nullptr);
  }
  /// In this actor's.
  caf::invoke_message_result consume(caf::mailbox_element& message) override {
    const auto behind = depth_.fetch_sub(1, std::memory_order_relaxed) - 1;
    // One that was on its way when a recording began is not known.
    if (is_recorded() && typeid(message) == typeid(observed_message))
      return consume_and_record(message, behind);
    return Base::consume(message);
  }

 protected:
  using part = trace::message_head::part;

  /// Packs the content of a message. The result prints the members `type` and `content`.
  virtual part pack_message(trace::packer& out, const caf::type_erased_tuple& content) = 0;
  /// The same for the actor's state, as far as it has changed since the last time.
  virtual part pack_changes(trace::packer&) {
    return [](trace::unpacker&, trace::json_writer&) {};
  }

  /// A recording begins: what was packed before is in none of its records.
  virtual void begin_recording() {}

  /// Notes that the current message has set a timer: it is the cause of what comes from that timer.
  void expect_timer(instant due) {
    if (!is_recorded())
      return;
    const std::lock_guard lock(timers_mutex_);
    timers_.emplace(due, trace::context{trace::current.cause, trace::current.lamport, "timer"});
  }

  /// When the actor began to handle the current message. Valid only in `pack_changes`.
  instant message_begin() const { return message_begin_; }
  instant true_time() { return {this->clock().now().time_since_epoch()}; }

 private:
  bool is_recorded() const { return recorder_ && recorder_->recording() != 0; }

  trace::context sender_of(const caf::mailbox_element& message) {
    if (trace::current.cause != 0) {
      ++trace::current.lamport;
      return trace::current;
    }
    if (message.sender && message.sender.get() == this->ctrl()) {
      const std::lock_guard lock(timers_mutex_);
      if (!timers_.empty() && timers_.begin()->first <= true_time()) // else it was set before the recording
        return timers_.extract(timers_.begin()).mapped();
    }
    return {0, 0, trace::current.room}; // whoever it is has no clock of its own
  }

  /// Those of an earlier recording are over.
  void forget_timers() {
    const std::lock_guard lock(timers_mutex_);
    timers_.clear();
  }

  caf::invoke_message_result consume_and_record(caf::mailbox_element& message, std::size_t behind) {
    note_arrival(message);
    if (const auto now = recorder_->recording(); std::exchange(recording_, now) != now) {
      forget_timers();
      begin_recording();
    }
    const auto& seen = static_cast<observed_message&>(message);
    message_begin_ = true_time();
    lamport_ = std::max(lamport_, seen.from.lamport) + 1;
    trace::message_head head{.id = seen.id,
                             .cause = seen.from.cause,
                             .lamport = lamport_,
                             .sent = seen.sent,
                             .begin = message_begin_,
                             .end = {},
                             .from = seen.from.room,
                             .to = this->name(),
                             .print_content = nullptr,
                             .print_changes = nullptr,
                             .depth = static_cast<std::uint32_t>(behind),
                             .replica = self_};
    record_.clear();
    record_.skip(sizeof(trace::record_head) + sizeof head);
    // Before it is handled: that may move things out of it.
    head.print_content = pack_message(record_, seen.content());
    auto result = caf::invoke_message_result{};
    {
      const trace::within handling({seen.id, lamport_, this->name()});
      trace::unfinished = {&record_, &head};
      try {
        result = Base::consume(message);
      } catch (...) { // which ends the replica
        recorder_->take_unfinished();
        trace::unfinished = {};
        throw;
      }
      trace::unfinished = {};
      lamport_ = trace::current.lamport;
    }
    head.print_changes = pack_changes(record_);
    head.end = true_time();
    trace::seal(record_, head);
    recorder_->take(record_.bytes());
    return result;
  }

  trace::recorder* recorder_;
  std::uint32_t recording_ = 0; ///< that has records of this actor
  replica_id self_;
  std::uint64_t lamport_ = 0;
  instant message_begin_;
  trace::packer record_;
  std::mutex timers_mutex_;
  std::multimap<instant, trace::context> timers_; ///< equal ones fire in the order they were set in
};

} // namespace troupe::actors
