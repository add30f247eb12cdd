#include "protocol/raft/options.hpp"

#include <fmt/format.h>

namespace troupe::raft {

namespace {

std::string in_ms(duration span) {
  return fmt::format("{} ms", std::chrono::duration_cast<std::chrono::milliseconds>(span).count());
}

} // namespace

std::expected<void, std::string> validate_options(const options& opts) {
  using namespace std::chrono_literals;
  if (opts.election_timeout_min <= 0ms || opts.election_timeout_max < opts.election_timeout_min)
    return std::unexpected(
        fmt::format("the election timeout must be positive and its maximum ({}) not below its minimum ({})",
                    in_ms(opts.election_timeout_max), in_ms(opts.election_timeout_min)));
  if (opts.heartbeat_interval <= 0ms || opts.heartbeat_interval >= opts.election_timeout_min)
    return std::unexpected(fmt::format(
        "the heartbeat interval ({}) must be positive and below the smallest election timeout ({})",
        in_ms(opts.heartbeat_interval), in_ms(opts.election_timeout_min)));
  if (opts.lease < 0ms || opts.lease >= opts.election_timeout_min)
    return std::unexpected(
        fmt::format("the lease ({}) must be below the smallest election timeout ({}), or followers could "
                    "elect another leader while it lasts",
                    in_ms(opts.lease), in_ms(opts.election_timeout_min)));
  if (opts.on_demand_lease < 0ms || (opts.on_demand_lease > 0ms && opts.on_demand_lease >= opts.promise_time))
    return std::unexpected(
        fmt::format("the on-demand lease ({}) must be shorter than the followers' promise ({})",
                    in_ms(opts.on_demand_lease), in_ms(opts.promise_time)));
  if (opts.on_demand_lease > 0ms && opts.lease > 0ms)
    return std::unexpected("a lease cannot be both permanent and on demand");
  if (opts.retry_min <= 0ms || opts.retry_min > opts.heartbeat_interval)
    return std::unexpected(
        fmt::format("the shortest retry ({}) must be positive and at most the heartbeat interval ({})",
                    in_ms(opts.retry_min), in_ms(opts.heartbeat_interval)));
  if (opts.startup_delay < 0ms || opts.commit_notice_delay < 0ms || opts.failover_stagger < 0ms ||
      opts.stall_margin < 0ms || opts.max_commit_delay < 0ms)
    return std::unexpected("a delay cannot be negative");
  if (opts.max_timeout_scale < 1)
    return std::unexpected(
        fmt::format("the largest timeout scale ({}) must be at least 1", opts.max_timeout_scale));
  if (opts.max_append_bytes < 1024)
    return std::unexpected(fmt::format("max_append_bytes ({}) must be at least 1024", opts.max_append_bytes));
  if (opts.max_chunk_bytes == 0)
    return std::unexpected("max_chunk_bytes must be positive");
  if (opts.max_inflight_messages == 0 || opts.max_inflight_bytes < opts.max_append_bytes)
    return std::unexpected(
        fmt::format("the window ({} messages, {} bytes) must hold at least one append of {} bytes",
                    opts.max_inflight_messages, opts.max_inflight_bytes, opts.max_append_bytes));
  if (opts.max_uncommitted_entries == 0 || opts.max_uncommitted_bytes < opts.entry_size_limit() ||
      opts.max_pending_reads == 0)
    return std::unexpected(
        "the limits on uncommitted entries and pending reads must allow at least one request");
  return {};
}

} // namespace troupe::raft
