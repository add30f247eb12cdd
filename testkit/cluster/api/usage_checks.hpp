#pragma once
// Checks of the arguments and options of in-process clusters. Each throws `usage_error`.

#include "actors/state/options.hpp"
#include "protocol/raft/options.hpp"
#include "protocol/state_machine.hpp"
#include "testkit/cluster/api/usage_error.hpp"
#include "testkit/cluster/simulation/network_links.hpp"

#include <fmt/format.h>

#include <string_view>

namespace troupe::testkit {

/// The call or the option with which an error message begins. `{}` names the function that contains it, and
/// as a default argument, the caller.
struct call_name {
  call_name(const char* name = __builtin_FUNCTION()) : text(name) {}
  const char* text;
};

/// The limits on virtual time, delays and clock errors. They keep all arithmetic on clocks within 64 bits.
inline constexpr duration max_virtual_time = std::chrono::days(365);
inline constexpr duration max_delay = std::chrono::days(1); ///< of a timeout, a link or a disk
inline constexpr std::chrono::days max_clock_error{50 * 365};

/// Throws "call: problem".
[[noreturn]] void throw_usage_error(call_name call, std::string_view problem);

inline void check_usage(bool condition, std::string_view problem, call_name call = {}) {
  if (!condition)
    throw_usage_error(call, problem);
}

/// Checks that `value` is from `min` to `max`. `what` names it, such as "the rate".
template <class Number>
void check_range(std::string_view what, Number value, std::type_identity_t<Number> min,
                 std::type_identity_t<Number> max, call_name call = {}) {
  if (!(value >= min && value <= max)) // also true for NaN
    throw_usage_error(call, fmt::format("{} is {}, but must be from {} to {}", what, value, min, max));
}

/// The same for a duration of any unit.
using any_duration = std::chrono::duration<double>;
void check_duration(std::string_view what, any_duration value, any_duration min, any_duration max,
                    call_name call = {});
/// Checks that virtual time can reach `deadline`.
void check_deadline(instant deadline, call_name call = {});
/// Checks that `rate`, in millionths, is within a factor of 100 of the true rate.
void check_clock_rate(std::int64_t rate, call_name call = {});
/// Checks the option `replicas`.
void check_cluster_size(std::size_t replicas);
/// Checks that `id` is one of the first `replicas` ids.
void check_replica(replica_id id, std::size_t replicas, call_name call = {});
/// Checks the probabilities and the delays of a link.
void check_quality(const link_quality& params, call_name call = {});
/// Checks that Raft accepts the options, and that no timeout exceeds `max_delay`.
void check_raft_options(const raft::options& options);
void check_router_options(const actors::router_options& options);
/// Throws if the function is empty. The result throws if the function returns null.
state_machine_factory checked_factory(state_machine_factory make_state, call_name call);

} // namespace troupe::testkit
