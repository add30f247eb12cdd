#pragma once
// How a client of a living cluster reaches whoever takes writes there.

#include "testkit/check/live/lists.hpp"

#include <hiredis/hiredis.h>

#include <chrono>
#include <memory>
#include <string_view>

namespace troupe::check {

struct cluster {
  std::vector<std::string> addresses; ///< HOST:PORT
  std::string service; ///< empty: these are the servers themselves; else sentinels that know where it is
  std::string password;
};

struct deleter {
  void operator()(redisContext* c) const { redisFree(c); }
  void operator()(redisReply* r) const { freeReplyObject(r); }
};
using reply_ptr = std::unique_ptr<redisReply, deleter>;

/// Connected to one of the servers that take writes; to the next one whenever something is wrong with it.
class connection {
 public:
  connection(const cluster& c, std::size_t first) : cluster_(c), next_(first) {}

  /// Whom it is connected to.
  const std::string& server() const { return server_; }

  /// Null: the outcome is not known.
  reply_ptr ask(const std::vector<std::string_view>& words);
  bool is_connected();
  void leave();

 private:
  bool dial(const std::string& address);
  bool follow_sentinel();
  void connect();
  void give_up();

  const cluster& cluster_;
  std::size_t next_;
  std::string server_;
  std::unique_ptr<redisContext, deleter> context_;
};

live::outcome outcome_of(const reply_ptr& r);

} // namespace troupe::check
