#pragma once
// Extracts what clients asked and were told from the network records of foreign replicas.

#include "testkit/check/history/history.hpp"
#include "testkit/trace/reader.hpp"

#include <cstdint>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

namespace troupe::trace {

/// Client ids are C000 and up.
bool is_client_id(std::string_view id);
/// Whether the record is a message that the network did not drop.
bool is_delivered(const trace_record& record);
/// Whether the record is a network record with a message body.
bool has_body(const trace_record& record);

/// One request. A retry has another MID, and is another attempt.
struct client_attempt {
  /// Its times are those of the client. A put that was redirected or failed has an unknown completion.
  history::operation operation;
  std::uint64_t request = 0; ///< record ids
  std::uint64_t reply = 0;   ///< 0 if no reply reached the client
  std::string answer;        ///< the reply's type, such as `ok`, `redirect` or `error 11`
};

/// Understands the course's messages and Maelstrom's.
class attempt_collector {
 public:
  /// Ignores records without a body.
  void add(const trace_record& record);
  /// In the order of the requests.
  const std::vector<client_attempt>& attempts() const { return attempts_; }
  /// Returns null if the client sent no such request.
  const client_attempt* find(const std::string& client, const std::string& mid) const;

 private:
  void add_request(const trace_record& record);
  void add_reply(const trace_record& record);

  std::vector<client_attempt> attempts_;
  std::unordered_map<std::string, std::size_t> positions_; ///< by client and MID
};

} // namespace troupe::trace
