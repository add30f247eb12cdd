#pragma once
// A simulated network for replicas and clients. Each direction of each link can independently drop,
// duplicate, delay, reorder and throttle messages, or be cut.

#include "protocol/random_source.hpp"
#include "protocol/types.hpp"

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace troupe::testkit {

/// Properties of one direction of a link.
struct link_quality {
  double loss = 0;      ///< drop probability, 0 to 1
  double duplicate = 0; ///< duplication probability, 0 to 1
  /// The latency is `delay` plus a uniformly random part of `jitter`, so messages can be reordered.
  duration delay = std::chrono::microseconds(20);
  duration jitter = std::chrono::microseconds(20);
  double spike_probability = 0; ///< probability of a latency spike
  duration max_spike{0};        ///< maximum extra latency of a spike
  std::uint64_t bandwidth = 0;  ///< bytes per second; 0: unlimited
};

/// The lowest client id.
inline constexpr replica_id first_client{0xC000};
constexpr bool is_client(replica_id id) { return id >= first_client && id != no_replica; }

/// What the network did with a message.
enum class delivery_status { sent, lost, duplicated, partitioned, held };

/// Returns the enumerator's name.
std::string_view to_string(delivery_status status);

/// Decides whether and when each message arrives. The owner performs the delivery.
class virtual_network {
 public:
  /// Called at send time, once for each copy to deliver.
  using deliver_hook =
      std::function<void(replica_id from, replica_id to, std::string bytes, instant arrival)>;
  /// Called at send time, once for each message.
  using status_hook =
      std::function<void(replica_id from, replica_id to, std::string_view bytes, delivery_status)>;

  virtual_network(random_source rng, deliver_hook deliver)
      : rng_(std::move(rng)), deliver_(std::move(deliver)) {}
  void on_delivery_status(status_hook hook) { on_status_ = std::move(hook); }
  /// For the status hook: when the message's first copy arrives, or `never` if it is dropped or held.
  instant current_arrival() const { return current_arrival_; }

  /// Set the defaults for links between replicas and for client links, respectively.
  void set_quality(link_quality params) { quality_ = params; }
  void set_client_quality(link_quality params) { client_quality_ = params; }
  /// Overrides one direction of one link; nullopt restores the default.
  void set_quality(replica_id from, replica_id to, std::optional<link_quality> params) {
    links_[{from, to}].quality_override = params;
  }
  const link_quality& quality(replica_id from, replica_id to) const;

  /// Drops all further messages from `from` to `to`.
  void cut_one_way(replica_id from, replica_id to) { cuts_.emplace(from, to); }
  void cut(replica_id a, replica_id b);
  /// Partitions `inside` from those nodes of `outside` that are not also in `inside`.
  void cut(const std::vector<replica_id>& inside, const std::vector<replica_id>& outside);
  void heal_one_way(replica_id from, replica_id to) { cuts_.erase({from, to}); }
  /// Restores all cut links.
  void heal() { cuts_.clear(); }
  bool is_cut(replica_id from, replica_id to) const { return cuts_.contains({from, to}); }

  void send(replica_id from, replica_id to, std::string_view bytes, instant now);

  // ---- manual delivery

  struct held_message {
    std::uint64_t number = 0; ///< send order, from 1
    replica_id from;
    replica_id to;
    std::string bytes;
  };
  /// While enabled, messages are queued in `held` instead of being delivered. Client traffic is exempt unless
  /// `include_clients` is set.
  void hold(bool enabled, bool include_clients = true) {
    holding_ = enabled;
    holding_clients_ = enabled && include_clients;
  }
  const std::vector<held_message>& held() const { return held_; }
  /// Removes a message from `held`. Precondition: it exists.
  held_message take(std::uint64_t number);

 private:
  struct link {
    std::optional<link_quality> quality_override;
    instant busy_until{}; ///< end of the last transmission, if bandwidth is limited
  };
  void notify(replica_id from, replica_id to, std::string_view bytes, delivery_status status) {
    if (on_status_)
      on_status_(from, to, bytes, status);
  }
  instant arrival_time(link& state, const link_quality& params, std::size_t bytes, instant now);

  random_source rng_;
  deliver_hook deliver_;
  status_hook on_status_;
  link_quality quality_;
  link_quality client_quality_;
  std::map<std::pair<replica_id, replica_id>, link> links_;
  std::set<std::pair<replica_id, replica_id>> cuts_;
  bool holding_ = false;
  bool holding_clients_ = false;
  std::uint64_t sent_ = 0;
  instant current_arrival_ = never;
  std::vector<held_message> held_;
};

} // namespace troupe::testkit
