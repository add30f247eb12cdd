#pragma once
// Node-local callbacks for the effects of applied log entries.

#include "store/reply.hpp"

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

namespace troupe::store {

enum class key_change : unsigned char {
  created,
  written, ///< the value was replaced or modified
  removed, ///< deleted, or its collection became empty
  moved,   ///< the source of a RENAME or MOVE
  expire_set,
  persisted,
  expired,
};

/// Called while an entry is applied. An observer is not replicated and must not modify the keyspace.
class keyspace_observer {
 public:
  virtual ~keyspace_observer() = default;

  /// @param args  the command that caused the change; meaningless for `expired`
  virtual void on_key_changed(std::size_t database, std::string_view key, key_change kind,
                              std::span<const std::string_view> args) = 0;
  /// Any key may have changed: databases were flushed or swapped, or a snapshot was installed.
  virtual void on_all_keys_changed() = 0;

  /// Delivers a PUBLISH or SPUBLISH message. Returns the number of local subscribers that received it.
  virtual std::size_t on_publish(std::string_view channel, std::string_view message, bool is_sharded) = 0;

  /// The largest reply that this node builds for a client, in bytes.
  virtual std::size_t max_reply_bytes() const { return reply::default_limit; }
};

/// The information about a key that is needed to wake blocked clients.
struct key_info {
  std::string_view type; ///< the TYPE name; empty if the key does not exist
  std::size_t elements = 0;
  std::uint64_t version = 0; ///< changes with every write
};

} // namespace troupe::store
