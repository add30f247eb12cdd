#include "protocol/quote_syntax.hpp"

#include "protocol/quote.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <iomanip>
#include <sstream>

namespace troupe {

namespace {

bool is_plain_in_shell(char letter) {
  constexpr std::string_view plain =
      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789+,-./:=@_";
  return plain.find(letter) != plain.npos;
}

/// Spells the bytes in octal. Unlike `$'...'`, a call of printf works in dash, but it drops final newlines.
std::string unprintable_shell_word(std::string_view word) {
  std::string format;
  std::string newlines;
  for (; word.ends_with('\n'); word.remove_suffix(1))
    newlines += "$'\\n'";
  for (const char letter : word)
    format += is_plain_in_shell(letter) && letter != '-' // printf would take it for an option
                  ? std::string(1, letter)
                  : fmt::format("\\{:03o}", static_cast<unsigned char>(letter));
  return fmt::format("\"$(printf '{}')\"{}", format, newlines);
}

} // namespace

std::string shell_word(std::string_view word) {
  if (!word.empty() && std::ranges::all_of(word, is_plain_in_shell))
    return std::string(word);
  if (printable(word, word.size()) != word)
    return unprintable_shell_word(word);
  std::string quoted = "'";
  for (const char letter : word)
    quoted += letter == '\'' ? std::string("'\\''") : std::string(1, letter);
  return quoted + "'";
}

std::string label_value(std::string_view text) {
  std::ostringstream out;
  out << std::quoted(printable(text, text.size()));
  return out.str();
}

} // namespace troupe
