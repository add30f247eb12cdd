#include "server/store/acl/password.hpp"

#include "server/store/text/digest.hpp"

namespace troupe::store {

std::string hash_password(std::string_view password) { return sha256_hex(password); }

bool is_password_hash(std::string_view text) {
  return text.size() == sha256_hex_digits && text.find_first_not_of("0123456789abcdef") == text.npos;
}

bool are_hashes_equal(std::string_view left, std::string_view right) {
  if (left.size() != right.size())
    return false;
  volatile int difference = 0; // keeps the compiler from leaving the loop early
  for (std::size_t n = 0; n < left.size(); ++n)
    difference = difference | (left[n] ^ right[n]);
  return difference == 0;
}

} // namespace troupe::store
