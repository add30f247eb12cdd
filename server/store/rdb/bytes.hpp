#pragma once
// Integers of one to eight bytes. The format uses both byte orders.

#include <cstdint>
#include <string>
#include <string_view>

namespace troupe::store::rdb {

inline std::uint64_t big_endian(std::string_view bytes) {
  std::uint64_t number = 0;
  for (const char byte : bytes)
    number = number << 8U | static_cast<unsigned char>(byte);
  return number;
}

inline std::uint64_t little_endian(std::string_view bytes) {
  std::uint64_t number = 0;
  for (auto byte = bytes.rbegin(); byte != bytes.rend(); ++byte)
    number = number << 8U | static_cast<unsigned char>(*byte);
  return number;
}

/// Interprets the low `bits` bits as two's complement.
inline std::int64_t sign_extend(std::uint64_t number, std::size_t bits) {
  return static_cast<std::int64_t>(number << (64 - bits)) >> (64 - bits);
}

inline std::int64_t signed_little_endian(std::string_view bytes) {
  return sign_extend(little_endian(bytes), 8 * bytes.size());
}

inline void put_big_endian(std::string& out, std::uint64_t number, std::size_t size) {
  while (size-- > 0)
    out += static_cast<char>(number >> (8 * size));
}

inline void put_little_endian(std::string& out, std::uint64_t number, std::size_t size) {
  for (; size > 0; --size, number >>= 8U)
    out += static_cast<char>(number);
}

} // namespace troupe::store::rdb
