#pragma once
// The content of a JSON message whose schema is unknown, in the course's format or in Maelstrom's.

#include "protocol/types.hpp"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <unordered_set>
#include <vector>

namespace troupe::diagnosis {

/// A position in `transcript::puts`.
using put_index = std::size_t;
/// Stands for a log entry that shows no put, such as a no-op or a get.
inline constexpr put_index no_put = SIZE_MAX;

/// A longer text that cannot be decoded may hide entries. Ids are shorter, and names of operations much so.
inline constexpr std::size_t max_id_bytes = 20, max_name_bytes = 6;

/// The strings that clients have sent.
struct client_words {
  std::unordered_map<std::string_view, put_index> values;
  std::unordered_set<std::string_view> others; ///< keys and MIDs
};

struct field {
  std::string name;                     ///< `a.b` for a member of a nested object, or of JSON in a string
  std::string text;                     ///< without quotes; for a long list, only its size, as in `[3 items]`
  std::optional<std::int64_t> number{}; ///< of an integer, also if it is in a string
  bool is_list = false;
  bool is_empty = false;           ///< null, or a string, list or object with nothing in it
  bool has_put = false;            ///< it contains the value of a put
  std::size_t undecoded_bytes = 0; ///< as in `message_body`
  /// If the field can be read as log entries, the newest put in each. A value outside a list is one entry.
  std::optional<std::vector<put_index>> entries{};
};

struct message_body {
  /// Returns null if there is no such field.
  const field* find(std::string_view name) const;
  /// Returns an empty string if there is no such field.
  std::string_view text(std::string_view name) const;
  std::optional<std::int64_t> number(std::string_view name) const;
  bool carries(put_index put) const;

  std::string type;
  std::vector<field> fields;   ///< without the type and the addresses
  std::vector<put_index> puts; ///< those whose values it shows; sorted
  /// The size of the longest string or list of numbers that could hide a value, in bytes.
  std::size_t undecoded_bytes = 0;
  bool has_parts = false; ///< whether it has members that are named after replicas
};

/// Reads any bytes. What is not a JSON object has no type, and counts as undecoded.
/// @param receiver  of the members that are named after replicas, only its own is read, under the name `*`
message_body read_body(std::string_view bytes, const client_words& words = {},
                       replica_id receiver = no_replica);

/// One printable line of the form `type name=value ...`, with long values cut short.
std::string describe(const message_body& body);

/// The beginning of a key or a value, in quotes.
std::string quote_start(std::string_view text);

/// The replica that `0002` or `n2` names; nullopt for any other text.
std::optional<replica_id> replica_named(std::string_view text);

} // namespace troupe::diagnosis
