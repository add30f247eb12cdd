#pragma once
// What commands answer: RESP3, whatever the client speaks, and three forms beyond it that
// `actors/network/redis/` translates.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace troupe::kv {

/// Writes an answer. The caller sees to it that as many elements follow as an array, map or set promises.
class reply {
 public:
  static constexpr std::size_t default_limit = std::size_t{64} << 20; ///< in bytes

  /// What happens to a command whose reply exceeds the limit.
  enum class on_overflow : unsigned char {
    finish, ///< it runs to its end, because it may write
    abort,  ///< `too_large` is thrown
  };
  struct too_large {};

  reply() = default;
  reply(const reply&) = delete;
  reply& operator=(const reply&) = delete;

  void simple(std::string_view line);           ///< `+OK`
  void error(std::string_view line);            ///< `-ERR ...`, with its code
  void integer(std::int64_t n);                 ///< `:1`
  void text(std::string_view bytes);            ///< `$3`
  void verbatim(std::string_view bytes);        ///< `=7`, plain text
  void number(double n);                        ///< `,1.5`
  void boolean(bool b);                         ///< `#t`
  void null() { add("_\r\n"); }                 ///< `_`
  void null_array() { add("*-1\r\n"); }         ///< `*-1`: null, in RESP2 a null array
  void array(std::size_t n) { header('*', n); } ///< n elements follow
  void set(std::size_t n) { header('~', n); }   ///< n elements follow
  void map(std::size_t n) { header('%', n); }   ///< n keys, each with its value
  void pairs(std::size_t n) { header('&', n); } ///< n pairs: arrays in RESP3, in RESP2 one flat array
  void table(std::size_t n) {
    header('@', n);
  } ///< n keys, each with its value: a map, in RESP2 arrays of two
  void ok() { add("+OK\r\n"); }

  /// What another reply has said.
  void add(std::string_view answer);

  /// Inserts the header of a `table` at this byte offset, before elements that are already written.
  void insert_table(std::size_t offset, std::size_t size);

  /// Limits the total size, in bytes, for commands between `begin_command` and `end_command`. Very short
  /// replies and the overflow error always fit, so that a transaction can report on every command.
  void set_limit(std::size_t bytes) { limit_ = bytes; }
  /// Stores nothing from now on: no client waits for this reply.
  void discard() { is_discarded_ = true; }
  bool is_discarded() const { return is_discarded_; }
  /// Starts the reply of one command, and returns its offset.
  std::size_t begin_command(on_overflow action = on_overflow::finish);
  /// Replaces that reply with an error, and returns false, if it exceeded the limit.
  bool end_command(std::size_t offset);
  /// Announces that at least so many bytes follow. Returns whether they will be stored.
  bool expect(std::size_t bytes);

  /// Whether further output is dropped. This is node-local: it must not influence writes or their budget.
  bool is_full() const { return is_discarded_ || has_overflowed_; }
  /// Counts all output, stored or dropped.
  std::size_t offered_bytes() const { return offered_bytes_; }
  const std::string& bytes() const { return text_; }
  /// Moves the bytes out, without much spare capacity: client output is accounted by size.
  std::string take();
  /// Takes back all that was written after this many bytes. Later output does not throw.
  void cut(std::size_t size);

 private:
  void header(char kind, std::size_t n);

  std::string text_;
  std::size_t limit_ = default_limit;
  std::size_t max_size_ = SIZE_MAX; ///< of `text_`, during the current command
  std::size_t offered_bytes_ = 0;
  std::size_t wasted_bytes_ = 0; ///< stored, then replaced with the overflow error
  on_overflow action_ = on_overflow::finish;
  bool has_overflowed_ = false;
  bool is_discarded_ = false;
};

/// A number as Redis writes it: 17 significant digits at most.
std::string to_text(double n);

/// One piece of an answer: a value, or the head of an array, whose elements are the next pieces.
struct reply_piece {
  char kind;             ///< its first character: `$`, `*` and so on
  std::int64_t count;    ///< of `:` the integer; of `*`, `~`, `%`, `&` and `@` as written; of `#` 1 or 0
  std::string_view text; ///< the rest of its line; of `$` and `=` the bytes

  bool is_null() const { return kind == '_' || (count < 0 && (kind == '$' || kind == '*')); }
  /// How many pieces follow that belong to this one, each with its own.
  std::size_t elements() const;
};

/// Takes the next piece off the front. Nothing, and `text` as it was, if no whole one is there.
std::optional<reply_piece> next_piece(std::string_view& text);

/// Takes a whole answer off the front. Empty if there is none.
std::string_view next_answer(std::string_view& text);

} // namespace troupe::kv
