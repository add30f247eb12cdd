#pragma once
// The script cache. It is replicated, so that EVALSHA finds the same scripts on every node.

#include "server/store/types/hashed_key.hpp"
#include "server/store/types/tree.hpp"

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace troupe::store {

struct cached_script {
  compact_string body;
  std::uint64_t sequence = 0; ///< eviction order for EVAL scripts, from 1; 0 if pinned by SCRIPT LOAD

  bool is_pinned() const { return sequence == 0; }
};

class script_cache {
 public:
  /// Looks up a script by its SHA1 (40 lower-case hex digits). Returns null if not found.
  const cached_script* find(std::string_view sha1) const;
  /// Adds a script. EVAL scripts are evicted in the order in which they were added or touched, because some
  /// clients generate a new script for every call. Scripts from SCRIPT LOAD are pinned.
  void add(std::string_view sha1, std::string_view body, bool is_pinned);
  /// Makes a script the last to be evicted. Does nothing if it is pinned or not cached.
  void touch(std::string_view sha1);
  /// Whether a script that is being used should be touched. The most recent ones need not be, so an
  /// application with few scripts never changes the cache.
  bool needs_touch(std::string_view sha1) const;

  /// Copying is O(1).
  const tree<hashed_key, cached_script>& all() const { return scripts_; }
  /// Adds a script from a snapshot. Returns false if its SHA1 or sequence number is a duplicate.
  bool restore(std::string_view sha1, cached_script script);

  /// Estimated memory usage.
  std::size_t used_bytes() const { return bytes_; }
  /// The memory that adding this script takes.
  static std::size_t bytes_for(std::string_view body);

 private:
  std::uint64_t last_sequence() const;
  void put(const hashed_key_view& sha1, cached_script script);
  void remove(const hashed_key_view& sha1);

  tree<hashed_key, cached_script> scripts_;
  tree<std::uint64_t, hashed_key> eviction_order_;
  std::size_t bytes_ = 0;
};

} // namespace troupe::store
