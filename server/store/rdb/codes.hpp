#pragma once
// The constants of the RDB format, for the reader and the writer.

#include "server/store/rdb/format.hpp"

#include <string_view>

namespace troupe::store::rdb {

/// Precedes a value, and says how it is encoded.
enum class type_code : std::uint8_t {
  string = 0,
  list = 1,
  set = 2,
  zset_text_scores = 3,
  hash = 4,
  zset = 5,
  module_1 = 6,
  module_2 = 7,
  hash_zipmap = 9,
  list_ziplist = 10,
  set_intset = 11,
  zset_ziplist = 12,
  hash_ziplist = 13,
  list_quicklist = 14,
  stream_1 = 15,
  hash_listpack = 16,
  zset_listpack = 17,
  list_quicklist_2 = 18,
  stream_2 = 19, ///< adds the counters for the lag of a group
  set_listpack = 20,
  stream_3 = 21, ///< adds the active time of consumers

  // Valkey only.
  valkey_hash_ttl = 22,

  // Redis only. The first two are from the release candidates of 7.4.
  hash_ttl_rc = 22,
  hash_listpack_ttl_rc = 23,
  hash_ttl = 24,
  hash_listpack_ttl = 25,
  stream_4 = 26, ///< adds idempotent producers
  stream_5 = 27, ///< adds pending entries without a consumer
};

/// Takes the place of a type code in a file.
enum class opcode : std::uint8_t {
  key_metadata = 243, ///< of modules, in Redis. Valkey uses the code for a slot migration in progress
  slot_info = 244,
  library = 245,
  library_rc = 246,
  module_aux = 247,
  idle = 248,
  frequency = 249,
  aux = 250,
  resize_db = 251,
  expire_ms = 252,
  expire_seconds = 253,
  select_db = 254,
  end = 255,
};

/// The first byte of a length or a string, unless it is below `length_32`.
enum length_prefix : std::uint8_t {
  length_14 = 0x40, ///< in the two high bits
  length_32 = 0x80,
  length_64 = 0x81,
  string_int8 = 0xC0,
  string_int16 = 0xC1,
  string_int32 = 0xC2,
  string_lzf = 0xC3,
};

/// The flags of an entry in a stream's listpack.
inline constexpr std::int64_t entry_deleted = 1;
inline constexpr std::int64_t entry_has_master_fields = 2;

inline constexpr std::size_t checksum_bytes = 8;
/// Redis stores the expiry time of a hash field in 48 bits, which last until the year 10889.
inline constexpr std::uint64_t max_redis_expiry_ms = (std::uint64_t{1} << 48) - 1;

constexpr unsigned version_of(dialect target) {
  return target == dialect::valkey ? 80 : target == dialect::redis ? 12 : 10;
}
/// Versions only add codes, so the reader accepts some that it knows in part, and rejects the unknown codes.
constexpr bool is_known_version(std::uint64_t version) {
  return version <= 17 || version == 80 || version == 81;
}
constexpr dialect dialect_of(std::uint64_t version) {
  return version >= version_of(dialect::valkey)  ? dialect::valkey
         : version >= version_of(dialect::redis) ? dialect::redis
                                                 : dialect::portable;
}

/// Continues a CRC-64/Jones, which starts at 0.
std::uint64_t crc64(std::uint64_t crc, std::string_view bytes);

} // namespace troupe::store::rdb
