#pragma once
// Compares snapshots by their contents, whatever their encodings and the order of their elements.

#include "server/admin/import/snapshot.hpp"

namespace troupe::admin {

/// A Unix time shortly after now, which allows for clock skew. What expires before it may be gone already.
std::int64_t expiry_horizon_ms();

/// Whether it is a difference if only the second snapshot has a key or a library.
enum class extra_data : unsigned char { differs, allowed };

using key_visitor = std::function<void(const key_name&)>;

/// Prints the differences and a summary to standard output, and returns whether there are none. A key that
/// cannot be read counts as a difference. Also returns false if there are keys, but all may have expired.
/// Each part of `second` must have all function libraries of `first`. Keeps the key names of `first` in
/// memory.
/// @param on_unequal  gets each key that differs, even if that is allowed
bool compare_snapshots(
    const dataset& first, const dataset& second, extra_data extra,
    const key_visitor& on_unequal = [](const key_name&) {});

} // namespace troupe::admin
