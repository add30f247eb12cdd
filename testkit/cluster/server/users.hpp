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

namespace troupe::chaos {

/// A closed-loop client: sends its next pipeline once all replies have arrived.
class user {
 public:
  /// @param violations  receives the violations; must outlive the workload
  user(virtual_servers& s, std::vector<std::string>& broken) : server_(s), broken_(broken) {}
  virtual ~user() = default;

  /// Connects or reconnects. Pending replies are lost.
  void connect(replica_id to);
  replica_id server() const { return at_; }
  /// Processes replies, then sends more commands if `may_send` is set and none is pending.
  virtual void turn(bool may_ask);
  bool is_waiting() const { return !expected_.empty(); }

 protected:
  using words = std::vector<std::string>;
  using answer_hook = std::function<void(std::string_view answer)>;

  virtual void ask() = 0;
  virtual void lose_answers() {}

  void say(const words& command, answer_hook then = nullptr);
  /// Buffers raw bytes that produce exactly one reply.
  void send(std::string_view bytes, answer_hook then = nullptr);
  /// Sends the buffered commands.
  void hand_over();
  void violate(std::string what) { broken_.push_back(std::move(what)); }
  virtual_servers::client_number number() const { return number_; }

  virtual_servers& server_; // NOLINT(misc-non-private-member-variables-in-classes)

 private:
  std::vector<std::string>& broken_;
  replica_id at_;
  virtual_servers::client_number number_ = 0;
  std::deque<answer_hook> expected_; ///< one per pending reply
  std::string input_, output_;
};

inline constexpr auto own_database = "5"; ///< not modified by the random commands

/// The increments of all clients, which bound a counter's value.
struct count {
  std::int64_t known = 0;
  std::int64_t perhaps = 0; ///< the reply was lost or was TIMEOUT
};

/// The clients' shared knowledge of the lock.
struct lock {
  instant asked_at, answered_at;
  duration lasts;
  std::uint64_t life = 0;    ///< the cluster's start_count() at acquisition; 0: holder unknown
  std::size_t era = 0;       ///< clock_epoch() at request time
  int waiting = 0;           ///< acquisition attempts in flight
  bool is_contended = false; ///< attempts overlapped, so their order is unknown
};

/// State shared by the workloads of a run. Must outlive them.
struct common {
  virtual_servers& server;
  std::vector<std::string>& broken;
  random_source& random;
  chaos::count transactions; ///< increments by WATCH and MULTI
  chaos::count increments;   ///< increments by INCR
  chaos::lock lock;
};

/// Pipelines random commands, and occasionally sends an oversized one.
std::unique_ptr<user> any_user(common& c);
/// Increments one counter with INCR and another with an optimistic transaction (WATCH, GET, SET).
std::unique_ptr<user> counting_user(common& c);
/// Acquires a lock with SET NX PX and never releases it. The lock must expire neither early nor late.
std::unique_ptr<user> locking_user(common& c);
/// Writes keys with short TTLs and reads them back, directly and in a transaction.
/// @param name  must be unique; becomes part of the keys
std::unique_ptr<user> noting_user(common& c, const std::string& name);
/// Requests large replies and reads none until the run ends, to exercise backpressure.
std::unique_ptr<user> deaf_user(common& c);

/// Parses the integer at the start of `text`; 0 if there is none.
std::int64_t leading_number(std::string_view text);

} // namespace troupe::chaos
