#pragma once
// Pull parser for one line of EDN, the data format of Jepsen histories.

#include <cstddef>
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
  edn_reader(std::string_view line, std::size_t line_number) : rest_(line), line_number_(line_number) {}

  [[noreturn]] void reject(const std::string& reason) const;

  /// Skips whitespace and commas, then tests the next character.
  bool at(char expected);
  void expect(char expected);
  void expect_end();

  edn_value value();
  /// Skips a value of any type and returns its source text.
  std::string_view skip();

 private:
  std::string error_context() const;
  std::string text();
  char unescape(char escape) const;

  std::string_view rest_;
  std::size_t line_number_;
};

} // namespace troupe::history
