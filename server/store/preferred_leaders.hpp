#pragma once
// The replicated part of `preferred-leaders`: the list, and the backoff that limits its transfers. The
// backoff is kept in settings that CONFIG does not show, so that it outlasts leaders and restarts. See
// server/docs/design/leadership.md#a-preferred-leader.

#include "server/cluster/cluster_state.hpp"
#include "server/store/replicated_settings.hpp"

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::store {

/// Splits a value of `preferred-leaders` at its spaces.
std::vector<std::string_view> split_names(std::string_view text);

/// A view of the preference in the applied state. It must not outlive the next entry. All times are log
/// times.
class preferred_leaders {
 public:
  preferred_leaders(const cluster::cluster_state& cluster, const replicated_settings& settings);

  /// Returns the listed names, the most preferred first.
  const std::vector<std::string_view>& names() const { return names_; }
  /// Returns the end of the pause that follows an operator's transfer.
  wall_time pause_end() const;
  /// Returns the time until which earlier transfers to this listed node rule out another.
  wall_time backoff_end(std::string_view name) const;
  /// Returns the change that forgets the transfers to this node, or nullopt if none is recorded.
  std::optional<cluster::setting> backoff_reset(std::string_view name) const;

  /// Whether a transfer may begin now. That of an operator always may.
  bool allows(const cluster::request_transfer& transfer) const;
  /// Returns the settings with a record of this transfer, or null if it needs none.
  settings_ptr after_transfer(const cluster::request_transfer& transfer) const;
  /// Returns the settings after this member has restarted, or null if they stay. The restart of the most
  /// preferred member ends the pause, because that is what an operator moves the leader away for.
  settings_ptr after_restart(replica_id member) const;

 private:
  const cluster::member* first_member() const;
  std::string transfers_setting(std::string_view name) const;
  std::vector<wall_time> read_times(std::string_view setting) const;
  settings_ptr with_times(std::string_view setting, const std::vector<wall_time>& times) const;

  const cluster::cluster_state& cluster_;
  const replicated_settings& settings_;
  std::vector<std::string_view> names_;
};

} // namespace troupe::store
