#include "store/acl/password.hpp"

#include <fmt/format.h>

#include <array>
#include <bit>
#include <cstdint>

namespace troupe::store {

namespace sha256 {
namespace {

using state = std::array<std::uint32_t, 8>;
constexpr std::size_t block_bytes = 64;

/// The fractional parts of the square roots and of the cube roots of the first primes.
constexpr state initial_state{0x6a09e667, 0xbb67ae85, 0x3c6ef372, 0xa54ff53a,
                              0x510e527f, 0x9b05688c, 0x1f83d9ab, 0x5be0cd19};
constexpr std::array<std::uint32_t, 64> round_constants{
    0x428a2f98, 0x71374491, 0xb5c0fbcf, 0xe9b5dba5, 0x3956c25b, 0x59f111f1, 0x923f82a4, 0xab1c5ed5,
    0xd807aa98, 0x12835b01, 0x243185be, 0x550c7dc3, 0x72be5d74, 0x80deb1fe, 0x9bdc06a7, 0xc19bf174,
    0xe49b69c1, 0xefbe4786, 0x0fc19dc6, 0x240ca1cc, 0x2de92c6f, 0x4a7484aa, 0x5cb0a9dc, 0x76f988da,
    0x983e5152, 0xa831c66d, 0xb00327c8, 0xbf597fc7, 0xc6e00bf3, 0xd5a79147, 0x06ca6351, 0x14292967,
    0x27b70a85, 0x2e1b2138, 0x4d2c6dfc, 0x53380d13, 0x650a7354, 0x766a0abb, 0x81c2c92e, 0x92722c85,
    0xa2bfe8a1, 0xa81a664b, 0xc24b8b70, 0xc76c51a3, 0xd192e819, 0xd6990624, 0xf40e3585, 0x106aa070,
    0x19a4c116, 0x1e376c08, 0x2748774c, 0x34b0bcb5, 0x391c0cb3, 0x4ed8aa4a, 0x5b9cca4f, 0x682e6ff3,
    0x748f82ee, 0x78a5636f, 0x84c87814, 0x8cc70208, 0x90befffa, 0xa4506ceb, 0xbef9a3f7, 0xc67178f2};

std::array<std::uint32_t, 64> message_schedule(std::string_view block) {
  std::array<std::uint32_t, 64> words{};
  for (std::size_t n = 0; n < block_bytes; ++n)
    words[n / 4] = words[n / 4] << 8 | static_cast<unsigned char>(block[n]);
  for (std::size_t n = 16; n < words.size(); ++n) {
    const auto early = words[n - 15], late = words[n - 2];
    words[n] = words[n - 16] + (std::rotr(early, 7) ^ std::rotr(early, 18) ^ early >> 3) + words[n - 7] +
               (std::rotr(late, 17) ^ std::rotr(late, 19) ^ late >> 10);
  }
  return words;
}

/// The variables are named as in section 6.2.2 of the standard.
void compress(state& hash, std::string_view block) {
  const auto words = message_schedule(block);
  auto working = hash;
  for (std::size_t n = 0; n < words.size(); ++n) {
    const auto [a, b, c, d, e, f, g, h] = working;
    const auto t1 = h + (std::rotr(e, 6) ^ std::rotr(e, 11) ^ std::rotr(e, 25)) + ((e & f) ^ (~e & g)) +
                    round_constants[n] + words[n];
    const auto t2 = (std::rotr(a, 2) ^ std::rotr(a, 13) ^ std::rotr(a, 22)) + ((a & b) ^ (a & c) ^ (b & c));
    working = {t1 + t2, a, b, c, d + t1, e, f, g};
  }
  for (std::size_t n = 0; n < hash.size(); ++n)
    hash[n] += working[n];
}

state digest(std::string_view text) {
  const std::uint64_t bits = text.size() * 8;
  auto hash = initial_state;
  for (; text.size() >= block_bytes; text.remove_prefix(block_bytes))
    compress(hash, text);
  auto tail = std::string(text) + '\x80';
  tail.resize((tail.size() + sizeof bits <= block_bytes ? 1 : 2) * block_bytes - sizeof bits);
  for (int shift = 56; shift >= 0; shift -= 8)
    tail += static_cast<char>(bits >> shift);
  for (std::size_t offset = 0; offset < tail.size(); offset += block_bytes)
    compress(hash, std::string_view(tail).substr(offset));
  return hash;
}

} // namespace
} // namespace sha256

std::string hash_password(std::string_view password) {
  std::string hex;
  for (const auto word : sha256::digest(password))
    hex += fmt::format("{:08x}", word);
  return hex;
}

bool is_password_hash(std::string_view text) {
  return text.size() == 2 * sizeof(sha256::state) && text.find_first_not_of("0123456789abcdef") == text.npos;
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
