#pragma once
// Redis's RDB format, which dump files and the payloads of DUMP share. See server/docs/design/keyspace.md.

#include <cstdint>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>

namespace troupe::store::rdb {

/// The input is corrupt or holds something that Troupe cannot store, or a dialect cannot express a value.
class format_error : public std::runtime_error {
 public:
  using std::runtime_error::runtime_error;
};

/// Redis and Valkey share the format up to version 11. Later versions give different meanings to the same
/// type codes.
enum class dialect : unsigned char {
  portable, ///< version 10, for Redis 7.0 and all its successors. It has no TTLs on hash fields
  redis,    ///< version 12, for Redis 7.4 and later
  valkey,   ///< version 80, for Valkey 9 and later
};

inline constexpr std::string_view dialect_setting = "rdb-dialect";

/// The value of that setting.
constexpr std::string_view to_string(dialect target) {
  return target == dialect::valkey ? "valkey" : target == dialect::redis ? "redis" : "portable";
}
/// Ignores case. Returns nullopt for an unknown name.
std::optional<dialect> parse_dialect(std::string_view name);

/// Quotes the start of a key for an error message, on one line.
std::string quote_key(std::string_view key);

} // namespace troupe::store::rdb
