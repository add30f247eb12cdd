#pragma once
// Client workloads for server chaos runs. Each one checks the replies it receives.

#include "store/random_source.hpp"
#include "testkit/cluster/server/virtual_servers.hpp"

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::testkit::chaos {

/// A closed-loop client: sends its next pipeline once all replies have arrived.
class workload {
 public:
  /// @param violations  receives the violations; must outlive the workload
  workload(virtual_servers& servers, std::vector<std::string>& violations)
      : servers_(servers), violations_(violations) {}
  virtual ~workload() = default;

  /// Connects or reconnects. Pending replies are lost.
  void connect(replica_id to);
  replica_id node() const { return node_; }
  /// Processes replies, then sends more commands if `may_send` is set and none is pending.
  virtual void poll(bool may_send);
  bool is_waiting() const { return !pending_.empty(); }

 protected:
  using arg_list = std::vector<std::string>;
  using reply_callback = std::function<void(std::string_view reply)>;

  virtual void send_next() = 0;
  virtual void on_replies_lost() {}

  void send_command(const arg_list& command, reply_callback on_reply = nullptr);
  /// Buffers raw bytes that produce exactly one reply.
  void send(std::string_view bytes, reply_callback on_reply = nullptr);
  /// Sends the buffered commands.
  void flush();
  void add_violation(std::string violation) { violations_.push_back(std::move(violation)); }
  virtual_servers::client_number client_id() const { return client_id_; }

  virtual_servers& servers_; // NOLINT(misc-non-private-member-variables-in-classes)

 private:
  std::vector<std::string>& violations_;
  replica_id node_;
  virtual_servers::client_number client_id_ = 0;
  std::deque<reply_callback> pending_; ///< one per pending reply
  std::string input_, output_;
};

inline constexpr auto reserved_database = "5"; ///< not modified by the random commands

/// The increments of all clients, which bound a counter's value.
struct counter_bounds {
  std::int64_t acknowledged = 0;
  std::int64_t indeterminate = 0; ///< the reply was lost or was TIMEOUT
};

/// The expected state of the lock, shared by all lock workloads.
struct lock_model {
  instant sent_at, replied_at;
  duration ttl;
  std::uint64_t start_count = 0; ///< the cluster's start_count() at acquisition; 0: holder unknown
  std::size_t clock_epoch = 0;   ///< clock_epoch() at request time
  int waiting = 0;               ///< acquisition attempts in flight
  bool is_contended = false;     ///< attempts overlapped, so their order is unknown
};

/// State shared by the workloads of a run. Must outlive them.
struct shared_state {
  virtual_servers& servers;
  std::vector<std::string>& violations;
  store::random_source& rng;
  chaos::counter_bounds transactions; ///< increments by WATCH and MULTI
  chaos::counter_bounds increments;   ///< increments by INCR
  chaos::lock_model lock;
};

/// Pipelines random commands, and occasionally sends an oversized one.
std::unique_ptr<workload> make_random_workload(shared_state& shared);
/// Increments one counter with INCR and another with an optimistic transaction (WATCH, GET, SET).
std::unique_ptr<workload> make_counter_workload(shared_state& shared);
/// Acquires a lock with SET NX PX and never releases it. The lock must expire neither early nor late.
std::unique_ptr<workload> make_lock_workload(shared_state& shared);
/// Writes keys with short TTLs and reads them back, directly and in a transaction.
/// @param name  must be unique; becomes part of the keys
std::unique_ptr<workload> make_read_write_workload(shared_state& shared, const std::string& name);
/// Requests large replies and reads none until the run ends, to exercise backpressure.
std::unique_ptr<workload> make_slow_reader_workload(shared_state& shared);

/// Parses the integer at the start of `text`; 0 if there is none.
std::int64_t leading_number(std::string_view text);

} // namespace troupe::testkit::chaos
