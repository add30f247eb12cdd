#pragma once
// Reads EDN, a value at a time, from one line of a history.

#include <cstddef>
#include <string>
#include <string_view>

namespace troupe::history {

/// A value of the few kinds that histories of strings have.
struct edn_value {
  enum class kind { nil, keyword, number, text };
  edn_value::kind type = kind::nil;
  std::string content; ///< a keyword with its colon

  bool operator==(const edn_value&) const = default;
};

/// Throws read_error, with the number of the line, for whatever it does not expect.
class edn_reader {
 public:
  edn_reader(std::string_view line, std::size_t number) : rest_(line), number_(number) {}

  [[noreturn]] void refuse(const std::string& why) const;

  /// Whether this character comes next, after blanks and commas.
  bool at(char c);
  void expect(char c);
  void expect_end();

  edn_value value();
  /// Passes over a value of any kind, and returns it as it is written.
  std::string_view skip();

 private:
  std::string here() const;
  std::string text();
  char escaped(char c) const;

  std::string_view rest_;
  std::size_t number_;
};

} // namespace troupe::history
