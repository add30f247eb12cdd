#pragma once
// Actor instrumentation: tracks mailbox depth and traces each handled message. CAF's mailboxes are unbounded
// and do not expose their depth to other threads, but the replica needs it to apply backpressure to its
// socket.

#include "actors/runtime/caf.hpp"
#include "actors/runtime/host.hpp"
#include "actors/runtime/mailbox_gauge.hpp"
#include "actors/runtime/traced_message.hpp"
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

/// A mixin over CAF's actor base class.
template <class Base>
class instrumented : public Base {
 public:
  instrumented(caf::actor_config& config, std::shared_ptr<mailbox_gauge> gauge, const host& node_host)
      : Base(config), gauge_(std::move(gauge)), recorder_(node_host.recorder), self_(node_host.self),
        record_(node_host.pack_entry) {}

  using Base::enqueue;
  /// Runs on the sender's thread.
  void enqueue(caf::mailbox_element_ptr message, caf::execution_unit* unit) override {
    gauge_->depth.fetch_add(1, std::memory_order_relaxed);
    if (is_recording()) {
      const auto from = sender_context(*message);
      message.reset(new traced_message(std::move(message), recorder_->next_id(), from, scheduler_time()));
    }
    // An actor must run on its own system's scheduler, even if the sender belongs to another system.
    Base::enqueue(std::move(message), unit && &unit->system() == &this->home_system() ? unit : nullptr);
  }
  /// Runs on this actor's thread.
  caf::invoke_message_result consume(caf::mailbox_element& message) override {
    const auto queued = gauge_->depth.fetch_sub(1, std::memory_order_relaxed) - 1;
    annotate_receive(message);
    // Messages enqueued before the recording began are not traced.
    if (is_recording() && typeid(message) == typeid(traced_message))
      return consume_and_record(message, queued);
    return Base::consume(message);
  }

 protected:
  using printer = trace::message_header::print_fn;

  /// Serializes a message into a trace record. Returns the function that later prints it as the JSON members
  /// `type` and `content`.
  virtual printer pack_message(trace::packer& out, const caf::type_erased_tuple& content) = 0;
  /// Packs the changes to the actor's state since the previous call.
  virtual printer pack_changes(trace::packer&) {
    return [](trace::unpacker&, trace::json_writer&) {};
  }

  /// Called when a new recording begins, which lacks all previously packed state.
  virtual void begin_recording() {}

  /// Records the current message as the cause of the timer that fires at `due`.
  void record_timer(instant due) {
    if (!is_recording())
      return;
    const std::lock_guard lock(timers_mutex_);
    timers_.emplace(due, trace::context{trace::current.cause, trace::current.lamport, "timer"});
  }

  /// When the actor began to handle the current message. Valid only in `pack_changes`.
  instant message_begin() const { return message_begin_; }
  instant scheduler_time() { return {this->clock().now().time_since_epoch()}; }

 private:
  bool is_recording() const { return recorder_ && recorder_->recording() != 0; }

  trace::context sender_context(const caf::mailbox_element& message) {
    if (trace::current.cause != 0) {
      ++trace::current.lamport;
      return trace::current;
    }
    if (message.sender && message.sender.get() == this->ctrl()) {
      const std::lock_guard lock(timers_mutex_);
      if (!timers_.empty() &&
          timers_.begin()->first <= scheduler_time()) // else it was set before the recording
        return timers_.extract(timers_.begin()).mapped();
    }
    return {0, 0, trace::current.actor}; // an external sender has no Lamport clock
  }

  /// Discards the timers of an earlier recording.
  void clear_timers() {
    const std::lock_guard lock(timers_mutex_);
    timers_.clear();
  }

  caf::invoke_message_result consume_and_record(caf::mailbox_element& message, std::size_t queued) {
    if (const auto current_id = recorder_->recording();
        std::exchange(recording_id_, current_id) != current_id) {
      clear_timers();
      begin_recording();
    }
    const auto& traced = static_cast<traced_message&>(message);
    message_begin_ = scheduler_time();
    lamport_ = std::max(lamport_, traced.from.lamport) + 1;
    trace::message_header head{.id = traced.id,
                               .cause = traced.from.cause,
                               .lamport = lamport_,
                               .sent = traced.sent,
                               .begin = message_begin_,
                               .end = {},
                               .from = traced.from.actor,
                               .to = this->name(),
                               .print_content = nullptr,
                               .print_changes = nullptr,
                               .depth = static_cast<std::uint32_t>(queued),
                               .replica = self_};
    record_.clear();
    record_.skip(sizeof(trace::record_header) + sizeof head);
    // Pack first: the handler may move from the message.
    head.print_content = pack_message(record_, traced.content());
    auto result = caf::invoke_message_result{};
    {
      const trace::context_scope handling({traced.id, lamport_, this->name()});
      trace::unfinished = {&record_, &head};
      try {
        result = Base::consume(message);
      } catch (...) { // fatal for the replica
        recorder_->write_unfinished();
        trace::unfinished = {};
        throw;
      }
      trace::unfinished = {};
      lamport_ = trace::current.lamport;
    }
    head.print_changes = pack_changes(record_);
    head.end = scheduler_time();
    trace::finish_record(record_, head);
    recorder_->write(record_.bytes());
    return result;
  }

  std::shared_ptr<mailbox_gauge> gauge_;
  trace::recorder* recorder_;
  std::uint32_t recording_id_ = 0; ///< id of the last recording that traced this actor
  replica_id self_;
  std::uint64_t lamport_ = 0;
  instant message_begin_;
  trace::packer record_;
  std::mutex timers_mutex_;
  std::multimap<instant, trace::context> timers_; ///< equal deadlines fire in insertion order
};

} // namespace troupe::actors
