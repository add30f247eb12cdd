#include "server/replication/read_lease.hpp"

namespace troupe::replication {

void read_lease::set_on_demand(bool is_on_demand) {
  if (std::exchange(is_on_demand_, is_on_demand) != is_on_demand)
    reset();
}

bool read_lease::confirm_read() {
  if (!until_ && !is_on_demand_)
    return false;
  const auto now = boot_clock_();
  if (is_on_demand_ && now >= next_renewal_at_)
    is_renewal_due_ = true;
  if (!until_ || now >= *until_) {
    revoke();
    return false;
  }
  ++confirmed_reads_;
  return true;
}

void read_lease::begin_renewal(std::uint64_t id) {
  is_renewal_due_ = false;
  next_renewal_at_ = boot_clock_() + renewal_interval;
  renewal_ = pending_renewal{id, clock_offset()};
}

void read_lease::end_renewal(std::uint64_t id, instant until) {
  if (!renewal_ || renewal_->id != id)
    return;
  if (until != never)
    until_ = until + renewal_->clock_offset;
  renewal_.reset();
}

void read_lease::reset() {
  revoke();
  renewal_.reset();
  is_renewal_due_ = false;
}

/// Reads the boot clock first, so that a delay between the two readings shortens the lease.
duration read_lease::clock_offset() const {
  const auto boot_time = boot_clock_();
  return boot_time - raft_clock_();
}

} // namespace troupe::replication
