#pragma once

// Runs requests as a node does, and compares the peak of the real heap with what the store promises. The peak
// comes from the allocator's hooks, so it does not depend on the meter or on where the handlers poll it.

#include "server/sim/amplifying_requests.hpp"
#include "server/store/dispatch/commands.hpp"
#include "server/store/keyspace.hpp"
#include "server/store/limits/counted_heap.hpp"
#include "server/store/operations.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <functional>

namespace troupe::test {

class heap_oracle {
 public:
  using request = std::vector<testkit::amplifying_requests::arguments>;

  static constexpr std::size_t kibibyte = 1 << 10;
  static constexpr std::size_t mebibyte = 1 << 20;
  static constexpr std::size_t request_limit = 2 * mebibyte;
  static constexpr std::size_t reply_limit = mebibyte;

  struct verdict {
    std::string violation; ///< empty if there is none
    double share = 0;      ///< the largest peak, relative to its bound
    bool is_refused = false;
  };

  /// Tests replace these two, to see the oracle fail.
  std::function<bool(const cluster::operation&)> needs_trial = store::needs_trial;
  store::keyspace state;

  explicit heap_oracle(const request& population) {
    state.set_gauges({store::counted_heap::bytes});
    for (const auto& args : population)
      run(to_operation({args}));
    state.set_min_view_allowance(mebibyte);
    const auto limit = [](const char* name, std::size_t value) {
      return cluster::setting{name, std::to_string(value)};
    };
    run(cluster::by_node(cluster::change_settings{
        {limit("max-request-memory", request_limit), limit("max-reply-size", reply_limit),
         limit("max-script-memory", request_limit), limit("max-script-effects", mebibyte),
         limit("max-request-time-ms", 10), limit("max-script-time-ms", 20)}}));
  }

  /// Begins a snapshot that makes no progress, which is the worst case for memory.
  void begin_snapshot() { snapshot_ = state.take_snapshot(); }

  verdict check(const request& commands) {
    const auto op = to_operation(commands);
    const auto by_arguments = argument_bound(commands);
    const auto usage = run(op);
    // A limit is noticed at the next poll. A reply's buffer doubles, and the old one is still there
    // meanwhile.
    const auto by_limits = request_limit + 3 * reply_limit + (runs_lua(commands) ? 2 * request_limit : 0);
    const bool is_cheap = !usage.is_tried && !store::is_read_only(op) && has_write(commands);
    const auto bound = by_arguments + (is_cheap ? 3 * usage.reply_bytes : by_limits);
    verdict result{{}, static_cast<double>(usage.peak) / static_cast<double>(bound), usage.is_refused};
    if (usage.peak > bound)
      result.violation = fmt::format("the heap grew by {} bytes, but its bound is {}", usage.peak, bound);
    else if (is_cheap && usage.reply_bytes > by_arguments + store::max_stored_elements * 2 * mebibyte)
      result.violation = fmt::format("a cheap reply has {} bytes", usage.reply_bytes);
    else if (!is_cheap && usage.data_growth > request_limit)
      result.violation = fmt::format("the data grew by {} bytes", usage.data_growth);
    else if (usage.is_refused && usage.has_changed_keys)
      result.violation = "a refused request has had an effect";
    if (!result.violation.empty())
      result.violation += fmt::format(" ({}, {} commands, beginning with {})", is_cheap ? "cheap" : "metered",
                                      commands.size(), describe(commands.front()));
    if (snapshot_ && snapshot_->is_abandoned())
      begin_snapshot();
    return result;
  }

