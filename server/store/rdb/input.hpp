#pragma once
// Reads the primitives of the RDB format from a payload or a file.

#include "server/store/limits/meter.hpp"
#include "server/store/rdb/codes.hpp"

#include <functional>
#include <string>

namespace troupe::store::rdb {

/// Every function throws `format_error` for truncated or invalid input, and `command_error` when the meter's
/// limit runs out. No declared length is trusted: memory is allocated as the bytes arrive.
class input {
 public:
  input(std::string_view bytes, meter& usage) : meter_(usage), chunk_(bytes) {}
  /// @param next_chunk  see `file_reader::source`
  input(std::function<std::string_view()> next_chunk, meter& usage)
      : meter_(usage), next_chunk_(std::move(next_chunk)) {}

  std::uint8_t byte();
  /// Valid until the next call of any function.
  std::string_view bytes(std::uint64_t size);
  /// Any unsigned number in the variable-length encoding.
  std::uint64_t length() { return length_after(byte()); }
  /// Eight bytes, little-endian.
  std::int64_t int64();
  std::string string();

  void poll() const { meter_.poll(); }
  /// Starts a new value, for `check_value_size`.
  void begin_value() { value_offset_ = offset(); }
  /// Call as the value grows. Rejects one that exceeds the meter's limit, or is out of proportion to its
  /// encoding.
  void check_value_size(std::uint64_t decoded_bytes) const;

  std::uint64_t offset() const { return chunk_offset_ + position_; }
  /// Of all bytes consumed.
  std::uint64_t checksum() const { return crc64(crc_, chunk_.substr(0, position_)); }
  std::string_view unread() const { return chunk_.substr(position_); }

 private:
  void refill();
  void append_to(std::string& out, std::uint64_t size);
  std::uint64_t length_after(std::uint8_t first);
  std::uint64_t checked_string_size(std::uint64_t size);
  std::string decompress();

  meter& meter_;
  std::function<std::string_view()> next_chunk_;
  std::string_view chunk_;
  std::size_t position_ = 0;       ///< in `chunk_`
  std::uint64_t chunk_offset_ = 0; ///< the size of the earlier chunks
  std::uint64_t crc_ = 0;          ///< of the earlier chunks
  std::uint64_t value_offset_ = 0;
  std::string joined_; ///< bytes that span chunks
};

/// Throws `format_error` unless the condition holds.
inline void expect(bool condition, const char* problem) {
  if (!condition)
    throw format_error(problem);
}

} // namespace troupe::store::rdb
