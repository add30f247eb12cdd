#pragma once
// Compares snapshots by their contents, whatever their encodings and the order of their elements.

#include "server/app/import/snapshot.hpp"

#include <map>
#include <set>

namespace troupe::app::migration {

inline constexpr std::int64_t never_ms = INT64_MAX;

/// A Unix time shortly after now, which allows for clock skew. What expires before it may be gone already.
std::int64_t expiry_horizon_ms();

/// Times are Unix times, or `never_ms`.
struct key_digest {
  std::string_view type;
  /// Excludes expired fields, the times of deliveries and consumers, and the encoding of a HyperLogLog.
  std::uint64_t value = 0;
  std::uint64_t field_expiries = 0;
  std::uint64_t stream_counters = 0; ///< see snapshot::has_stream_counters
  std::int64_t expires_at_ms = never_ms;
  std::int64_t vanishes_at_ms = never_ms; ///< earlier if all fields of a hash expire earlier
  std::int64_t first_field_expiry_ms = never_ms;
};

struct dataset_digest {
  std::map<std::pair<std::uint64_t, std::string>, key_digest> keys; ///< by database and name
  std::set<std::string> libraries;                                  ///< their code
};

/// Whether it is a difference if only the second snapshot has a key or a library.
enum class extra_data : unsigned char { differs, allowed };

struct comparison {
  dataset_digest first;
  bool is_equal = false;
};

/// Prints the differences and a summary to standard output. Keeps the key names of `first` in memory.
comparison compare_snapshots(const snapshot& first, const snapshot& second, extra_data extra);

} // namespace troupe::app::migration
