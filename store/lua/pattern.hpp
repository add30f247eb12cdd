#pragma once
// Patterns, as string.find and others of Lua 5.1 understand them.

#include "store/lua/lua.hpp"

#include <array>
#include <cstddef>
#include <string_view>

namespace troupe::kv::script {

/// Matches a pattern, and charges the script for each step: a short pattern can take longer than the universe
/// has existed. Errors are Lua's.
class pattern_matcher {
 public:
  /// Text and pattern have to stay where they are.
  pattern_matcher(lua_State* lua, std::string_view text, std::string_view pattern);

  /// Whether the pattern matches from here on.
  bool matches_at(std::size_t begin);

  // ---- of the last match
  std::size_t end() const { return end_; }
  std::string_view whole() const { return text_.substr(begin_, end_ - begin_); }
  /// Pushes the captures, and returns how many there are.
  int push_captures();
  /// Where there are none, the whole.
  int push_captures_or_whole();
  /// Pushes the nth capture, from 0 on; without captures the 0th is the whole.
  void push_capture(std::size_t n);

 private:
  struct capture {
    std::size_t begin;
    std::ptrdiff_t size; ///< or one of the next two
  };
  static constexpr std::ptrdiff_t is_open = -1;
  static constexpr std::ptrdiff_t is_position = -2;

  /// An item stands for one character, such as `a`, `%d` or `[^a-z]`.
  struct item {
    std::size_t begin;
    std::size_t end;
  };

  /// These return where a match of the pattern from p on ends, with the text from s on; or nowhere.
  static constexpr std::size_t nowhere = std::string_view::npos;
  std::size_t match(std::size_t s, std::size_t p);
  std::size_t match_rest(std::size_t s, std::size_t p);
  std::size_t match_most(std::size_t s, item i);
  std::size_t match_least(std::size_t s, item i);
  std::size_t begin_capture(std::size_t s, std::size_t p, std::ptrdiff_t kind);
  std::size_t end_capture(std::size_t s, std::size_t p);
  /// These return where a part of a pattern ends in the text.
  std::size_t skip_balanced(std::size_t s, std::size_t p);
  std::size_t skip_capture(std::size_t s, char digit);

  item item_at(std::size_t p);
  bool is_one(std::size_t s, item i);
  bool is_in_set(unsigned char c, item i) const;
  bool is_frontier(std::size_t s, item i) const;
  void count(std::size_t steps);
  [[noreturn]] void fail(const char* problem) const;

  // Behind both is a zero, as in C.
  char text_at(std::size_t s) const { return s < text_.size() ? text_[s] : '\0'; }
  char pattern_at(std::size_t p) const { return p < pattern_.size() ? pattern_[p] : '\0'; }

  lua_State* lua_;
  std::string_view text_;
  std::string_view pattern_; ///< up to its first zero: there it ends for Lua
  std::size_t begin_ = 0;
  std::size_t end_ = 0;
  std::array<capture, LUA_MAXCAPTURES> captures_;
  std::size_t captured_ = 0;
  std::size_t steps_ = 0; ///< not charged yet
  int depth_ = 0;
};

} // namespace troupe::kv::script
