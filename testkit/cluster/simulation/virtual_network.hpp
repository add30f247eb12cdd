#pragma once
// A simulated network for replicas and clients.

#include "protocol/random_source.hpp"
#include "testkit/cluster/simulation/network_links.hpp"

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace troupe::testkit {

/// What the network did with a message.
enum class delivery_status { sent, lost, duplicated, partitioned, held };

/// Returns the enumerator's name.
std::string_view to_string(delivery_status status);

struct network_options {
  bool can_hold = true;           ///< false for connections, which must keep their order
  bool has_clients = true;        ///< whether clients have links of their own
  std::uint64_t rng_stream = 104; ///< distinct from the other streams of the seed
};

/// Decides whether and when each message arrives. The program performs the delivery.
class virtual_network {
 public:
  /// What happens to one message.
  struct transit {
    delivery_status status;
    instant arrival = never;      ///< `never` if it is dropped or held
    instant copy_arrival = never; ///< of its duplicate, which may overtake it
    instant earliest() const { return std::min(arrival, copy_arrival); }
  };

  virtual_network(std::size_t replicas, network_options options, std::uint64_t seed)
      : links(replicas, options.can_hold, options.has_clients), rng_(seed, options.rng_stream) {}

  network_links links;

  void add_replica();
  void on_change(std::function<void()> hook) { links.on_change_ = std::move(hook); }
  void on_take(std::function<void(const network_links::held_message&)> hook) {
    links.on_take_ = std::move(hook);
  }

  /// Sends a message, subject to the faults of its link.
  transit send(replica_id from, replica_id to, std::string_view bytes, instant now);

  /// Partitions `inside` from the rest of `replicas`, and from later ones. Throws `usage_error` unless it is
  /// a proper part of them.
  void isolate(const std::vector<replica_id>& inside, const std::vector<replica_id>& replicas);
  /// Like `held`, but valid only until the next message is sent or taken.
  const std::vector<network_links::held_message>& held_view() const { return links.held_; }

  using node_namer = std::function<std::string(replica_id)>;
  /// Describes the links that are cut, such as `0000 from 0001 0002; 0003 to 0004`. Empty if there are none.
  std::string describe_cuts(const node_namer& name_of) const;
  /// Describes the qualities that differ from the default, such as `replicas: 10 % loss`. Empty if none does.
  std::string describe_qualities(const node_namer& name_of) const;

 private:
  using direction = network_links::direction;
  instant arrival_time(direction link, const link_quality& params, std::size_t bytes, instant now);

  random_source rng_;
  std::map<direction, instant> busy_until_; ///< the end of the last transmission, if bandwidth is limited
  std::uint64_t sent_ = 0;
};

} // namespace troupe::testkit
