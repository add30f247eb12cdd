#pragma once
// Password hashes, as in Redis: unsalted SHA-256.

#include <string>
#include <string_view>

namespace troupe::store {

/// The SHA-256 digest (FIPS 180-4) as 64 lower-case hex digits.
std::string hash_password(std::string_view password);

/// Whether the text has the form of a result of `hash_password`.
bool is_password_hash(std::string_view text);

/// The time does not depend on where the hashes differ.
bool are_hashes_equal(std::string_view left, std::string_view right);

} // namespace troupe::store
