#pragma once
// Reads and writes the bytes of a document. Numbers and strings are those of protocol/snapshot_format.hpp,
// but are inline here, because the codec spends most of its time on them.

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace troupe::typed {

/// Begins each document. The first byte never occurs in UTF-8, and the last is the number of the format.
inline constexpr std::string_view document_mark = "\xF7T\x01";
/// Stands for a command or a reply that cannot be encoded: a document with an empty schema, and one byte.
inline constexpr std::string_view unwritable{"\xF7T\x01\x00\x01", 5};
/// How deep containers and choices may be nested.
inline constexpr std::size_t max_depth = 1'000;

/// Says why bytes cannot be read, or why a value could not be read back.
class unreadable : public std::runtime_error {
 public:
  using runtime_error::runtime_error;
};

/// Maps integers near zero to small numbers: 0, -1, 1, -2 become 0, 1, 2, 3.
constexpr std::uint64_t to_zigzag(std::int64_t value) {
  return (static_cast<std::uint64_t>(value) << 1) ^ static_cast<std::uint64_t>(value >> 63);
}
constexpr std::int64_t from_zigzag(std::uint64_t number) {
  return static_cast<std::int64_t>((number >> 1) ^ (0 - (number & 1)));
}

class byte_writer {
 public:
  explicit byte_writer(std::size_t expected_bytes = 0) { grow(expected_bytes); }
  byte_writer(const byte_writer&) = delete;
  byte_writer& operator=(const byte_writer&) = delete;

  void byte(char value) {
    make_room(1);
    *next_++ = value;
  }
  [[gnu::always_inline]] void number(std::uint64_t value) {
    make_room(max_number_bytes);
    auto* next = next_;
    for (; value >= 0x80; value >>= 7)
      *next++ = static_cast<char>(value | 0x80);
    *next++ = static_cast<char>(value);
    next_ = next;
  }
  void raw(std::string_view bytes) {
    make_room(bytes.size());
    next_ = std::ranges::copy(bytes, next_).out;
  }
  [[gnu::always_inline]] void text(std::string_view bytes) {
    number(bytes.size());
    raw(bytes);
  }
  /// The number of bytes so far.
  std::size_t written() const { return full_bytes_ + size(); }
  std::string finish() && {
    buffer_.resize(size());
    if (full_.empty())
      return std::move(buffer_);
    std::string all;
    all.reserve(written());
    full_.push_back(std::move(buffer_));
    for (const auto& block : full_)
      all += block;
    return all;
  }
  /// The same in several blocks, which saves a copy.
  std::vector<std::string> finish_in_blocks() && {
    buffer_.resize(size());
    full_.push_back(std::move(buffer_));
    return std::move(full_);
  }

 private:
  static constexpr std::size_t max_number_bytes = 10;
  /// A larger output goes into further blocks. One buffer would be copied whenever it grows.
  static constexpr std::size_t block_bytes = 256 << 10;

  std::size_t size() const { return static_cast<std::size_t>(next_ - buffer_.data()); }
  void make_room(std::size_t bytes) {
    if (bytes > static_cast<std::size_t>(end_ - next_)) [[unlikely]]
      grow(bytes + 64); // so that the small fields after a large one do not double the buffer
  }
  [[gnu::noinline]] void grow(std::size_t bytes) {
    buffer_.resize(size());
    if (buffer_.size() >= block_bytes / 2) {
      full_bytes_ += buffer_.size();
      full_.push_back(std::exchange(buffer_, {}));
      bytes = std::max(bytes, block_bytes);
    }
    const auto used = buffer_.size();
    buffer_.reserve(used + bytes);
    buffer_.resize_and_overwrite(buffer_.capacity(), [](char*, std::size_t all) { return all; });
    next_ = buffer_.data() + used;
    end_ = buffer_.data() + buffer_.size();
  }

  std::vector<std::string> full_;
  std::size_t full_bytes_ = 0;
  std::string buffer_;
  char* next_ = buffer_.data();
  char* end_ = next_;
};

/// All functions throw `unreadable`.
class byte_reader {
 public:
  explicit byte_reader(std::string_view bytes) : rest_(bytes) {}

  std::uint8_t byte() { return static_cast<std::uint8_t>(raw(1)[0]); }
  [[gnu::always_inline]] std::uint64_t number(std::uint64_t max = UINT64_MAX) {
    const auto* next = rest_.data();
    const auto* const end = next + rest_.size();
    std::uint64_t value = 0;
    for (unsigned shift = 0;; shift += 7) {
      if (next == end)
        fail("it ends too early");
      const std::uint64_t part = static_cast<std::uint8_t>(*next++);
      value |= (part & 0x7F) << shift;
      if (shift == 63 && part > 1)
        fail("a number is malformed");
      if (part < 0x80) {
        if (part == 0 && shift > 0)
          fail("a number is malformed");
        break;
      }
    }
    if (value > max)
      fail("a number is too large");
    rest_ = {next, end};
    return value;
  }
  std::string_view raw(std::uint64_t bytes) {
    if (bytes > rest_.size()) [[unlikely]]
      fail("it ends too early");
    const std::string_view taken(rest_.data(), bytes);
    rest_.remove_prefix(bytes);
    return taken;
  }
  [[gnu::always_inline]] std::string_view text() { return raw(number()); }
  std::string_view rest() const { return rest_; }
  void expect_end() const {
    if (!rest_.empty())
      fail("it has bytes after its end");
  }

  [[noreturn, gnu::noinline]] static void fail(const char* cause) {
    throw unreadable(std::string("the data is damaged: ") + cause);
  }

 private:
  std::string_view rest_;
};

/// Counts one level of nesting while it exists.
class nesting {
 public:
  /// @throws unreadable beyond `max_depth`
  explicit nesting(std::size_t& depth) : depth_(&depth) {
    if (depth == max_depth)
      throw unreadable("the data is nested more than " + std::to_string(max_depth) + " levels deep");
    ++depth;
  }
  ~nesting() { --*depth_; }
  nesting(const nesting&) = delete;
  nesting& operator=(const nesting&) = delete;

 private:
  std::size_t* depth_;
};

} // namespace troupe::typed
