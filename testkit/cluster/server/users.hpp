#pragma once
// Programs that use a server in chaos runs. Each notices when it is told what cannot be.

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

/// It asks on when it has all answers.
class user {
 public:
  /// @param broken  takes the rules that were broken, in words
  user(virtual_servers& s, std::vector<std::string>& broken) : server_(s), broken_(broken) {}
  virtual ~user() = default;

  /// Also again: then what was not answered never will be.
  void connect(replica_id to);
  replica_id server() const { return at_; }
  /// Reads its answers, and asks for more if it may.
  virtual void turn(bool may_ask);
  bool is_waiting() const { return !expected_.empty(); }

 protected:
  using words = std::vector<std::string>;
  using answer_hook = std::function<void(std::string_view answer)>;

  virtual void ask() = 0;
  virtual void lose_answers() {}

  void say(const words& command, answer_hook then = nullptr);
  /// Sends something that has one answer.
  void send(std::string_view bytes, answer_hook then = nullptr);
  /// What was said so far.
  void hand_over();
  void violate(std::string what) { broken_.push_back(std::move(what)); }
  virtual_servers::client_number number() const { return number_; }

  virtual_servers& server_; // NOLINT(misc-non-private-member-variables-in-classes)

 private:
  std::vector<std::string>& broken_;
  replica_id at_;
  virtual_servers::client_number number_ = 0;
  std::deque<answer_hook> expected_; ///< one for each answer
  std::string input_, output_;
};

inline constexpr auto own_database = "5"; ///< where random commands change nothing

/// What the clients know together that count.
struct count {
  std::int64_t known = 0;
  std::int64_t perhaps = 0; ///< whose answers were lost, or say that nobody knows
};

/// A lock that clients fight for, as far as they know.
struct lock {
  instant asked_at, answered_at;
  duration lasts;
  std::uint64_t life = 0;    ///< of the server; 0: nobody knows who holds it
  std::size_t era = 0;       ///< when it was asked for
  int waiting = 0;           ///< who has asked for it and not read the answer
  bool is_contended = false; ///< several have been waiting: nobody knows whose answer came first
};

/// What the users of a run have in common. It outlives them.
struct common {
  virtual_servers& server;
  std::vector<std::string>& broken;
  random_source& random;
  chaos::count transactions; ///< that have counted
  chaos::count increments;   ///< with INCR
  chaos::lock lock;
};

/// Says any commands from the table, many at a time, and now and then one that is too long.
std::unique_ptr<user> any_user(common& c);
/// Counts with INCR, and as programs do that have none: WATCH, GET, and SET in a transaction.
std::unique_ptr<user> counting_user(common& c);
/// Takes a lock whenever it is free, and never gives it back: its time has to end it, and nothing else.
std::unique_ptr<user> locking_user(common& c);
/// Writes notes that end soon and reads them back, at once and in a transaction.
/// @param name  nobody else's
std::unique_ptr<user> noting_user(common& c, const std::string& name);
/// Asks for much and reads nothing until it may not ask any more.
std::unique_ptr<user> deaf_user(common& c);

/// The number that the text begins with; 0: there is none.
std::int64_t leading_number(std::string_view text);

} // namespace troupe::chaos
