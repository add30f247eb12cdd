#include "protocol/cluster/tcp_raft_options.hpp"

#include <algorithm>

namespace troupe::cluster {

raft::options tcp_raft_options(std::chrono::milliseconds election, std::chrono::milliseconds heartbeat) {
  using namespace std::chrono_literals;
  constexpr std::size_t mebibyte = 1 << 20;
  raft::options options;
  options.election_timeout_min = election;
  options.election_timeout_max = election * 13 / 9; // 900 to 1,300 ms by default
  options.heartbeat_interval = heartbeat;
  // A read waits this long for a dead follower before the leader asks another one.
  options.retry_min = std::min(heartbeat, 250ms);
  options.lease = 0ms;
  options.replication = raft::replication_mode::all_followers;
  options.reliable_transport = true;
  options.max_timeout_scale = 16;
  options.failover_stagger = 5ms;
  // The router reports once per second, and a request can overrun the pause that it announces.
  options.stall_margin = std::max<duration>(3s, 3 * election);
  options.max_commit_delay = 5 * std::max<duration>(options.election_timeout_min, 900ms);
  // A response counts only while its request is in the window, so heartbeats must not push it out too soon.
  const auto heartbeats_in_flight = options.max_timeout_scale * election / heartbeat;
  options.max_inflight_messages =
      std::max(options.max_inflight_messages, static_cast<std::size_t>(heartbeats_in_flight));
  options.max_append_bytes = mebibyte;
  options.max_entry_bytes = 40 * mebibyte; // the largest command plus overhead
  options.max_inflight_bytes = 16 * mebibyte;
  options.max_uncommitted_entries = 1 << 17;
  options.max_uncommitted_bytes = 320 * mebibyte;
  options.max_chunk_bytes = mebibyte / 4; // reading and compressing a chunk blocks the raft thread
  options.max_snapshot_bytes = std::size_t{1} << 40;
  options.snapshot_rate = 128 * mebibyte;
  return options;
}

} // namespace troupe::cluster
