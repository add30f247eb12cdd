#pragma once
// What a node that stops leaves for its next run about the pops whose replies it has not sent. See
// server/docs/design/clients.md.

#include "protocol/fields.hpp"
#include "protocol/types.hpp"
#include "server/cluster/pop_id.hpp"

#include <cstdint>
#include <string>
#include <vector>

namespace troupe::router {

/// Elements that a pop has taken from one key, and that no client has got.
struct popped_elements {
  std::uint8_t database = 0;
  std::string key;
  wall_time expires_at = max_wall_time; ///< of the key, at the time of the pop
  std::string push;                     ///< the command that puts them back: LPUSH, RPUSH, ZADD or SADD
  std::vector<std::string> elements{};  ///< in the order of popping
  std::vector<std::string> scores{};    ///< one for each element of a sorted set
  /// Names the pending write that returns them, or is 0. In a `saved_pops`, it is that write's sequence
  /// number.
  std::uint64_t attempt = 0;
  std::uint32_t conflicts = 0; ///< the attempts that have found the key changed
  TROUPE_FIELDS("popped_elements", database, key, expires_at, push, elements, scores, attempt, conflicts);
};

/// The held pops of a session whose replies have not been sent.
struct unanswered_pops {
  cluster::pop_id after = 0;          ///< all with a higher id
  std::vector<cluster::pop_id> ids{}; ///< and these, which are sorted
  TROUPE_FIELDS("unanswered_pops", after, ids);
};

struct saved_pops {
  /// The session that the other fields are about, and then those of later runs that have returned nothing.
  /// If the node has had any other session since, that one may have returned the elements.
  std::vector<std::string> sessions{};
  log_index applied{};                    ///< the other fields reflect the entries up to here
  std::vector<std::uint64_t> sequences{}; ///< of the unapplied writes whose clients want a reply; sorted
  unanswered_pops held{};
  std::vector<popped_elements> owed{}; ///< the oldest pop first
  TROUPE_FIELDS("undelivered-pops", sessions, applied, sequences, held, owed);
};

} // namespace troupe::router
