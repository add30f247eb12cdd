#pragma once
// Models message latency in virtual time, where computation is otherwise free. The values are estimates; see
// docs/simulator.md.

#include "protocol/random_source.hpp"
#include "protocol/types.hpp"

#include <vector>

namespace troupe::course {

struct cost_model {
  /// Delay from a send until an idle receiver wakes up: `latency` plus a random value up to `jitter`.
  /// Messages sent in between arrive in the same batch.
  duration latency = std::chrono::microseconds(20);
  duration jitter = std::chrono::microseconds(20);
  /// The simulator's time to read one datagram or send one request.
  duration simulator_cost = std::chrono::microseconds(15);
  /// A replica's time to process one datagram, including the reply.
  duration replica_cost = std::chrono::microseconds(30);
};

/// Computes delivery times between the replicas and the simulator. Like local sockets, the links are lossless
/// and FIFO.
class delay_model {
 public:
  delay_model(const cost_model& costs, std::size_t replicas, random_source rng)
      : costs_(costs), rng_(std::move(rng)), out_(replicas), in_(replicas) {}

  /// When the simulator can read a message sent at `sent`.
  instant to_simulator(replica_id from, instant sent);
  /// When the replica has processed a message sent at `sent`. A batch includes all messages sent before it
  /// starts.
  instant to_replica(replica_id to, instant sent);
  duration simulator_cost() const { return costs_.simulator_cost; }

 private:
  duration sample_latency();

  cost_model costs_;
  random_source rng_;
  struct batch {
    instant start; ///< start of the latest batch, possibly in the future
    instant end;
  };
  std::vector<instant> out_;
  std::vector<batch> in_;
};

} // namespace troupe::course
