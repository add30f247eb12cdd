#include "store/lua/sha1.hpp"

#include <openssl/evp.h>

#include <array>
#include <exception>

namespace troupe::store::lua {

std::string sha1_hex(std::string_view text) {
  std::array<unsigned char, 20> hash;
  if (EVP_Digest(text.data(), text.size(), hash.data(), nullptr, EVP_sha1(), nullptr) != 1)
    std::terminate(); // a wrong digest would name the wrong script
  std::string hex;
  for (const auto byte : hash) {
    hex += "0123456789abcdef"[byte >> 4];
    hex += "0123456789abcdef"[byte & 15];
  }
  return hex;
}

} // namespace troupe::store::lua
