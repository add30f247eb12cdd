#pragma once
// The faults of a simulated network. Each direction of each link can independently drop, duplicate, delay,
// reorder and throttle messages, or be cut.

#include "troupe/protocol/types.hpp"

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace troupe::testkit {

/// Properties of one direction of a link. Each duration is from 0 to one day. The connections of nodes hide
/// duplicates and reordering, as TCP does, and turn a loss into a delay of 200 ms.
struct link_quality {
  double loss = 0;      ///< drop probability, 0 to 1
  double duplicate = 0; ///< duplication probability, 0 to 1
  /// The latency is `delay` plus a uniformly random part of `jitter`, so messages can be reordered.
  duration delay = std::chrono::microseconds(20);
  duration jitter = std::chrono::microseconds(20);
  double spike_probability = 0; ///< probability of a latency spike
  duration max_spike{0};        ///< maximum extra latency of a spike
  std::uint64_t bandwidth = 0;  ///< bytes per second; 0: unlimited
  bool operator==(const link_quality&) const = default;
};

/// The lowest client id.
inline constexpr replica_id first_client{0xC000};
constexpr bool is_client(replica_id id) { return id >= first_client && id != no_replica; }

/// The links between replicas, and between replicas and clients. A function throws `usage_error` if an id is
/// neither a replica's nor a client's, or if a `link_quality` is out of range.
class network_links {
 public:
  network_links(const network_links&) = delete;
  network_links& operator=(const network_links&) = delete;

  /// Sets the default for links between replicas.
  void set_quality(link_quality params);
  /// Sets the default for links between replicas and clients. Throws for nodes, which have no such links.
  void set_client_quality(link_quality params);
  /// Overrides one direction of one link; nullopt restores the default.
  void set_quality(replica_id from, replica_id to, std::optional<link_quality> params);
  /// Returns the current properties of one direction of a link.
  link_quality quality(replica_id from, replica_id to) const;

  /// Drops all further messages from `from` to `to`. A replica sends none to itself.
  void cut_one_way(replica_id from, replica_id to);
  /// Cuts both directions. Throws if `a` and `b` are the same.
  void cut(replica_id a, replica_id b);
  /// Partitions `inside` from those nodes of `outside` that are not also in `inside`. Throws if that would
  /// cut no link.
  void cut(const std::vector<replica_id>& inside, const std::vector<replica_id>& outside);
  /// Restores one direction of a link, if it is cut.
  void heal_one_way(replica_id from, replica_id to);
  /// Restores all links that are cut.
  void heal();
  /// Whether messages from `from` to `to` are dropped because of a cut.
  bool is_cut(replica_id from, replica_id to) const;

  // ---- manual delivery

  struct held_message {
    std::uint64_t number = 0; ///< send order, from 1
    replica_id from;
    replica_id to;
    std::string bytes;
  };
  /// Begins or ends queuing messages in `held` instead of delivering them. Client traffic is exempt unless
  /// `include_clients` is set. Throws for nodes and servers, whose connections must keep their order.
  void hold(bool enabled, bool include_clients = true);
  /// Returns a copy of the queued messages, oldest first.
  std::vector<held_message> held() const { return held_; }
  /// Removes a message from the queue, and returns it. Throws if it is not there.
  held_message take(std::uint64_t number);

  /// Calls `changes`. A trace shows only their result.
  void change_at_once(const std::function<void()>& changes);

 private:
  friend class virtual_network;

  network_links(std::size_t replicas, bool can_hold, bool has_clients)
      : replicas_(replicas), can_hold_(can_hold), has_clients_(has_clients) {}

  bool holds(replica_id from, replica_id to) const {
    return is_client(from) || is_client(to) ? holding_clients_ : holding_;
  }
  /// Like `cut` with two lists. `call` begins an error message.
  void partition(const std::vector<replica_id>& inside, const std::vector<replica_id>& outside,
                 const char* call);
  void notify_change() const;
  void check_link(replica_id from, replica_id to, const char* call = __builtin_FUNCTION()) const;
  void check_has_clients(const char* call) const;

  using direction = std::pair<replica_id, replica_id>;
  std::vector<held_message> held_;
  std::function<void()> on_change_; ///< of the cuts or of a quality
  std::function<void(const held_message&)> on_take_;
  link_quality quality_;
  link_quality client_quality_;
  std::map<direction, link_quality> overrides_;
  std::set<direction> cuts_;
  std::set<replica_id> isolated_; ///< until `heal`, they are also cut from each replica that is added
  std::size_t replicas_;
  bool can_hold_;
  bool has_clients_;
  bool holding_ = false;
  bool holding_clients_ = false;
};

} // namespace troupe::testkit
