#pragma once
// The tokenizer of the drill language.

#include "protocol/quote.hpp"
#include "protocol/types.hpp"

#include <cstdint>
#include <fmt/format.h>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::testkit::drills {

/// An invalid drill. `what()` is one line: `FILE:LINE: message`.
struct parse_error : std::runtime_error {
  using std::runtime_error::runtime_error;
};

struct source_position {
  std::string file_name; ///< file name as given by the user
  std::size_t line = 0;
};
[[noreturn]] void throw_error(const source_position& where, const std::string& what);

/// The tokens of one line. Consuming a missing or unexpected token throws parse_error.
///
/// A token is a word (letters, digits, `_` and `-`), a quoted string, `..`, or one of `: = [ ]`. Commas count
/// as whitespace, and `#` starts a comment.
class token_stream {
 public:
  token_stream(std::string_view line, source_position where);

  bool done() const { return next_ == tokens_.size(); }
  const source_position& where() const { return where_; }
  [[noreturn]] void throw_error(const std::string& what) const { drills::throw_error(where_, what); }

  /// Consumes the next token if it is `word`.
  bool accept(std::string_view word);
  /// Like `accept`, but consumes nothing.
  bool next_is(std::string_view word) const;
  void require(std::string_view word);
  /// Throws if any token is left.
  void finish() const;

  /// Consumes any token. Here and below, `what` describes the expected token in error messages.
  std::string text(std::string_view what);
  /// Consumes an unquoted word.
  std::string word(std::string_view what);
  /// Consumes an integer in [min, max].
  std::uint64_t number(std::string_view what, std::uint64_t min, std::uint64_t max);
  bool next_is_number() const;
  /// `20 us`, `500 ms`, `2 s`, `1 min`; at most an hour.
  duration time(std::string_view what);
  /// Consumes one of `names` and returns its index.
  template <class Names>
  std::size_t one_of(const Names& names, std::string_view what) {
    const auto found = word(what);
    std::size_t i = 0;
    std::string known;
    for (const auto& name : names) {
      if (found == name)
        return i;
      ++i;
      known += (known.empty() ? "" : ", ") + std::string(name);
    }
    throw_error(fmt::format("unknown {} {}; expected one of: {}", what, quote(found), known));
  }

 private:
  struct token {
    std::string text;
    bool is_quoted = false;
  };
  const token& take(std::string_view what);

  source_position where_;
  std::vector<token> tokens_;
  std::size_t next_ = 0;
};

} // namespace troupe::testkit::drills
