#pragma once
// What a simulation needs from its clients, whether they follow the course's rules or those of chaos runs.

#include "actors/json/simulator_codec.hpp"
#include "protocol/random_source.hpp"
#include "testkit/check/history/history.hpp"
#include "testkit/course/scenario.hpp"

#include <optional>
#include <string>
#include <vector>

namespace troupe::course {

inline constexpr std::uint16_t first_client = 0xC000;

constexpr replica_id client_id(std::size_t index) {
  return {static_cast<std::uint16_t>(first_client + index)};
}
/// A client of Maelstrom has one request open, so each client of a workload has many ids there: its own
/// index, plus the multiples of `client_count`.
inline constexpr std::size_t max_client_ids = 2'000 * client_count;

constexpr bool is_client(replica_id id) {
  return id.value >= first_client && id.value < first_client + max_client_ids;
}
/// The index of the workload's client that uses this id.
constexpr std::size_t client_index(replica_id id) {
  return static_cast<std::size_t>(id.value - first_client) % client_count;
}

/// The random choices for one attempt of the request that is planned for `time`. They stay the same when
/// other requests are removed, which lets more failures survive shrinking.
inline random_source attempt_choices(std::uint64_t seed, duration time, std::uint64_t attempt) {
  return {seed + static_cast<std::uint64_t>(time.count()), (std::uint64_t{1} << 32U) + attempt};
}

/// An encoded request and its destination.
struct outgoing_request {
  replica_id to;
  std::string bytes;
  replica_id from = no_replica;
  std::uint64_t retries = 0; ///< the number of earlier attempts
};

/// In all functions, `alive` lists the replicas that a request may go to. If it is empty, nothing is sent.
class client_pool {
 public:
  virtual ~client_pool() = default;

  /// Starts a request of an explicit workload. Except for Maelstrom, skips a get of a key without an
  /// acknowledged put, because the course never asks a replica for one.
  virtual std::optional<outgoing_request> issue(const planned_request& request,
                                                const std::vector<replica_id>& alive, instant now) = 0;
  /// Handles a reply from a replica. Returns a retry that is due at once.
  virtual std::optional<outgoing_request> receive(const json::envelope& message, replica_id from,
                                                  const std::vector<replica_id>& alive, instant now) = 0;
  /// Is called when the course's simulator makes its clients forget the leader.
  virtual void forget_leader() = 0;
  /// Completes the statistics. `unsent` requests were planned, but the run has ended before.
  virtual void finish(instant start, std::size_t unsent) = 0;
  /// The operations of all clients, for the linearizability checker.
  virtual history::operations history() const = 0;
};

} // namespace troupe::course
