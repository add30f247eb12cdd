#pragma once
// Redis's compact sequences, which the RDB format embeds as strings.

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace troupe::store::rdb {

enum class packing : unsigned char { listpack, ziplist, zipmap, intset };

/// A view of a string in a sequence, or the decimal form of an integer.
class packed_element {
 public:
  explicit packed_element(std::string_view text) : text_(text) {}
  explicit packed_element(std::int64_t number);

  std::string_view view() const {
    return digit_count_ > 0 ? std::string_view(digits_.data(), digit_count_) : text_;
  }

 private:
  std::string_view text_;
  std::array<char, 20> digits_{};
  std::uint8_t digit_count_ = 0;
};

/// Validates a sequence while it reads it. Every function throws `format_error`.
class packed_reader {
 public:
  /// @param bytes  must outlive the reader and its elements
  packed_reader(packing kind, std::string_view bytes);

  /// At the end, also checks the counts in the header.
  bool has_next() const;
  packed_element next();
  std::int64_t next_integer();

 private:
  std::string_view take(std::uint64_t size);
  std::uint8_t take_byte() { return static_cast<std::uint8_t>(take(1)[0]); }
  void take_terminator();
  packed_element listpack_entry();
  packed_element listpack_content();
  packed_element ziplist_entry();
  packed_element ziplist_content();
  packed_element zipmap_entry();
  packed_element intset_entry();

  packing kind_;
  std::string_view rest_;
  std::uint64_t count_ = 0; ///< of the elements read
  std::optional<std::uint64_t> declared_count_;
  std::size_t entry_bytes_ = 0;        ///< intset: of every entry; ziplist: of the previous one
  std::uint64_t last_entry_bytes_ = 0; ///< ziplist: as the header declares it
  std::int64_t previous_integer_ = 0;  ///< intset
};

/// Builds a listpack in Redis's layout. Not every server reads a string that has one of `unportable_sizes`.
class listpack_builder {
 public:
  void add(std::string_view text);
  void add(std::int64_t number);
  std::string finish() const;

 private:
  void finish_entry(std::size_t begin);

  std::string entries_;
  std::uint64_t count_ = 0;
};

} // namespace troupe::store::rdb
