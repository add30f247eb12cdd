#pragma once
// The snapshot format: a sequence of numbers and strings. A number is decimal without leading zeros, followed
// by a newline. A string is its length in bytes, a space, the bytes and a newline.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace troupe {

void write_number(std::string& out, std::uint64_t n);
void write_text(std::string& out, std::string_view text);

/// An incremental parser for the snapshot format. Stops at the first error.
class snapshot_text {
 public:
  /// @param text  all input so far, from the start; the buffer may have moved since the last call
  /// @param is_complete  whether this is the whole snapshot
  void go_on(std::string_view text, bool is_all) {
    text_ = text;
    is_all_ = is_all;
    cut_ = false;
  }
  /// Runs `parse` and returns whether it succeeded. If the input runs out, rewinds so that the caller can
  /// retry with more. `parse` must therefore check stopped() before it has side effects.
  template <class Part>
  bool attempt(Part&& part) {
    if (stopped())
      return false;
    const auto begin = at_;
    part();
    if (cut_)
      at_ = begin;
    return !stopped();
  }

  // ---- primitives, which return empty values once the parser has stopped

  void expect(std::string_view word);
  /// Fails with the given message if the number exceeds `max`.
  std::uint64_t number(std::uint64_t most = UINT64_MAX, const char* problem = "number too large");
  /// Valid until the next `feed`.
  std::string_view text();
  /// Only the first error is kept.
  void fail(const char* problem) {
    if (!stopped())
      problem_ = problem;
  }

  /// True after an error or when more input is needed. The last value read is then invalid.
  bool stopped() const { return problem_ || cut_; }
  std::size_t at() const { return at_; }
  bool is_at_end() const { return is_all_ && at_ == text_.size(); }
  /// A one-line description of the error with its byte offset, if there was one.
  std::optional<std::string> problem() const;

 private:
  void fail_at_end(const char* problem);
  std::uint64_t digits(char end);

  std::string_view text_;
  std::size_t at_ = 0;
  bool is_all_ = false;
  bool cut_ = false; ///< the input so far is exhausted
  const char* problem_ = nullptr;
};

} // namespace troupe
