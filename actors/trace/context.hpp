#pragma once
// The thread-local trace context. It is the cause of all messages and timers created while it is active.

#include "protocol/types.hpp"

#include <cstdint>
#include <utility>

namespace troupe::trace {

struct context {
  std::uint64_t cause = 0;       ///< record id of the message being handled; 0 if unknown
  std::uint64_t lamport = 0;     ///< Lamport timestamp of the latest event
  const char* actor = "outside"; ///< name of the handling actor
};

inline constinit thread_local context current{};

/// Sets the thread's trace context and restores the previous one on destruction.
class context_scope {
 public:
  explicit context_scope(const context& ctx) : previous_(std::exchange(current, ctx)) {}
  ~context_scope() { current = previous_; }
  context_scope(const context_scope&) = delete;
  context_scope& operator=(const context_scope&) = delete;

 private:
  context previous_;
};

} // namespace troupe::trace
