#pragma once
// Cryptographic digests (FIPS 180-4), as lower-case hex digits.

#include <string>
#include <string_view>

namespace troupe::store {

inline constexpr std::size_t sha256_hex_digits = 64;

/// Names a script.
std::string sha1_hex(std::string_view text);
/// Hashes a password.
std::string sha256_hex(std::string_view text);

} // namespace troupe::store
