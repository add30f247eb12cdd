#pragma once
// Lets a caller steer a simulation's network and clients by what the replicas do.

#include "actors/json/simulator_codec.hpp"
#include "testkit/course/scenario.hpp"

#include <string>
#include <vector>

namespace troupe::course {

struct deliver {
  replica_id to;
  std::string bytes;
  replica_id from = no_replica; ///< a replica or a client
  instant sent = {};            ///< earlier than now if the message was delayed
  std::uint64_t serial = 0;     ///< counts the messages of a run; the copies of a broadcast share it
};

/// Can drop, delay and reorder the messages between replicas, and send requests. It cannot forge a message.
class adversary {
 public:
  /// Is sent once.
  struct request {
    replica_id to;
    planned_request plan;
    bool names_leader; ///< whether `leader` names the receiver, as after a redirect, or nobody
  };

  struct moves {
    std::vector<deliver> delivered;
    std::vector<deliver> dropped;
    std::vector<request> requests;
    std::vector<std::string> notes; ///< for the run's log
  };

  virtual ~adversary() = default;

  /// Takes over a message between replicas, until `take_moves` returns it.
  virtual void on_peer_message(deliver message) = 0;
  virtual void on_client_reply(const json::envelope& reply, instant now) = 0;
  /// Is first called when the scenario's `start_wait` is over, and then at `next_due`.
  virtual void on_time(instant now) = 0;
  virtual instant next_due() const = 0;
  /// Is called after each of the calls above.
  virtual moves take_moves() = 0;
  /// Once true, all faults end, and the run's final requests begin.
  virtual bool is_done() const = 0;
  /// The messages that it still holds.
  virtual std::vector<deliver> held() const = 0;
};

} // namespace troupe::course
