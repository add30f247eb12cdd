#pragma once
// An incremental parser for RESP and inline commands.

#include "server/resp/limits.hpp"

#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace troupe::resp {

/// A command's arguments, starting with its name. Valid until the next call to the parser.
using arg_span = std::span<const std::string_view>;

/// Accepts input in arbitrary chunks. A command that lies within one chunk is not copied.
///
///     parser.feed(bytes);
///     while (const auto command = parser.next(true)) ...
///     if (!parser.error().empty()) ...
///     parser.buffer_remaining();
class parser {
 public:
  parser() = default;
  parser(const parser&) = delete;
  parser& operator=(const parser&) = delete;

  /// `bytes` must stay valid until `buffer_remaining`, which must be called before the next `feed`.
  void feed(std::string_view bytes);

  /// Sets `proto-max-bulk-len`. Exceeding it is a protocol error only if it is below its default.
  void set_max_bulk_bytes(std::size_t bytes) {
    max_bulk_bytes_ = bytes < max_command_bytes ? bytes : max_protocol_bulk_bytes;
  }

  /// Returns the next command, which is never empty; nullopt if it is incomplete or after an error. Of a
  /// command that was skipped, it returns only the name, and `take_refusal` has the reply.
  /// @param is_authenticated  if false, stricter size limits apply
  std::optional<arg_span> next(bool is_authenticated);
  /// Makes `next` return the last command again.
  void put_back();
  /// Frees the incomplete command, and skips the rest of it. Precondition: `partial_command_bytes() > 0`.
  /// @param refusal  the error that answers it; must outlive the parser
  void discard_command(std::string_view refusal);
  /// Returns the error for the command that `next` has just returned, or nothing if that can run.
  std::string_view take_refusal() { return std::exchange(refusal_, {}); }

  /// The protocol error in Redis's wording, or empty. Parsing stops at the first error.
  const std::string& error() const { return error_; }
  /// Whether the error is that the input is too large, rather than malformed.
  bool is_over_limit() const { return is_over_limit_; }

  /// Copies the unparsed input, so that the caller can reuse its buffer.
  void buffer_remaining();
  std::size_t buffered_bytes() const { return buffer_.size() - start_in_buffer(); }
  /// `buffered_bytes` if the parser keeps an incomplete command, and otherwise 0.
  std::size_t partial_command_bytes() const { return mode_ == mode::scanning ? buffered_bytes() : 0; }
  /// What the buffered input occupies, in bytes.
  std::size_t memory() const { return buffer_.empty() ? 0 : buffer_.capacity(); }

 private:
  /// What becomes of the arguments of the current command.
  enum class mode : unsigned char {
    collecting,
    /// It has arrived in pieces, and is parsed again when it is complete. Until then it needs no `args_`,
    /// which can be larger than its text.
    scanning,
    discarding,
  };
  struct line {
    std::string_view text;
    std::size_t next; ///< the offset after the line terminator
  };

  bool begin_command(bool is_authenticated);
  bool read_args(bool is_authenticated);
  bool read_bulk_header(bool is_authenticated);
  void begin_discarding(std::string_view refusal);
  void skip_bulk_bytes();
  bool read_inline();
  bool split(std::string_view text);
  bool read_multibulk_header(bool is_authenticated);
  std::optional<line> read_line(char terminator, const char* too_long_error);
  bool fail(std::string text, bool is_over_limit = false);
  std::size_t start_in_buffer() const { return input_.data() == buffer_.data() ? start() : 0; }
  std::size_t start() const { return missing_args_ > 0 && mode_ != mode::discarding ? begin_ : offset_; }
  void buffer_from(std::size_t from);
  void grow_buffer(std::size_t min_bytes);

  std::string buffer_;
  std::string_view input_; ///< the caller's bytes, or `buffer_`
  std::size_t begin_ = 0;  ///< the offset of the current command
  std::size_t offset_ = 0;
  std::size_t searched_ = 0; ///< there is no line terminator before this offset

  mode mode_ = mode::collecting;
  std::vector<std::string_view> args_;
  std::string unquoted_;      ///< storage for the arguments of an inline command, or a skipped name
  std::size_t arg_count_ = 0; ///< of the current command
  std::size_t missing_args_ = 0;
  std::optional<std::size_t> bulk_length_; ///< set once the next argument's header has been read
  std::size_t command_bytes_ = 0;
  std::size_t max_bulk_bytes_ = max_protocol_bulk_bytes;
  std::string_view refusal_;
  std::string error_;
  bool is_over_limit_ = false;
};

} // namespace troupe::resp
