#include "server/app/process/resources.hpp"

#include "server/app/process/control_group.hpp"
#include "server/app/process/process_budget.hpp"
#include "server/common/process.hpp"
#include "server/store/limits/counted_heap.hpp"

#include <jemalloc/jemalloc.h>
#include <pthread.h>
#include <unistd.h>

#include <algorithm>
#include <new>
#include <stdexcept>
#include <utility>

namespace troupe::app {

namespace {

#ifdef TROUPE_HAS_JEMALLOC

const std::uint64_t* thread_counter(const char* name) {
  std::uint64_t* counter = nullptr;
  std::size_t size = sizeof counter;
  if (::mallctl(name, static_cast<void*>(&counter), &size, nullptr, 0) != 0)
    throw std::runtime_error("this jemalloc was built without statistics, which max-request-memory needs");
  return counter;
}

std::int64_t thread_heap_bytes() {
  // Volatile, because compilers assume that allocating changes no visible memory.
  thread_local const volatile std::uint64_t* const allocated = thread_counter("thread.allocatedp");
  thread_local const volatile std::uint64_t* const freed = thread_counter("thread.deallocatedp");
  return static_cast<std::int64_t>(*allocated - *freed);
}

#else

std::int64_t thread_heap_bytes() { return store::counted_heap::bytes(); }

#endif

} // namespace

std::uint64_t host_memory() {
  return static_cast<std::uint64_t>(::sysconf(_SC_PHYS_PAGES)) *
         static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
}

std::uint64_t process_memory_limit() {
  const auto group = control_group::find();
  const auto limit =
      std::min(group ? group->limit : UINT64_MAX, common::process_data_limit().value_or(UINT64_MAX));
  return limit < UINT64_MAX ? std::min(limit, host_memory()) : host_memory() / 2;
}

std::uint64_t default_client_memory(std::uint64_t process_bytes) {
  constexpr std::uint64_t min_bytes = 80 << 20; // a client's largest command, and its reply
  constexpr std::uint64_t max_bytes = 1 << 30;
  return std::clamp(process_bytes / 8, min_bytes, max_bytes);
}

store::resource_gauges process_gauges() {
  thread_heap_bytes(); // fails now, instead of during a request
  return {thread_heap_bytes,
          []() -> std::chrono::nanoseconds { return std::chrono::steady_clock::now().time_since_epoch(); },
          &process_budget(thread_heap_bytes)};
}

void purge_freed_pages() {
#ifdef TROUPE_HAS_JEMALLOC
  static_assert(MALLCTL_ARENAS_ALL == 4096);
  ::mallctl("arena.4096.purge", nullptr, nullptr, nullptr, 0);
#endif
}

void purge_when_new_fails() {
#ifdef TROUPE_HAS_JEMALLOC
  static const auto give_up = std::get_new_handler();
  std::set_new_handler([] {
    // The total has not grown if this thread is still at the allocation for which it purged.
    thread_local std::uint64_t total_at_purge = UINT64_MAX;
    const auto total = *thread_counter("thread.allocatedp");
    std::exchange(total_at_purge, total) == total ? give_up() : purge_freed_pages();
  });
#endif
}

void use_small_thread_stacks() {
#ifdef TROUPE_HAS_JEMALLOC // sanitizers need large stacks
  constexpr std::size_t stack_bytes = 1 << 20;
  pthread_attr_t attributes;
  ::pthread_attr_init(&attributes);
  ::pthread_attr_setstacksize(&attributes, stack_bytes);
  ::pthread_setattr_default_np(&attributes);
  ::pthread_attr_destroy(&attributes);
#endif
}

} // namespace troupe::app
