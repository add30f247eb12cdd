#pragma once
// The course's eight simulated clients, which generate requests and validate replies.

#include "testkit/course/client_pool.hpp"
#include "testkit/course/run_log.hpp"

#include <array>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

namespace troupe::course {

/// Each client writes only its own keys and remembers the values of acknowledged puts. It retries only after
/// a redirect or fail, never on a timeout.
class clients : public client_pool {
 public:
  /// A request that is retried this many times is reported as a redirect loop.
  static constexpr std::uint64_t redirect_loop_retries = 100;

  /// @param mix  the probability that a request is a get, from 0 to 1
  /// @param log  must outlive this object
  /// @param attempt_seed  if set, MIDs and replicas come from `attempt_choices` instead of `rng`
  clients(double mix, random_source rng, run_log& log, std::optional<std::uint64_t> attempt_seed = {});

  /// Generates a request from a random client. If the client has no keys yet, a get becomes a put and counts
  /// as not generated. Returns nullopt if no replica is alive.
  /// @param planned  the request's time in the scenario
  std::optional<outgoing_request> generate(const std::vector<replica_id>& alive, instant now,
                                           duration planned = {});
  std::optional<outgoing_request> issue(const planned_request& request, const std::vector<replica_id>& alive,
                                        instant now) override;
  /// Retries at once after a redirect or fail.
  std::optional<outgoing_request> receive(const json::envelope& message, replica_id from,
                                          const std::vector<replica_id>& alive, instant now) override;
  void forget_leader() override;
  /// Records the unanswered requests, and classifies `unsent` further requests as gets or puts.
  void finish(instant start, std::size_t unsent) override;
  history::operations history() const override;
  /// The requests so far. Given as a workload, they repeat the run.
  std::vector<planned_request> workload() const;

 private:
  struct client_state {
    replica_id id;
    replica_id leader = no_replica;
    std::vector<std::string> keys; ///< acknowledged keys, in insertion order
    std::unordered_map<std::string, std::string> expected_values;
  };
  struct request_state {
    std::size_t client = 0;
    bool is_put = false;
    std::string key;
    std::string value; ///< puts only
    duration planned{0};
    std::uint64_t retries = 0;
    bool answered = false;               ///< received an ok
    std::string mid;                     ///< MID of the latest attempt
    instant call_time;                   ///< time of the first attempt
    instant reply_time;                  ///< time of the ok
    std::optional<std::string> result{}; ///< gets only
  };
  enum class attempt_state { pending, succeeded, rejected };
  /// One transmission of a request, with its own MID.
  struct request_attempt {
    std::size_t request = 0;
    instant sent;
    replica_id replica = no_replica;
    attempt_state state = attempt_state::pending;
  };

  std::optional<outgoing_request> send(std::size_t request, const std::vector<replica_id>& alive,
                                       instant now);
  std::optional<outgoing_request> complete_attempt(request_attempt& attempt, const json::envelope& message,
                                                   replica_id from, const std::vector<replica_id>& alive,
                                                   instant now);
  void on_ok(request_state& request, const json::envelope& message, replica_id from, instant now);
  void check_value(const request_state& request, const json::envelope& message, replica_id from, instant now);
  void reject(replica_error kind, const json::envelope& message, replica_id from, instant now);
  std::string new_mid(random_source& rng) const;

  double mix_;
  random_source rng_;
  run_log& log_;
  std::optional<std::uint64_t> attempt_seed_;
  std::array<client_state, client_count> clients_;
  std::vector<request_state> requests_;
  std::unordered_map<std::string, request_attempt> attempts_; ///< by MID
  std::optional<instant> last_ok_;                            ///< initially the time of the first request
};

} // namespace troupe::course
