#pragma once
// The clients of runs that are checked for linearizability. Unlike the course's, they may share keys, they
// time out, and they expect no particular value.

#include "testkit/course/client_pool.hpp"
#include "testkit/course/run_log.hpp"

#include <array>
#include <map>
#include <set>
#include <unordered_map>

namespace troupe::course {

/// Each attempt is an operation of its own, and writes a value of its own. The course's protocol does not say
/// that `fail` and `redirect` are final, so a put without `ok` may take effect at any later time.
class chaos_clients : public client_pool {
 public:
  /// `config` must have a workload. It and `log` must outlive this object.
  chaos_clients(const scenario& config, std::uint64_t seed, run_log& log);

  std::optional<outgoing_request> issue(const planned_request& request, const std::vector<replica_id>& alive,
                                        instant now) override;
  std::optional<outgoing_request> receive(const json::envelope& message, replica_id from,
                                          const std::vector<replica_id>& alive, instant now) override;
  /// Does nothing: a client that stays with a deposed leader finds stale reads.
  void forget_leader() override {}
  /// Also checks linearizability, and that the final requests were answered.
  void finish(instant start, std::size_t unsent) override;
  history::operations history() const override { return history_; }

  /// Makes one attempt of the request due, which goes to this replica. Skips a get as `issue` does.
  void issue_once(const planned_request& request, replica_id to, bool names_leader, instant now);

  /// When `send_due` has to be called; `never` if no request is open.
  instant next_due() const { return timers_.empty() ? never : timers_.begin()->first; }
  /// Sends the attempt that is due first, unless its request is given up. Precondition: one is due.
  std::optional<outgoing_request> send_due(const std::vector<replica_id>& alive, instant now);

  /// Call when the faults have ended. From then on, the clients repeat one put until it is acknowledged, and
  /// then read every key.
  void begin_final_requests(instant now);
  /// Whether all final requests have been answered.
  bool is_done() const { return healed_at_ != never && timers_.empty(); }

 private:
  struct request_state {
    planned_request plan;
    bool is_final = false;
    bool is_answered = false;
    std::uint64_t attempts = 0;
    bool awaits_reply = false;
    instant due = never;                 ///< of the next attempt
    std::optional<replica_id> only_to{}; ///< see `issue_once`
  };
  struct attempt_state {
    std::size_t request = 0;
    std::uint64_t number = 0;  ///< within the request, from 1
    std::size_t operation = 0; ///< index in the history
    replica_id client = no_replica;
    replica_id answered_by = no_replica;
  };
  struct key_state {
    std::size_t first_client = 0;
    bool is_shared = false;
    std::optional<std::string> last_seen; ///< set once a put is acknowledged
  };

  bool skips(const planned_request& request);
  void add(request_state request, instant due);
  void schedule(std::size_t request, instant due);
  replica_id choose_client_id(std::size_t client);
  replica_id choose_replica(const request_state& request, const std::vector<replica_id>& alive,
                            random_source& rng) const;
  std::string encode(const history::operation& operation, replica_id client, replica_id to) const;
  bool complete(history::operation& operation, const json::envelope& reply, instant now) const;
  void on_answered(std::size_t request, const history::operation& operation, instant now);
  void on_rejected(const attempt_state& attempt, const json::envelope& reply, replica_id from, instant now);
  void check_for_stall(instant now);
  void check_linearizability();
  void check_progress(instant now);

  const scenario& config_;
  std::uint64_t seed_;
  run_log& log_;
  std::array<replica_id, client_count> hints_; ///< the replica that each client asks
  std::set<replica_id> waiting_ids_;           ///< Maelstrom's clients that have a request open
  std::map<std::string, key_state> keys_;
  std::vector<request_state> requests_;
  std::unordered_map<std::string, attempt_state> attempts_; ///< by MID
  history::operations history_;
  std::set<std::pair<instant, std::size_t>> timers_; ///< one for each open request
  instant healed_at_ = never;
  std::optional<instant> last_answer_;         ///< to a request that had none before
  std::set<std::int64_t> seconds_without_put_; ///< in which puts were sent since the last acknowledged one
};

} // namespace troupe::course
