#pragma once
// What the states, entries and messages of shards have in common: their texts and directories.

#include "server/cluster/shards/shard_changes.hpp"

#include <algorithm>

namespace troupe::cluster {

inline constexpr std::size_t max_shard_text_bytes = 1'024;

/// Names, addresses and reasons end up in replies and in INFO, so each must be one short line.
inline bool is_valid_text(std::string_view text) {
  return text.size() <= max_shard_text_bytes && text.find_first_of("\r\n") == std::string_view::npos;
}

/// As much of the text as is valid.
inline std::string to_valid_text(std::string_view text) {
  return std::string(text.substr(0, std::min(max_shard_text_bytes, text.find_first_of("\r\n"))));
}

inline bool is_valid_name(std::string_view name) { return !name.empty() && is_valid_text(name); }

inline bool is_valid_node(const shard_node& node) {
  return is_valid_text(node.id) && is_valid_text(node.name) && is_valid_text(node.peer_address) &&
         is_valid_text(node.host);
}

inline bool is_valid_entry(const shard_entry& entry) {
  return is_valid_name(entry.name) && std::ranges::all_of(entry.nodes, is_valid_node);
}

/// @param owner  the shard whose directory it is
inline bool is_valid_directory(const std::vector<shard_entry>& directory, std::string_view owner) {
  const auto is_valid_other = [&](const shard_entry& entry) {
    return is_valid_entry(entry) && entry.name != owner;
  };
  return directory.size() <= shard_state::max_directory_entries &&
         std::ranges::all_of(directory, is_valid_other) &&
         std::ranges::adjacent_find(directory, std::greater_equal{}, &shard_entry::name) == directory.end();
}

inline bool is_valid_chunk(const import_chunk& chunk) {
  constexpr std::int64_t max_time_ms = INT64_MAX / 4; // the difference of two times must not overflow
  return chunk.slot < slot_count && is_valid_name(chunk.source) && chunk.source_time.ms >= -max_time_ms &&
         chunk.source_time.ms <= max_time_ms;
}

/// Unlike `shard_state::find`, this also finds a shard that has left. Returns null if there is none.
inline const shard_entry* find_entry(const std::vector<shard_entry>& directory, std::string_view shard) {
  const auto found = std::ranges::lower_bound(directory, shard, std::less{}, &shard_entry::name);
  return found != directory.end() && found->name == shard ? &*found : nullptr;
}

} // namespace troupe::cluster
