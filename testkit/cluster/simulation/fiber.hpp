#pragma once

#include <exception>
#include <functional>
#include <memory>

namespace troupe::testkit {

/// Runs a function on a stack of its own, so that the function can be suspended at any depth. It stays on the
/// caller's thread, which keeps a simulation deterministic.
class fiber {
 public:
  fiber();
  /// Precondition: no function is suspended.
  ~fiber();
  fiber(const fiber&) = delete;
  fiber& operator=(const fiber&) = delete;

  /// Returns when `function` has returned or has called `suspend`. Its exceptions propagate.
  /// Precondition: no function is suspended.
  void run(std::function<void()> function);
  /// Called by the function. Returns after `resume`. Must not be called while an exception is being handled.
  void suspend();
  /// Continues the function, and returns like `run`. Precondition: it is suspended.
  void resume();

 private:
  struct stacks;
  [[noreturn]] static void run_functions();

  std::unique_ptr<stacks> stacks_;
  std::function<void()> function_;
  std::exception_ptr thrown_;
};

} // namespace troupe::testkit
