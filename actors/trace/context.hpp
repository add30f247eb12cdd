#pragma once
// The thread-local trace context. It is the cause of all messages and timers created while it is active.

#include "protocol/types.hpp"

#include <cstdint>
#include <utility>

namespace troupe::trace {

struct context {
  std::uint64_t cause = 0;      ///< record id of the message being handled; 0 if unknown
  std::uint64_t lamport = 0;    ///< Lamport timestamp of the latest event
  const char* room = "outside"; ///< name of the handling actor
};

inline constinit thread_local context current{};

/// True inside a `batch_scope`.
inline constinit thread_local bool is_batching = false;

/// Batches this thread's records until the outermost scope ends. The thread must not block inside it.
class unbroken {
 public:
  unbroken() : before_(std::exchange(is_batching, true)) {}
  ~unbroken();
  unbroken(const unbroken&) = delete;
  unbroken& operator=(const unbroken&) = delete;

 private:
  bool before_;
};

/// Sets the thread's trace context and restores the previous one on destruction.
class within {
 public:
  explicit within(const context& c) : before_(std::exchange(current, c)) {}
  ~within() { current = before_; }
  within(const within&) = delete;
  within& operator=(const within&) = delete;

 private:
  context before_;
};

} // namespace troupe::trace
