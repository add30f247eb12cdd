#pragma once
// Node-local callbacks for the effects of applied log entries.

#include "store/reply.hpp"

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

namespace troupe::kv {

enum class change : unsigned char {
  made,
  written, ///< the value was replaced or modified
  removed, ///< deleted, or its collection became empty
  taken,   ///< the source of a RENAME or MOVE
  got_end,
  lost_end,
  expired,
};

/// Called while an entry is applied. An observer is not replicated and must not modify the keyspace.
class listener {
 public:
  virtual ~listener() = default;

  /// @param args  the command that caused the change; meaningless for `expired`
  virtual void key_changed(std::size_t database, std::string_view key, change what,
                           std::span<const std::string_view> by) = 0;
  /// Any key may have changed: databases were flushed or swapped, or a snapshot was installed.
  virtual void all_changed() = 0;

  /// Delivers a PUBLISH or SPUBLISH message. Returns the number of local subscribers that received it.
  virtual std::size_t published(std::string_view channel, std::string_view message, bool to_shard) = 0;

  /// The largest reply that this node builds for a client, in bytes.
  virtual std::size_t max_reply_bytes() const { return reply::default_limit; }
};

/// The information about a key that is needed to wake blocked clients.
struct holding {
  std::string_view type; ///< the TYPE name; empty if the key does not exist
  std::size_t elements = 0;
  std::uint64_t version = 0; ///< changes with every write
};

} // namespace troupe::kv
