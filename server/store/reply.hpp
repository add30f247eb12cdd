#pragma once
// Builds and parses command replies. The format is RESP3 with three extensions (`*-1`, `&` and `@`);
// `server/resp/` translates it to the client's protocol version.

#include "server/cluster/outcome.hpp"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace troupe::store {

class byte_view;
class memory_budget;

/// Builds a reply. The caller must write as many elements as each array, map or set header declares.
class reply {
 public:
  static constexpr std::size_t default_limit = std::size_t{64} << 20; ///< in bytes

  /// What happens to a command whose reply exceeds the limit.
  enum class on_overflow : unsigned char {
    finish, ///< it runs to completion: no exception may pass through Lua
    abort,  ///< `too_large` is thrown
  };
  struct too_large {};

  reply() = default;
  reply(const reply&) = delete;
  reply& operator=(const reply&) = delete;

  void simple(std::string_view line);                   ///< `+OK`
  void error(std::string_view line);                    ///< `-ERR ...`, with its code
  void integer(std::int64_t value);                     ///< `:1`
  void bulk(std::string_view bytes);                    ///< `$3`
  void verbatim(std::string_view bytes);                ///< `=7`, plain text
  void number(double value);                            ///< `,1.5`
  void boolean(bool value);                             ///< `#t`
  void null() { append_raw("_\r\n"); }                  ///< `_`
  void null_array() { append_raw("*-1\r\n"); }          ///< `*-1`: null, in RESP2 a null array
  void array(std::size_t count) { header('*', count); } ///< header for `count` elements
  void set(std::size_t count) { header('~', count); }   ///< header for `count` elements
  void map(std::size_t count) { header('%', count); }   ///< header for `count` key-value pairs
  /// Header for `count` pairs: nested arrays in RESP3, one flat array in RESP2.
  void pairs(std::size_t count) { header('&', count); }
  /// A bulk string with a part of a stored one. Precondition: offset + count <= bytes.size().
  void bulk(byte_view bytes, std::size_t offset, std::size_t count);
  void ok() { append_raw("+OK\r\n"); }

  /// Appends bytes that are already encoded. They do not count as an error.
  void append_raw(std::string_view encoded);
  /// Appends an error that is already encoded.
  void append_error(std::string_view encoded);
  /// Appends the reply to one command. If that is the first output, its outcome becomes that of the whole.
  void append(cluster::typed_reply encoded);

  /// Inserts a header at this byte offset, before `size` key-value pairs that are already written: a map in
  /// RESP3, two-element arrays in RESP2.
  void insert_nested_map(std::size_t offset, std::size_t size);

  /// Limits the total size, in bytes, for commands between `begin_command` and `end_command`. Very short
  /// replies and the overflow error always fit, so that a transaction can report on every command.
  void set_limit(std::size_t bytes) { limit_ = bytes; }
  /// Makes a command overflow also if the budget has no room for a larger buffer. Only for reads.
  void set_budget(memory_budget& budget) { budget_ = &budget; }
  /// Drops all further output. Used when no client of this node waits for the reply.
  void discard() { is_discarded_ = true; }
  bool is_discarded() const { return is_discarded_; }
  /// Starts the reply of one command, and returns its offset.
  std::size_t begin_command(on_overflow action = on_overflow::finish);
  /// Ends the reply that starts at `offset`. If it exceeded the limit, replaces it with an error and returns
  /// false.
  bool end_command(std::size_t offset);
  /// Declares that at least `bytes` bytes follow. Returns whether they will be stored.
  bool expect(std::size_t bytes);

  /// Whether further output is dropped. This is node-local: it must not influence writes.
  bool is_full() const { return is_discarded_ || has_overflowed_; }
  /// Whether the reply of any command has exceeded the limit.
  bool has_lost_output() const { return has_lost_output_; }

  /// Whether the last command, whose reply begins at this offset, has replied with an error.
  bool is_error_at(std::size_t offset) const { return last_error_ == offset && offset < buffer_.size(); }
  /// That error, if there is one.
  std::optional<cluster::outcomes::failed> failure_at(std::size_t offset) const;
  /// Sets the outcome of the whole reply, unless that is an error.
  void set_outcome(cluster::outcome outcome) { outcome_ = std::move(outcome); }
  /// Moves the outcome of the whole reply out. Call before `take`.
  cluster::outcome take_outcome();
  cluster::typed_reply take_typed();

  const std::string& bytes() const { return buffer_; }
  /// Moves the bytes out, without much spare capacity: client output is accounted by size.
  std::string take();
  /// Truncates the buffer to `size` bytes. Later output does not throw.
  void truncate(std::size_t size);

 private:
  void header(char kind, std::size_t count);
  /// Like `expect`, but also allocates the room.
  bool reserve(std::size_t bytes);

  std::string buffer_;
  memory_budget* budget_ = nullptr;
  bool lacks_memory_ = false; ///< the reason for the overflow
  cluster::outcome outcome_;
  std::size_t last_error_ = SIZE_MAX; ///< its offset
  std::size_t limit_ = default_limit;
  std::size_t max_size_ = SIZE_MAX; ///< limit on `buffer_` during the current command
  std::size_t wasted_bytes_ = 0;    ///< stored, then replaced with the overflow error
  on_overflow action_ = on_overflow::finish;
  bool has_overflowed_ = false;
  bool has_lost_output_ = false;
  bool is_discarded_ = false;
};

/// The shortest digits that parse back to the same value, laid out as in Redis 7.2: `0.1`, `1e-7`, `1e+300`.
/// Integers up to 2^62 never have an exponent.
std::string format_double(double value);

/// One token of a reply: a scalar, or an aggregate header whose elements follow as further tokens.
struct reply_token {
  char kind;             ///< the RESP type byte: `$`, `*` and so on
  std::int64_t count;    ///< the value of `:`, the declared length of an aggregate, or 1 or 0 for `#`
  std::string_view text; ///< the payload of `$` and `=`; otherwise the rest of the line

  bool is_null() const { return kind == '_' || (count < 0 && (kind == '$' || kind == '*')); }
  /// The number of direct child elements that follow.
  std::size_t elements() const;
};

/// Consumes the next token. Returns nullopt and leaves `text` unchanged if it is incomplete or malformed.
std::optional<reply_token> next_token(std::string_view& text);

/// Consumes one complete reply or push message. Returns an empty view if there is none. Neither function
/// recurses or allocates, whatever lengths the input declares.
std::string_view next_reply(std::string_view& text);

} // namespace troupe::store