  /// Returns a violation if a snapshot is out of proportion to `used_memory`, or a view keeps that much
  /// alive.
  std::string check_snapshot() {
    const auto bound = 2 * state.used_bytes() + 2 * mebibyte;
    free_deleted_data();
    const auto heap_before = store::counted_heap::bytes();
    const bool had_snapshot = snapshot_ != nullptr;
    snapshot_.reset();
    free_deleted_data();
    if (const auto kept = heap_before - store::counted_heap::bytes(); std::cmp_greater(kept, bound))
      return fmt::format("{} bytes were kept alive for {} bytes of data", kept, state.used_bytes());
    std::size_t size = 0;
    const auto writer = state.take_snapshot();
    for (bool is_last = false; !is_last;) {
      std::string chunk;
      is_last = writer->write_chunk(chunk, 128 * kibibyte);
      size += chunk.size();
    }
    if (had_snapshot)
      begin_snapshot();
    return size > bound
               ? fmt::format("a snapshot has {} bytes for {} bytes of data", size, state.used_bytes())
               : "";
  }

 private:
  struct measurement {
    std::size_t peak = 0;
    std::size_t reply_bytes = 0;
    std::size_t data_growth = 0;
    bool is_tried = false;
    bool is_refused = false;
    bool has_changed_keys = false;
  };

  static command to_command(const testkit::amplifying_requests::arguments& args) {
    return command(std::vector<std::string_view>(args.begin(), args.end()));
  }

  static cluster::operation to_operation(const request& commands) {
    if (commands.size() == 1)
      return cluster::run_command{to_command(commands.front())};
    cluster::run_transaction transaction;
    for (const auto& args : commands)
      transaction.commands.push_back({0, to_command(args)});
    return transaction;
  }

  static std::string describe(const testkit::amplifying_requests::arguments& args) {
    std::string text;
    for (std::size_t n = 0; n < std::min<std::size_t>(args.size(), 12); ++n)
      text += args[n].substr(0, 100) + ' ';
    return text;
  }

  static bool has_flag(const request& commands, store::command_flag flags) {
    return std::ranges::any_of(commands, [flags](const auto& args) {
      const auto* const info = store::find_command(to_command(args).args());
      return info && info->has(flags);
    });
  }
  static bool runs_lua(const request& commands) { return has_flag(commands, store::command_flag::runs_lua); }
  static bool has_write(const request& commands) {
    return has_flag(commands, store::command_flag::write | store::command_flag::may_replicate);
  }

  /// A few copies of the request, and a block, a page or a tree's path for each of the first commands and
  /// arguments.
  std::size_t argument_bound(const request& commands) const {
    std::size_t bytes = 0, count = 0;
    for (const auto& args : commands) {
      count += args.size();
      for (const auto& arg : args)
        bytes += arg.size();
    }
    const auto copied_paths = snapshot_ ? std::min<std::size_t>(count, 64) * 16 * kibibyte : 0;
    return 160 * kibibyte + 4 * bytes + 256 * count +
           std::min<std::size_t>(commands.size(), 16) * 32 * kibibyte + copied_paths;
  }

  /// A node does this between requests.
  void free_deleted_data() {
    while (state.free_step()) {
    }
  }

  measurement run(const cluster::operation& op) {
    measurement usage;
    const auto data_before = state.used_bytes();
    const auto version_before = state.state().shared.last_version;
    store::counted_heap::take_peak();
    const auto heap_before = store::counted_heap::bytes();
    if (store::is_read_only(op)) {
      usage.reply_bytes = state.read(0, op, {}, {}).reply.size();
    } else {
      const store::entry_stamp entry{++index_, {1}, wall_time{1'000}};
      std::optional<cluster::operation> tried;
      if (usage.is_tried = needs_trial(op); usage.is_tried) {
        const auto trial = state.make_savepoint();
        tried = state.evaluate(entry, 0, op);
      }
      const auto reply = state.apply(entry, 0, tried ? *tried : op, {}).reply;
      usage.reply_bytes = reply.size();
      usage.is_refused = reply.starts_with("-ERR request exceeds");
    }
    usage.peak = static_cast<std::size_t>(store::counted_heap::take_peak() - heap_before);
    usage.data_growth = std::max(state.used_bytes(), data_before) - data_before;
    usage.has_changed_keys =
        state.used_bytes() != data_before || state.state().shared.last_version != version_before;
    return usage;
  }

  log_index index_{0};
  std::unique_ptr<snapshot_writer> snapshot_;
};

} // namespace troupe::test
