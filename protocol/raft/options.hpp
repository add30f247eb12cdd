#pragma once
// Raft tuning options. The defaults suit a single machine or a LAN.

#include "troupe/protocol/raft/entry.hpp"
#include "troupe/protocol/raft/snapshot_reader.hpp"
#include "troupe/protocol/types.hpp"

#include <algorithm>
#include <cstddef>
#include <expected>
#include <functional>
#include <memory>
#include <optional>
#include <string>

namespace troupe::raft {

/// Which followers get new entries and commit indexes at once. See replication_policy.hpp.
enum class replication_mode {
  minimal_quorum, ///< just enough for a majority, in rotation, which saves messages
  all_followers   ///< as needed when followers serve clients
};

struct options {
  // ---- elections and leases

  /// A follower starts an election after a random time in this range without leader contact (section 5.2).
  /// See core::restart_election_timer.
  duration election_timeout_min = std::chrono::milliseconds(1000);
  duration election_timeout_max = std::chrono::milliseconds(1600);
  /// The longest interval between messages to a follower.
  duration heartbeat_interval = std::chrono::milliseconds(400);
  /// Delays the first election, so that the peers have time to start.
  duration startup_delay = std::chrono::milliseconds(1000);
  /// How long a leader may serve reads locally, from the send time of a message that a quorum acknowledged
  /// (thesis 6.4.1). Must be below election_timeout_min by the clock drift bound. 0: each batch of reads
  /// needs a ReadIndex round, except on a sole voter.
  duration lease = std::chrono::milliseconds(900);
  /// The alternative to `lease`: a lease of this length that exists only after `renew_lease`, and so delays
  /// an election only while it is in use. 0: there is none.
  duration on_demand_lease{0};
  /// For how long a `lease_promise` binds its sender. Must exceed on_demand_lease by the clock drift bound,
  /// and be the same on all replicas and across restarts. 0: this replica makes no promises.
  duration promise_time{0};
  /// The largest factor by which high latency and failed elections stretch timeouts; 1: they are fixed. It
  /// never applies to the lease, or to how long a follower waits for its leader.
  int max_timeout_scale = 1;
  /// After `connection_closed` from the leader, the voters start pre-votes this far apart, in the order of
  /// their ids. It is also the first retry interval. 0: they wait for the election timeout, as they do with
  /// `lease`.
  duration failover_stagger{0};
  /// A leader steps down if its storage or its state machine makes no progress for this much longer than
  /// apply_progress::max_pause. 0: only the storage is watched, with the timeout of CheckQuorum.
  duration stall_margin{0};
  /// A leader steps down if a backlog keeps an entry from committing for this long, and the other voters are
  /// a majority. See `backlog_detector`. 0: it never does.
  duration max_commit_delay{0};

  // ---- replication

  replication_mode replication = replication_mode::minimal_quorum;
  /// Only for `minimal_quorum`: the delay before a commit_notice is sent if no append carried the commit
  /// index; 0: never. The notice keeps the next leader from sending duplicate replies. The default is just
  /// below the 100 ms poll timeout of the course simulators, so that it does not wake them early.
  duration commit_notice_delay = std::chrono::milliseconds(95);
  /// The minimum margin over the smoothed round-trip time before a response counts as late.
  duration retry_min = std::chrono::milliseconds(2);
  /// Whether messages arrive in order and are lost only with their connection, as with TCP. The leader then
  /// resends data only when a response shows that it is missing, not when a response is late.
  bool reliable_transport = false;

  // ---- limits

  /// Computes the entry sizes that the byte limits below apply to.
  entry_size_fn entry_size = encoded_bytes;
  /// The limit on the entries of one append: the transport's message limit minus the envelope.
  std::size_t max_append_bytes = 65'507 - 512;
  /// Allows entries larger than max_append_bytes, each sent in an append of its own. 0: the core allows
  /// none, but an `actors::replica` takes max_uncommitted_bytes, unless it speaks the course's protocol.
  std::size_t max_entry_bytes = 0;
  /// The flow control window per follower.
  std::size_t max_inflight_messages = 64;
  std::size_t max_inflight_bytes = 1 << 20;
  /// Backpressure: beyond these limits, the leader rejects proposals as busy.
  std::size_t max_uncommitted_entries = 16'384;
  std::size_t max_uncommitted_bytes = 16 << 20;
  /// The `memory_bytes` of the entries to keep in memory. Uncommitted and unstored ones stay in any case.
  std::size_t max_cached_bytes = 8 << 20;
  /// The limit on reads waiting for a ReadIndex round.
  std::size_t max_pending_reads = 16'384;

  // ---- snapshots

  /// A limit on a snapshot chunk below max_append_bytes, as for a transport whose encoding expands it.
  std::size_t max_chunk_bytes = SIZE_MAX;
  /// The largest snapshot that a follower accepts.
  std::size_t max_snapshot_bytes = SIZE_MAX;
  /// The rate limit per follower in bytes per second, for a snapshot and for entries that `transfer_window`
  /// lets through. It protects other traffic, and spreads the reads over many steps. 0: unlimited.
  std::size_t snapshot_rate = 0;
  /// Creates the parser for an incoming snapshot, so that a corrupt one is rejected before it replaces any
  /// state. The parsed state is discarded. If null, snapshots are accepted without parsing.
  std::function<std::shared_ptr<snapshot_reader>()> make_snapshot_reader = nullptr;

  /// Seeds the randomized election timeout. Replicas should use different seeds.
  std::uint64_t seed = 1;

  /// The largest snapshot chunk, in bytes. With a rate limit, a chunk holds about 4 ms of data.
  std::size_t chunk_size_limit() const {
    return std::min(
        {max_append_bytes, max_chunk_bytes, snapshot_rate == 0 ? SIZE_MAX : snapshot_rate / 256 + 1});
  }
  std::size_t entry_size_limit() const { return std::max(max_append_bytes, max_entry_bytes); }
};

std::expected<void, std::string> validate_options(const options& opts);

} // namespace troupe::raft
