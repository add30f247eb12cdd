#pragma once
// Lua 5.1 pattern matching (reference manual, section 5.4.1).

#include "server/store/lua/lua.hpp"

#include <array>
#include <cstddef>
#include <string_view>

namespace troupe::store::lua {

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
  std::string_view matched_text() const { return text_.substr(begin_, end_ - begin_); }
  /// Pushes the captures, and returns how many there are.
  int push_captures();
  /// Like push_captures(), but pushes the whole match if there are no captures.
  int push_captures_or_match();
  /// Pushes one capture (0-based). Without captures, index 0 is the whole match.
  void push_capture(std::size_t index);

 private:
  struct capture {
    std::size_t begin;
    std::ptrdiff_t size; ///< a length, `unfinished_capture` or `position_capture`
  };
  static constexpr std::ptrdiff_t unfinished_capture = -1;
  static constexpr std::ptrdiff_t position_capture = -2;

  /// The pattern range of a single-character class, such as `a`, `%d` or `[^a-z]`.
  struct char_class {
    std::size_t begin;
    std::size_t end;
  };

  /// These match the rest of the pattern at `text_pos`, and return the end of the match or `no_match`.
  static constexpr std::size_t no_match = std::string_view::npos;
  std::size_t match(std::size_t text_pos, std::size_t pattern_pos);
  std::size_t match_rest(std::size_t text_pos, std::size_t pattern_pos);
  std::size_t match_greedy(std::size_t text_pos, char_class element);
  std::size_t match_lazy(std::size_t text_pos, char_class element);
  std::size_t begin_capture(std::size_t text_pos, std::size_t pattern_pos, std::ptrdiff_t kind);
  std::size_t end_capture(std::size_t text_pos, std::size_t pattern_pos);
  /// These match one `%b` or back-reference, and return its end in the text or `no_match`.
  std::size_t match_balanced(std::size_t text_pos, std::size_t pattern_pos);
  std::size_t match_back_reference(std::size_t text_pos, char digit);

  char_class char_class_at(std::size_t pattern_pos);
  bool matches_char(std::size_t text_pos, char_class element);
  bool is_in_set(unsigned char c, char_class element) const;
  bool is_frontier(std::size_t text_pos, char_class element) const;
  void add_steps(std::size_t steps);
  [[noreturn]] void fail(const char* error) const;

  // Reading past the end yields NUL, as with a C string.
  char text_at(std::size_t text_pos) const { return text_pos < text_.size() ? text_[text_pos] : '\0'; }
  char pattern_at(std::size_t pattern_pos) const {
    return pattern_pos < pattern_.size() ? pattern_[pattern_pos] : '\0';
  }

  lua_State* lua_;
  std::string_view text_;
  std::string_view pattern_; ///< cut at the first NUL, as in Lua 5.1
  std::size_t begin_ = 0;
  std::size_t end_ = 0;
  std::array<capture, LUA_MAXCAPTURES> captures_;
  std::size_t capture_count_ = 0;
  std::size_t pending_steps_ = 0; ///< not charged yet
  int depth_ = 0;
};

} // namespace troupe::store::lua
