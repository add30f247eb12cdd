#pragma once
// The router's copy of the leader's lease. See docs/design/reads.md.

#include "protocol/types.hpp"

#include <cstdint>
#include <functional>
#include <optional>
#include <utility>

namespace troupe::replication {

/// While the lease lasts, the router's state is current, and reads need not consult Raft. With
/// `read-consistency lease`, reads make the router renew it. A sole voter gets one in either setting.
class read_lease {
 public:
  /// How long the leader's lease lasts, and how long a follower promises not to vote. The lease on a clock
  /// that is 10 % slow ends before the promise on one that is 10 % fast. The promise delays a failover, and
  /// is part of the peer protocol: no version may shorten it, or lengthen the lease.
  static constexpr duration length = std::chrono::milliseconds(60);
  static constexpr duration promise_time = std::chrono::milliseconds(75);
  /// Leaves two thirds of a lease for the round trip that renews it.
  static constexpr duration renewal_interval = length / 3;

  using clock = std::function<instant()>;
  /// @param raft_clock  the clock of the times that Raft reports, which may stop while the machine is
  /// suspended
  /// @param boot_clock  one that keeps running
  read_lease(clock raft_clock, clock boot_clock)
      : raft_clock_(std::move(raft_clock)), boot_clock_(std::move(boot_clock)) {}

  /// Follows the setting. A change ends the lease.
  void set_on_demand(bool is_on_demand);
  /// False if `confirm_read` would certainly fail. Reads no clock.
  bool may_be_valid() const { return until_.has_value(); }
  /// Whether the lease confirms a read. Call it after reading the state, because the lease may expire
  /// meanwhile. Whatever the result, a renewal may become due.
  bool confirm_read();
  /// How many reads and read indexes the lease has confirmed since startup.
  std::uint64_t confirmed_reads() const { return confirmed_reads_; }

  bool needs_renewal() const { return is_renewal_due_ && !renewal_; }
  /// Call just before sending `raft::renew_lease` with this id.
  void begin_renewal(std::uint64_t id);
  /// Ignores the ids of other reads.
  /// @param until  on Raft's clock; `never` if the renewal has yielded no lease
  void end_renewal(std::uint64_t id, instant until);
  /// Takes the lease that Raft gives to a sole voter unasked.
  void grant(instant until) { until_ = until + clock_offset(); }

  /// Ends the lease until the next one is granted.
  void revoke() { until_.reset(); }
  /// Also forgets the renewal that is due or pending.
  void reset();

 private:
  struct pending_renewal {
    std::uint64_t id;
    duration clock_offset; ///< from before the lease began, so that any later suspension counts against it
  };
  duration clock_offset() const;

  clock raft_clock_;
  clock boot_clock_;
  bool is_on_demand_ = false;
  std::optional<instant> until_; ///< on the boot clock
  instant next_renewal_at_;      ///< on the boot clock
  bool is_renewal_due_ = false;
  std::optional<pending_renewal> renewal_;
  std::uint64_t confirmed_reads_ = 0;
};

} // namespace troupe::replication
