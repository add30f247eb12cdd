#pragma once
// The attempts of the clients of foreign replicas, as operations of a history.

#include "testkit/check/history/history.hpp"
#include "testkit/check/trace/requests.hpp"

#include <cstdint>
#include <string>
#include <unordered_map>
#include <vector>

namespace troupe::trace {

/// Any attempt may have taken effect, so each is an operation of its own.
struct client_attempt {
  /// Its times are those of the client. A put that was redirected or failed has an unknown completion.
  history::operation operation;
  std::uint64_t request = 0; ///< record ids
  std::uint64_t reply = 0;   ///< 0 if no reply reached the client
  std::string answer;        ///< the reply's type, such as `ok`, `redirect` or `error 11`
};

/// Understands the course's messages and Maelstrom's, and ignores records without a body.
class client_attempts {
 public:
  explicit client_attempts(const request_list& requests);
  /// In the order in which they were sent.
  const std::vector<client_attempt>& attempts() const { return attempts_; }
  /// Returns null if the client sent no such request.
  const client_attempt* find(const std::string& client, const std::string& mid) const;

 private:
  std::vector<client_attempt> attempts_;
  std::unordered_map<std::string, std::size_t> positions_; ///< by client and MID
};

} // namespace troupe::trace
