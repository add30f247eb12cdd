#pragma once
// Parses the RESP2 replies of Troupe or Redis.

#include <cstddef>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::net {

/// A parsed RESP2 reply.
struct resp_reply {
  char kind = '_'; ///< the RESP type byte, such as `$` or `*`; `_` for null
  std::string text;
  std::vector<resp_reply> elements;

  bool is_error() const { return kind == '-'; }
  friend bool operator==(const resp_reply& a, const resp_reply& b) {
    return a.kind == b.kind && a.text == b.text && a.elements == b.elements;
  }
};

/// The most that one reply may take in memory, where each element of an array counts as a `resp_reply`.
inline constexpr std::size_t max_status_reply_bytes = std::size_t{64} << 20U;
/// The same for a reply that can hold a client's data, such as that of DUMP.
inline constexpr std::size_t max_data_reply_bytes = std::size_t{2} << 30U;

struct malformed_reply : std::runtime_error {
  using std::runtime_error::runtime_error;
};

/// Takes the input in pieces of any size, and looks at each byte once. It allocates memory for what has
/// arrived, whatever lengths the input declares.
class reply_parser {
 public:
  /// For a status, an error, a number or a length, with its CRLF. A bulk string is not a line.
  static constexpr std::size_t max_line_bytes = std::size_t{1} << 20U;
  /// Arrays within arrays. Comparing and destroying a reply are recursive.
  static constexpr std::size_t max_depth = 1'000;

  /// Consumes `input` up to the end of the next reply, and returns that. If the reply is incomplete, consumes
  /// everything and returns nullopt.
  /// @param max_bytes  for that reply; must not change before it is complete
  /// @throws malformed_reply, after which the parser is unusable. A declared length suffices to exceed the
  /// limit.
  std::optional<resp_reply> parse(std::string_view& input, std::size_t max_bytes = max_status_reply_bytes);

 private:
  /// An array that lacks elements, or a bulk string that lacks bytes, including those of its CRLF.
  struct unfinished_value {
    resp_reply value;
    std::size_t missing;
  };

  // Each returns a value if it has completed one.
  std::optional<resp_reply> continue_line(std::string_view& input);
  std::optional<resp_reply> continue_string(std::string_view& input);
  std::optional<resp_reply> begin_value(char kind, std::string_view text);
  std::optional<resp_reply> add_to_innermost(std::size_t count);
  void charge(std::size_t count, std::size_t bytes_each);

  std::size_t max_bytes_ = 0;
  std::size_t charged_bytes_ = 0; ///< of the current reply
  std::string line_;
  std::vector<unfinished_value> unfinished_; ///< the innermost is last
};

} // namespace troupe::net
