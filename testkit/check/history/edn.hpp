#pragma once
// Pull parser for EDN, the data format of Jepsen histories.

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace troupe::history {

/// The EDN scalars that occur in key-value histories.
struct edn_value {
  enum class kind { nil, keyword, number, text };
  edn_value::kind type = kind::nil;
  std::string content; ///< keywords include the colon

  bool operator==(const edn_value&) const = default;
};

/// Throws read_error with the line number on unexpected input.
class edn_reader {
 public:
  edn_reader(std::string_view text, std::size_t first_line) : rest_(text), line_number_(first_line) {}

  [[noreturn]] void reject(const std::string& reason) const;

  /// Skips whitespace, commas and comments, then tests the next character.
  bool at(char expected);
  void expect(char expected);
  bool at_end();
  void expect_end();
  /// Enters a vector or a list, if one begins here. Returns the bracket that will close it.
  std::optional<char> open_sequence();
  /// Skips a tag such as `#jepsen.history.Op`, if there is one.
  void skip_tag();
  /// The line that the reader has reached.
  std::size_t line() const { return line_number_; }

  edn_value value();
  /// Skips a value of any type and returns its source text.
  std::string_view skip();

 private:
  void advance(std::size_t bytes);
  std::string error_context() const;
  std::string text();
  char unescape(char escape) const;

  std::string_view rest_;
  std::size_t line_number_;
};

} // namespace troupe::history
