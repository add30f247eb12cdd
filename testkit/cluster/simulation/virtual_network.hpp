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

/// Decides whether and when each message arrives. The owner performs the delivery.
class virtual_network final : public network_links {
 public:
  /// Called at send time, once for each copy to deliver.
  using deliver_hook =
      std::function<void(replica_id from, replica_id to, std::string bytes, instant arrival)>;
  /// Called at send time, once for each message.
  using status_hook =
      std::function<void(replica_id from, replica_id to, std::string_view bytes, delivery_status)>;

  /// What the owner sends. Only datagrams can be held, and nodes have no links to clients.
  enum class traffic { datagrams, streams, streams_of_nodes };

  virtual_network(std::size_t replicas, traffic kind, random_source rng, deliver_hook deliver)
      : network_links(replicas, kind == traffic::datagrams, kind != traffic::streams_of_nodes),
        rng_(std::move(rng)), deliver_(std::move(deliver)) {}
  using network_links::add_replica;
  void on_delivery_status(status_hook hook) { on_status_ = std::move(hook); }
  void on_change(std::function<void()> hook) { on_change_ = std::move(hook); }
  void on_take(std::function<void(const held_message&)> hook) { on_take_ = std::move(hook); }
  /// During and after `send`: when the message's first copy arrives, or `never` if it is dropped or held.
  instant current_arrival() const { return current_arrival_; }

  /// Sends a message, subject to the faults of its link.
  void send(replica_id from, replica_id to, std::string_view bytes, instant now);

  /// Partitions `inside` from the rest of `replicas`. Throws `usage_error` unless it is a proper part of
  /// them.
  void isolate(const std::vector<replica_id>& inside, const std::vector<replica_id>& replicas);
  /// Like `held`, but valid only until the next message is sent or taken.
  const std::vector<held_message>& held_view() const { return held_; }

  using node_namer = std::function<std::string(replica_id)>;
  /// Describes the links that are cut, such as `0000 from 0001 0002; 0003 to 0004`. Empty if there are none.
  std::string describe_cuts(const node_namer& name_of) const;
  /// Describes the qualities that differ from the default, such as `replicas: 10 % loss`. Empty if none does.
  std::string describe_qualities(const node_namer& name_of) const;

 private:
  void notify(replica_id from, replica_id to, std::string_view bytes, delivery_status status) {
    if (on_status_)
      on_status_(from, to, bytes, status);
  }
  instant arrival_time(direction link, const link_quality& params, std::size_t bytes, instant now);

  random_source rng_;
  deliver_hook deliver_;
  status_hook on_status_;
  std::map<direction, instant> busy_until_; ///< the end of the last transmission, if bandwidth is limited
  std::uint64_t sent_ = 0;
  instant current_arrival_ = never;
};

} // namespace troupe::testkit
