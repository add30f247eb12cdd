#pragma once
// What the servers of a cluster were asked, what they replied and which states they went through, checked
// against a replay of the committed log. The replay runs on one store that never restarts and builds every
// reply.

#include "server/resp/requests.hpp"
#include "testkit/check/replay/replay.hpp"

#include <map>

namespace troupe::store {
class replicated_store;
}

namespace troupe::testkit {

/// What a client has asked. The `command` of its observation only describes that, and the `reply` is RESP.
struct server_request {
  cluster::database_index database = 0;
  cluster::operation operation;
};

/// Whether a read may get this reply in this state. If the reply depends on the time or on chance, only its
/// type must match.
bool could_have_read(store::replicated_store& state, const server_request& request, std::string_view reply);

class server_history {
 public:
  struct checksum_sample {
    replica_id node;
    std::uint64_t value = 0;
    std::size_t used_bytes = 0; ///< derived from the state, and so not part of the checksum
  };
  struct logged_publication {
    log_index index;
    std::string channel, message;
  };
  struct outcome {
    std::vector<std::string> violations;
    std::vector<logged_publication> publications; ///< in log order
  };

  /// @param session  names the incarnation of the client's node
  /// @param max_staleness  in true time
  void on_requests(const std::string& session, const resp::request_batch& batch, instant now,
                   duration max_staleness);
  /// Returns a violation, or an empty string.
  std::string on_responses(const std::string& session, const resp::response_batch& batch);
  void on_checksum(log_index applied, checksum_sample sample) { checksums_.emplace(applied, sample); }

  /// For a cluster that was restored: the replay begins with this snapshot, which covers `index` entries.
  void begin_with(log_index index, std::string snapshot) {
    base_index_ = index;
    base_snapshot_ = std::move(snapshot);
  }

  /// Checks the replies, their order in real time and the checksums.
  /// @param log  the committed entries from index 1
  outcome check(std::span<const raft::entry_ptr> log, const std::vector<replica_id>& initial_members) const;

  const std::vector<replay::observation>& observations() const { return observations_; }

 private:
  struct position {
    std::size_t index = 0; ///< in `observations_`
    bool has_reply = false;
  };

  log_index base_index_;
  std::string base_snapshot_;
  std::vector<replay::observation> observations_;
  std::vector<server_request> requests_;            ///< one for each observation
  std::map<cluster::request_key, position> by_key_; ///< client ids are unique in a simulated cluster
  std::multimap<log_index, checksum_sample> checksums_;
  std::int64_t logical_clock_ = 0;                 ///< orders requests and replies, also within one instant
  std::map<instant, std::int64_t> clock_readings_; ///< `logical_clock_` at each instant that had requests
};

} // namespace troupe::testkit
