#pragma once
// The one condition that a member is in, and all that follows from it. server/docs/reference/conditions.md
// has the same table.

#include "server/cluster/status_report.hpp"

#include <cstdint>
#include <string_view>

namespace troupe::cluster {

inline constexpr std::string_view loading_error = "LOADING Redis is loading the dataset in memory";

/// What a node concludes about a member, possibly itself, by comparing the reports of all members over time.
struct member_observation {
  bool is_reachable = true; ///< a report has arrived in the last seconds
  bool is_stalled = false;  ///< see `progress_watch`
  bool is_lagging = false;  ///< it has not applied what another member had applied three seconds earlier
};

/// Says whether a member serves, and why not.
///
/// A report has several flags, of which more than one can be set: a node that halts while it loads a snapshot
/// is also catching up, and soon looks stalled. Only this class combines them. Everything else asks one of
/// its questions, so the clients, the peers and the operator cannot come to different conclusions. Facts that
/// can hold in any condition, such as draining or a full disk, are not part of it.
class member_condition {
 public:
  /// If several apply, the last one counts.
  enum kind : std::uint8_t {
    online,
    lagging,
    catching_up, ///< it has not applied all that was committed before its start
    stalled,
    loading,   ///< a large snapshot or a long log
    reloading, ///< to close the gaps in its heap
    halted,    ///< its data does not fit into its memory. It still stores entries, and votes
    unreachable,
  };
  /// What a read or a write through the member gets.
  enum class client_rule : std::uint8_t {
    served,
    wait,    ///< for at most the request timeout without progress
    loading, ///< -LOADING, or a wait if there is little data
    refused, ///< -OOM at once
  };
  /// What happens to the subscribers, tracking clients and blocked clients, which send nothing and so would
  /// not notice a failure.
  enum class listener_rule : std::uint8_t {
    stay,
    leave_if_silent, ///< once the member has applied nothing for twice the request timeout
    leave,
  };
  enum class leader_rule : std::uint8_t {
    fit,
    passed_over, ///< by the others. It does not judge itself, because its lag is relative
    hands_over,  ///< it also campaigns late
  };

  /// Whether bulk writes wait until the member has applied the earlier ones; see `replication::pace_tracker`.
  enum class pace_rule : std::uint8_t { always, if_most_lag, never };

  constexpr member_condition(kind value = unreachable) : kind_(value) {} // NOLINT: a kind is a condition
  member_condition(const status_report& report, member_observation observed);
  bool operator==(const member_condition&) const = default;

  /// The word in INFO, `troupe-admin status`, the metrics and the dashboard.
  std::string_view name() const { return rules().name; }
  /// Completes a sentence that begins with the member, such as "is loading its data".
  std::string_view description() const { return rules().description; }
  /// What the operator should do; empty if waiting is enough, or if the cause is unknown.
  std::string_view remedy() const { return rules().remedy; }

  bool is_reachable() const { return kind_ != unreachable; }
  /// Whether it applies entries, or soon will. Clients of Sentinel and Redis Cluster see the others as down.
  bool is_up() const { return rules().is_up; }
  /// Whether it would answer promptly.
  bool is_ready() const { return clients() == client_rule::served; }
  /// Whether clients may be sent to it.
  bool serves_clients() const { return is_up() && error().empty(); }
  client_rule clients() const { return rules().clients; }
  /// The error for a command that it does not serve, without the leading dash; empty if it has none.
  std::string_view error() const;
  listener_rule listeners() const { return rules().listeners; }
  leader_rule leadership() const { return rules().leadership; }
  pace_rule pace() const { return rules().pace; }

  /// Whether the default `maxmemory` must suit the member's memory. That keeps a small member from halting,
  /// but is of no use once the data has outgrown it.
  /// @param capacity  its `status_report::data_capacity`, in bytes; 0: unknown
  /// @param data      the cluster's current `used_memory`
  bool lowers_maxmemory(std::uint64_t capacity, std::uint64_t data) const;
  /// Whether the leader keeps the data within the member's capacity, for the same reason.
  bool limits_data(std::uint64_t capacity, std::uint64_t data) const;
  /// Whether the cluster refuses to add data while the member reports that its memory is exhausted.
  /// @param has_spare_majority  a majority of the voters is up, and not exhausted
  bool stops_growth(std::uint64_t capacity, std::uint64_t data, bool has_spare_majority) const;

 private:
  enum class limit_rule : std::uint8_t { always, if_data_fits, never };
  enum class exhaustion_rule : std::uint8_t {
    counts,
    counts_without_majority, ///< the reload will end it
    ignored,
  };
  struct row {
    std::string_view name, description, remedy;
    bool is_up;
    client_rule clients;
    listener_rule listeners;
    leader_rule leadership;
    pace_rule pace;
    limit_rule limit;
    exhaustion_rule exhaustion;
  };

  row rules() const;

  kind kind_;
};

} // namespace troupe::cluster
