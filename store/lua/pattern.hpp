#pragma once
// Lua 5.1 pattern matching (reference manual, section 5.4.1).

#include "store/lua/lua.hpp"

#include <array>
#include <cstddef>
#include <string_view>

namespace troupe::kv::script {

/// A backtracking matcher that charges the script for every step, because even a short pattern can take
/// exponential time. Malformed patterns raise Lua errors.
class pattern_matcher {
 public:
  /// `text` and `pattern` must outlive the matcher.
  pattern_matcher(lua_State* lua, std::string_view text, std::string_view pattern);

  /// Whether the pattern matches starting exactly at offset `begin`.
  bool matches_at(std::size_t begin);

  // ---- results of the last match
  std::size_t end() const { return end_; }
  std::string_view whole() const { return text_.substr(begin_, end_ - begin_); }
  /// Pushes the captures, and returns how many there are.
  int push_captures();
  /// Like push_captures(), but pushes the whole match if there are no captures.
  int push_captures_or_whole();
  /// Pushes one capture (0-based). Without captures, index 0 is the whole match.
  void push_capture(std::size_t n);

 private:
  struct capture {
    std::size_t begin;
    std::ptrdiff_t size; ///< a length, `unfinished_capture` or `position_capture`
  };
  static constexpr std::ptrdiff_t is_open = -1;
  static constexpr std::ptrdiff_t is_position = -2;

  /// The pattern range of a single-character class, such as `a`, `%d` or `[^a-z]`.
  struct item {
    std::size_t begin;
    std::size_t end;
  };

  /// These match the rest of the pattern at `text_pos`, and return the end of the match or `no_match`.
  static constexpr std::size_t nowhere = std::string_view::npos;
  std::size_t match(std::size_t s, std::size_t p);
  std::size_t match_rest(std::size_t s, std::size_t p);
  std::size_t match_most(std::size_t s, item i);
  std::size_t match_least(std::size_t s, item i);
  std::size_t begin_capture(std::size_t s, std::size_t p, std::ptrdiff_t kind);
  std::size_t end_capture(std::size_t s, std::size_t p);
  /// These match one `%b` or back-reference, and return its end in the text or `no_match`.
  std::size_t skip_balanced(std::size_t s, std::size_t p);
  std::size_t skip_capture(std::size_t s, char digit);

  item item_at(std::size_t p);
  bool is_one(std::size_t s, item i);
  bool is_in_set(unsigned char c, item i) const;
  bool is_frontier(std::size_t s, item i) const;
  void count(std::size_t steps);
  [[noreturn]] void fail(const char* problem) const;

  // Reading past the end yields NUL, as with a C string.
  char text_at(std::size_t s) const { return s < text_.size() ? text_[s] : '\0'; }
  char pattern_at(std::size_t p) const { return p < pattern_.size() ? pattern_[p] : '\0'; }

  lua_State* lua_;
  std::string_view text_;
  std::string_view pattern_; ///< cut at the first NUL, as in Lua 5.1
  std::size_t begin_ = 0;
  std::size_t end_ = 0;
  std::array<capture, LUA_MAXCAPTURES> captures_;
  std::size_t captured_ = 0;
  std::size_t steps_ = 0; ///< not charged yet
  int depth_ = 0;
};

} // namespace troupe::kv::script
