#include "server/app/process/process_budget.hpp"

#include "server/app/process/control_group.hpp"
#include "server/app/process/mapping_limit.hpp"
#include "server/app/process/resources.hpp"
#include "server/common/process.hpp"
#include "server/store/limits/sizing.hpp"

#include <fcntl.h>
#include <jemalloc/jemalloc.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cinttypes>
#include <cstdio>
#include <utility>

namespace troupe::app {

#ifdef TROUPE_HAS_JEMALLOC

namespace {

using store::memory_level;

/// Reads the kernel's figures, so it counts all that the limits count: fragmentation, the allocator's unused
/// pages, stacks, and the other threads' queues.
class measured_budget final : public store::memory_budget {
 public:
  explicit measured_budget(std::int64_t (*thread_heap_bytes)()) : heap_bytes_(thread_heap_bytes) {}

  memory_level level_after(std::uint64_t bytes) override {
    const auto now = std::chrono::steady_clock::now();
    if (now >= measured_at_ + max_age || std::abs(heap_bytes_() - measured_heap_) >= max_heap_change)
      measure(now);
    if (level_of(left(available_, bytes)) != memory_level::ok && !std::exchange(has_purged_, true))
      purge();
    return level_of(left(available_, bytes));
  }

  memory_level own_level() override {
    level(); // measures, if that is due
    return level_of(available_alone_);
  }

  std::uint64_t spare_bytes() const override { return left(available_, reserve_ / 4); }

  std::uint64_t data_capacity() const override { return store::data_capacity_for(limit_); }

  bool is_depleted() const override { return available_ < reserve_ / 8; }

  std::uint64_t large_gap_bytes() const override {
    const auto read = [](const char* name) {
      std::size_t bytes = 0, size = sizeof bytes;
      ::mallctl(name, &bytes, &size, nullptr, 0);
      return bytes;
    };
    std::uint64_t epoch = 1;
    ::mallctl("epoch", nullptr, nullptr, &epoch, sizeof epoch); // refreshes the statistics
    const auto active = read("stats.active"), allocated = read("stats.allocated");
    return active >= allocated + reserve_ / 2 ? active - allocated : 0;
  }

 private:
  /// A measurement takes about a microsecond, and is repeated when either is exceeded.
  static constexpr std::chrono::milliseconds max_age{2};
  static constexpr std::int64_t max_heap_change = 512 << 10;
  static constexpr std::chrono::milliseconds max_group_age{250}; ///< those statistics are slower

  struct usage {
    std::uint64_t resident = 0; ///< without mapped files
    std::uint64_t mapped = 0;   ///< private and writable, which is what `ulimit -d` counts
  };

  static std::uint64_t left(std::uint64_t limit, std::uint64_t bytes) {
    return limit - std::min(limit, bytes);
  }

  memory_level level_of(std::uint64_t available) const {
    if (available >= reserve_ / 2)
      return available >= reserve_ ? memory_level::ok : memory_level::low;
    return available >= reserve_ / 4 ? memory_level::critical : memory_level::exhausted;
  }

  usage read_usage() const {
    char text[160] = {};
    std::uint64_t resident = 0, shared = 0, data = 0;
    if (::pread(statm_, text, sizeof text - 1, 0) <= 0 ||
        // NOLINTNEXTLINE(bugprone-unchecked-string-to-number-conversion): the kernel's counts cannot overflow
        std::sscanf(text, "%*u %" SCNu64 " %" SCNu64 " %*u %*u %" SCNu64, &resident, &shared, &data) != 3)
      return {};
    return {(resident - std::min(resident, shared)) * page_bytes_, data * page_bytes_};
  }

  void measure(std::chrono::steady_clock::time_point now) {
    // Limit the mappings of this thread's heap, because a thread that uses the budget allocates the data.
    if (thread_local bool is_prepared = false; !std::exchange(is_prepared, true))
      limit_heap_mappings();
    const auto used = read_usage();
    if (group_ && now >= group_measured_at_ + max_group_age) {
      const auto group_bytes = group_->used_bytes();
      // The two readings are not simultaneous. A growth in between must not count as somebody else's.
      others_ = group_bytes - std::min(group_bytes, std::max(used.resident, read_usage().resident));
      group_measured_at_ = now;
    }
    const auto in_group = group_ ? left(group_->limit, used.resident) : UINT64_MAX;
    available_alone_ = std::min({left(host_bytes_, used.resident), left(data_limit_, used.mapped), in_group});
    available_ = std::min(available_alone_, left(in_group, others_));
    measured_at_ = now;
    measured_heap_ = heap_bytes_();
    has_purged_ = false;
  }

  /// Freed pages go before anything that somebody needs.
  void purge() {
    purge_freed_pages();
    measure(std::chrono::steady_clock::now());
    has_purged_ = true;
  }

  std::int64_t (*const heap_bytes_)();
  const std::uint64_t page_bytes_ = static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
  const std::optional<control_group> group_ = control_group::find();
  const std::uint64_t host_bytes_ = host_memory();
  const std::uint64_t data_limit_ = common::process_data_limit().value_or(UINT64_MAX);
  const std::uint64_t limit_ = std::min({host_bytes_, data_limit_, group_ ? group_->limit : UINT64_MAX});
  const std::uint64_t reserve_ = store::reserve_for(limit_);
  const int statm_ = ::open("/proc/self/statm", O_RDONLY | O_CLOEXEC); ///< stays open until the process exits

  std::uint64_t available_ = UINT64_MAX;       ///< below the nearest limit
  std::uint64_t available_alone_ = UINT64_MAX; ///< the same without `others_`
  std::uint64_t others_ = 0;                   ///< what the control group uses besides this process's pages
  std::chrono::steady_clock::time_point measured_at_, group_measured_at_;
  std::int64_t measured_heap_ = 0;
  bool has_purged_ = false; ///< since the last measurement
};

} // namespace

store::memory_budget& process_budget(std::int64_t (*thread_heap_bytes)()) {
  static measured_budget budget(thread_heap_bytes);
  return budget;
}

#else

store::memory_budget& process_budget(std::int64_t (*)()) { return store::memory_budget::unlimited(); }

#endif

} // namespace troupe::app
