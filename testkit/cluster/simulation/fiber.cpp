#include "testkit/cluster/simulation/fiber.hpp"

#include <cstddef>
#include <ucontext.h>
#include <utility>

// A sanitizer must be told when the stack changes. Without it, these weak symbols are null.
// NOLINTBEGIN: the sanitizers define these names.
extern "C" {
[[gnu::weak]] void __sanitizer_start_switch_fiber(void** fake_stack, const void* bottom, std::size_t size);
[[gnu::weak]] void __sanitizer_finish_switch_fiber(void* fake_stack, const void** bottom, std::size_t* size);
[[gnu::weak]] void* __tsan_get_current_fiber();
[[gnu::weak]] void* __tsan_create_fiber(unsigned flags);
[[gnu::weak]] void __tsan_destroy_fiber(void* fiber);
[[gnu::weak]] void __tsan_switch_to_fiber(void* fiber, unsigned flags);
}
// NOLINTEND

namespace troupe::testkit {

struct call_stack {
  ucontext_t registers{};
  const void* bottom = nullptr;
  std::size_t size = 0;
  void* tsan_fiber = nullptr;
};

namespace {

/// That of a main thread. Only the pages in use take memory.
constexpr std::size_t fiber_stack_bytes = 8 << 20;

/// `makecontext` cannot pass a pointer.
thread_local fiber* entered_fiber = nullptr;

void finish_switch(void* fake_stack, call_stack& from) {
  if (__sanitizer_finish_switch_fiber)
    __sanitizer_finish_switch_fiber(fake_stack, &from.bottom, &from.size);
}

/// Returns when `to` switches back.
void switch_stack(call_stack& from, call_stack& to) {
  void* fake_stack = nullptr;
  if (__sanitizer_start_switch_fiber)
    __sanitizer_start_switch_fiber(&fake_stack, to.bottom, to.size);
  if (__tsan_switch_to_fiber) {
    from.tsan_fiber = __tsan_get_current_fiber();
    __tsan_switch_to_fiber(to.tsan_fiber, 0);
  }
  swapcontext(&from.registers, &to.registers);
  finish_switch(fake_stack, to);
}

} // namespace

struct fiber::stacks {
  std::unique_ptr<std::byte[]> memory = std::make_unique_for_overwrite<std::byte[]>(fiber_stack_bytes);
  call_stack own{.bottom = memory.get(), .size = fiber_stack_bytes};
  call_stack caller;
};

fiber::fiber() : stacks_(std::make_unique<stacks>()) {
  auto& own = stacks_->own;
  getcontext(&own.registers);
  own.registers.uc_stack.ss_sp = stacks_->memory.get();
  own.registers.uc_stack.ss_size = own.size;
  makecontext(&own.registers, run_functions, 0);
  if (__tsan_create_fiber)
    own.tsan_fiber = __tsan_create_fiber(0);
}

fiber::~fiber() {
  if (__tsan_destroy_fiber)
    __tsan_destroy_fiber(stacks_->own.tsan_fiber);
}

void fiber::run(std::function<void()> function) {
  function_ = std::move(function);
  resume();
}

void fiber::suspend() { switch_stack(stacks_->own, stacks_->caller); }

void fiber::resume() {
  entered_fiber = this;
  switch_stack(stacks_->caller, stacks_->own);
  if (thrown_)
    std::rethrow_exception(std::exchange(thrown_, nullptr));
}

void fiber::run_functions() {
  auto& self = *entered_fiber;
  finish_switch(nullptr, self.stacks_->caller);
  for (;;) {
    try {
      self.function_();
    } catch (...) {
      self.thrown_ = std::current_exception();
    }
    switch_stack(self.stacks_->own, self.stacks_->caller);
  }
}

} // namespace troupe::testkit
