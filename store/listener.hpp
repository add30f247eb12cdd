#pragma once
// Who wants to know on one node what the entries of the log do there.

#include "store/reply.hpp"

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

namespace troupe::kv {

enum class change : unsigned char {
  made,    ///< there was no such key
  written, ///< it holds something else, or more or less than before
  removed, ///< also because nothing was left in it
  taken,   ///< what it held has another key now
  got_end,
  lost_end,
  expired, ///< its time was over
};

/// It is told while an entry is applied. It is no part of the state, and must not change it.
class listener {
 public:
  virtual ~listener() = default;

  /// @param by  the words of the command that has done it; of no use where the key has expired
  virtual void key_changed(std::size_t database, std::string_view key, change what,
                           std::span<const std::string_view> by) = 0;
  /// Any key may hold something else: databases were swapped, or a snapshot was installed.
  virtual void all_changed() = 0;

  /// A client has said PUBLISH or, to those of a shard, SPUBLISH. Returns how many were told.
  virtual std::size_t published(std::string_view channel, std::string_view message, bool to_shard) = 0;

  /// The largest reply that this node builds for a client, in bytes.
  virtual std::size_t max_reply_bytes() const { return reply::default_limit; }
};

/// What a key holds, as far as those who wait for it want to know.
struct holding {
  std::string_view type; ///< as TYPE answers; empty: there is no such key
  std::size_t elements = 0;
  std::uint64_t version = 0; ///< another one after each change
};

} // namespace troupe::kv
