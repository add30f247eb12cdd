#include "testkit/cluster/api/usage_checks.hpp"

#include <cmath>

namespace troupe::testkit {

namespace {

std::string with_unit(any_duration span) {
  const double days = span / std::chrono::days(1);
  return std::abs(days) > 1 ? fmt::format("{:g} days", days) : fmt::format("{:g} s", span.count());
}

} // namespace

void throw_usage_error(call_name call, std::string_view problem) {
  throw usage_error(fmt::format("{}: {}", call.text, problem));
}

void check_duration(std::string_view what, any_duration value, any_duration min, any_duration max,
                    call_name call) {
  if (value < min || value > max)
    throw_usage_error(call, fmt::format("{} is {}, but must be from {} to {}", what, with_unit(value),
                                        with_unit(min), with_unit(max)));
}

void check_deadline(instant deadline, call_name call) {
  if (deadline.since_start > max_virtual_time)
    throw_usage_error(call, fmt::format("virtual time ends after {}", with_unit(max_virtual_time)));
}

void check_clock_rate(std::int64_t rate, call_name call) {
  check_range("the rate, in millionths,", rate, 10'000, 100'000'000, call);
}

void check_cluster_size(std::size_t replicas) {
  check_range("the number", replicas, 1, 21, "option replicas");
}

void check_replica(replica_id id, std::size_t replicas, call_name call) {
  if (id.value < replicas)
    return;
  const replica_id last{static_cast<std::uint16_t>(replicas - 1)};
  throw_usage_error(call, fmt::format("there is no replica {}{}; the ids are 0000 to {}", to_string(id),
                                      id == no_replica ? " (no_replica)" : "", to_string(last)));
}

void check_quality(const link_quality& params, call_name call) {
  check_range("loss", params.loss, 0, 1, call);
  check_range("duplicate", params.duplicate, 0, 1, call);
  check_range("spike_probability", params.spike_probability, 0, 1, call);
  check_duration("delay", params.delay, {}, max_delay, call);
  check_duration("jitter", params.jitter, {}, max_delay, call);
  check_duration("max_spike", params.max_spike, {}, max_delay, call);
}

void check_raft_options(const raft::options& options) {
  const call_name option = "option raft";
  if (const auto valid = raft::validate_options(options); !valid)
    throw_usage_error(option, valid.error());
  // With shorter intervals, simulating a second could take hours.
  constexpr std::chrono::microseconds min_interval{100};
  check_duration("retry_min", options.retry_min, min_interval, max_delay, option);
  for (const auto& [name, value] : {std::pair{"election_timeout_max", options.election_timeout_max},
                                    {"startup_delay", options.startup_delay},
                                    {"promise_time", options.promise_time},
                                    {"failover_stagger", options.failover_stagger},
                                    {"stall_margin", options.stall_margin},
                                    {"max_commit_delay", options.max_commit_delay},
                                    {"commit_notice_delay", options.commit_notice_delay}})
    check_duration(name, value, {}, max_delay, option);
  check_range("max_timeout_scale", options.max_timeout_scale, 1, 64, option);
  check_usage(options.entry_size != nullptr, "entry_size is null", option);
}

void check_router_options(const actors::router_options& options) {
  check_duration("leader_contact_timeout", options.leader_contact_timeout, {}, max_delay, "option router");
  check_usage(options.snapshot_chunk_bytes > 0, "snapshot_chunk_bytes is 0", "option router");
}

state_machine_factory checked_factory(state_machine_factory make_state, call_name call) {
  check_usage(make_state != nullptr, "the function is empty", call);
  return [make = std::move(make_state), call] {
    auto state = make();
    check_usage(state != nullptr, "the function returned null", call);
    return state;
  };
}

} // namespace troupe::testkit
