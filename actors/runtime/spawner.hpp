#pragma once
// Decides where actors run: on one of Troupe's loops, or on the scheduler of an application's actor system.

#include "actors/runtime/loop_scheduler.hpp"

#include <utility>

namespace troupe::actors {

/// Keeps an actor on one loop, regardless of who sends to it, as CAF keeps a broker on its multiplexer.
template <class Actor>
class pinned final : public Actor {
 public:
  /// @param loop  null: the actor runs on the scheduler of its actor system
  template <class... Args>
  pinned(caf::actor_config& config, loop_scheduler* loop, Args&&... args)
      : Actor(launched_on(config, loop), std::forward<Args>(args)...), queue_(loop) {}

  using Actor::enqueue;
  enqueue_result enqueue(caf::mailbox_element_ptr message, caf_context*) override {
    return Actor::enqueue(std::move(message), queue_);
  }

 private:
  static caf::actor_config& launched_on(caf::actor_config& config, loop_scheduler* loop) {
    if (loop)
      context_of(config) = loop;
    return config;
  }

  job_queue* queue_;
};

/// Spawns actors on a loop or in an actor system, which must outlive them. This is the only way to spawn an
/// actor for a loop, so none can end up on another thread by mistake.
class spawner {
 public:
  spawner(loop_scheduler& loop) : system_(&loop_scheduler::shared_system()), loop_(&loop) {}
  spawner(caf::actor_system& system) : system_(&system) {}

  /// The time on the scheduler's clock.
  instant now() const { return loop_ ? loop_->now() : instant{system_->clock().now().time_since_epoch()}; }

  /// Constructs `Actor(config, args...)`, and returns its handle.
  template <class Actor, class... Args>
  auto spawn(Args&&... args) const {
    return system_->spawn<pinned<Actor>>(loop_, std::forward<Args>(args)...);
  }

 private:
  caf::actor_system* system_;
  loop_scheduler* loop_ = nullptr;
};

} // namespace troupe::actors
