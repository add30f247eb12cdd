#pragma once
// The snapshot format: a sequence of numbers and strings. A number is an unsigned LEB128 varint: seven bits
// per byte, lowest first, with the top bit set in all bytes but the last. Only the shortest form is valid, so
// that equal states have equal snapshots. A string is its length as a number, followed by its bytes.

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

namespace troupe {

void write_number(std::string& out, std::uint64_t value);
void write_text(std::string& out, std::string_view text);

/// An incremental parser for the snapshot format. Stops at the first error.
class snapshot_parser {
 public:
  snapshot_parser() = default;
  snapshot_parser(const snapshot_parser&) = delete;
  snapshot_parser& operator=(const snapshot_parser&) = delete;

  /// Adds input, and discards what has been parsed.
  void feed(std::string_view chunk, bool is_last);
  /// Like `feed`, but parses the chunk in place if all earlier input has been parsed. The caller must call
  /// `release` before the chunk is destroyed, and before it adds more.
  void borrow(std::string_view chunk, bool is_last);
  /// Copies what is left of a borrowed chunk.
  void release();
  /// Removes and returns the input that has not been parsed, for the parser of the next section.
  std::string take_rest();
  /// Runs `parse` and returns whether it succeeded. If the input runs out, rewinds so that the caller can
  /// retry with more. `parse` must therefore check stopped() before it has side effects.
  template <class Parse>
  bool try_parse(Parse&& parse) {
    if (stopped())
      return false;
    const auto begin = offset_;
    parse();
    if (needs_more_)
      offset_ = begin;
    return !stopped();
  }

  // ---- primitives, which return empty values once the parser has stopped

  void expect(std::string_view literal);
  /// Consumes the literal if it comes next, and returns whether it did.
  bool accept(std::string_view literal);
  /// Fails with the given message if the number exceeds `max`.
  std::uint64_t number(std::uint64_t max = UINT64_MAX, const char* message = "number too large") {
    const auto value = has_short_number() ? static_cast<unsigned char>(text_[offset_++]) : varint();
    if (value <= max)
      return value;
    fail(message);
    return 0;
  }
  /// Reads a string. The result is valid until the next `feed` or `release`.
  std::string_view text() {
    const auto bytes = number();
    if (bytes > text_.size() - offset_) {
      on_end_of_input("truncated string", bytes - (text_.size() - offset_));
      return {};
    }
    offset_ += bytes;
    return {text_.data() + offset_ - bytes, bytes};
  }
  /// For a string that should not be buffered whole: the caller reads its length with `number`, and then
  /// calls this until it has all bytes. Returns the available bytes, at least one. Precondition: max_bytes >
  /// 0.
  std::string_view text_part(std::uint64_t max_bytes);
  /// Stops the parser with this error, unless it has already stopped.
  void fail(const char* message) {
    if (!stopped())
      error_ = message;
  }

  /// True after an error or when more input is needed. The last value read is then invalid.
  bool stopped() const { return error_ || needs_more_; }
  /// After the input has run out: at least so many more bytes are needed before a retry can succeed.
  std::uint64_t missing_bytes() const { return missing_bytes_; }
  bool has_input() const { return offset_ < text_.size(); }
  bool is_at_end() const { return is_complete_ && offset_ == text_.size(); }
  /// A one-line description of the error with its byte offset, if there was one.
  std::optional<std::string> error() const;

 private:
  void on_end_of_input(const char* message, std::uint64_t missing_bytes = 1);
  std::uint64_t varint();
  bool has_short_number() const {
    return !stopped() && has_input() && static_cast<signed char>(text_[offset_]) >= 0;
  }

  std::string buffer_;
  std::string_view text_ = buffer_; ///< or a borrowed chunk
  std::size_t offset_ = 0;          ///< in `text_`
  std::uint64_t discarded_ = 0;     ///< the bytes that preceded `text_`
  bool is_complete_ = false;
  bool needs_more_ = false; ///< the input so far is exhausted
  std::uint64_t missing_bytes_ = 0;
  const char* error_ = nullptr;
};

/// Collects a whole snapshot. A `std::string` would exist twice while it grows, but `realloc` moves the
/// pages.
class snapshot_buffer {
 public:
  /// @throws std::bad_alloc
  void append(std::string_view chunk);
  std::string_view view() const { return {bytes_.get(), size_}; }

 private:
  struct deleter {
    void operator()(char* bytes) const;
  };
  std::unique_ptr<char, deleter> bytes_;
  std::size_t size_ = 0, capacity_ = 0;
};

} // namespace troupe
