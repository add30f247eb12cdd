#include "server/store/text/digest.hpp"

#include <openssl/evp.h>

#include <array>
#include <exception>
#include <span>

namespace troupe::store {

namespace {

std::string hex_digest(std::string_view text, const EVP_MD* algorithm) {
  std::array<unsigned char, EVP_MAX_MD_SIZE> digest;
  unsigned size = 0;
  if (EVP_Digest(text.data(), text.size(), digest.data(), &size, algorithm, nullptr) != 1)
    std::terminate(); // a wrong digest would name the wrong script, or accept the wrong password
  std::string hex;
  for (const auto byte : std::span(digest).first(size)) {
    hex += "0123456789abcdef"[byte >> 4];
    hex += "0123456789abcdef"[byte & 15];
  }
  return hex;
}

} // namespace

std::string sha1_hex(std::string_view text) { return hex_digest(text, EVP_sha1()); }
std::string sha256_hex(std::string_view text) { return hex_digest(text, EVP_sha256()); }

} // namespace troupe::store
