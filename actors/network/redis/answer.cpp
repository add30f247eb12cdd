#include "actors/network/redis/answer.hpp"

#include "actors/network/redis/limits.hpp"

#include <fmt/format.h>

#include <charconv>

namespace troupe::redis {

namespace {

constexpr std::string_view line_end = "\r\n";
/// Bounds the recursion for nested pair lists (`&` and `@`).
constexpr int most_pairs_inside_pairs = 8;

/// Converts a reply in a single pass. Unchanged ranges are copied in bulk.
class translation {
 public:
  translation(std::string_view text, protocol p, std::string& out) : text_(text), protocol_(p), out_(out) {}

  /// Reads `count` values, including nested ones. Returns false if the input is malformed.
  bool read(std::uint64_t count, int depth = 0) {
    for (; count > 0; --count) {
      std::uint64_t inside = 0;
      if (!read_one(inside, depth))
        return false;
      if (inside > text_.size() - at_) // more elements than bytes; the sum below could overflow
        return false;
      count += inside;
    }
    return true;
  }

  std::size_t position() const { return at_; }
  bool is_unchanged() const { return copied_ == 0; }
  void copy_rest() { copy_up_to(at_); }

 private:
  bool read_one(std::uint64_t& inside, int depth) {
    const auto begin = at_;
    const auto end = text_.find('\r', begin);
    if (end == std::string_view::npos || end == begin || text_.size() - end < line_end.size())
      return false;
    const auto value = text_.substr(begin + 1, end - begin - 1);
    at_ = end + line_end.size();
    const bool is_old = protocol_ == protocol::resp2;
    switch (text_[begin]) {
    case '+':
    case '-':
      return true;
    case ':': {
      std::uint64_t n = 0;
      return parse(value.substr(value.starts_with('-')), n);
    }
    case '$':
      return value == "-1" || skip_text(value);
    case '=':
      return skip_text(value) && (!is_old || replace_verbatim(begin, end));
    case '_':
      return !is_old || replace(begin, "$-1\r\n");
    case '#':
      return !is_old || replace(begin, value == "t" ? ":1\r\n" : ":0\r\n");
    case ',':
    case '(':
      return !is_old || replace(begin, fmt::format("${}\r\n{}\r\n", value.size(), value));
    case '*':
      if (value == "-1")
        return is_old || replace(begin, "_\r\n");
      return parse(value, inside);
    case '~':
      return parse(value, inside) && (!is_old || replace(begin, fmt::format("*{}\r\n", inside)));
    case '%':
      return parse(value, inside) && double_it(inside) &&
             (!is_old || replace(begin, fmt::format("*{}\r\n", inside)));
    case '&':
      return read_pairs(begin, value, inside, depth, is_old ? '*' : '\0');
    case '@':
      return read_pairs(begin, value, inside, depth, is_old ? '\0' : '%');
    default:
      return false;
    }
  }

  /// @param flat_type  `*` for a flat array, `%` for a map, 0 for an array of two-element arrays
  bool read_pairs(std::size_t begin, std::string_view value, std::uint64_t& inside, int depth, char flat) {
    std::uint64_t pairs = 0;
    if (!parse(value, pairs) || depth == most_pairs_inside_pairs)
      return false;
    if (flat != '\0') {
      inside = pairs;
      return double_it(inside) && replace(begin, fmt::format("{}{}\r\n", flat, flat == '%' ? pairs : inside));
    }
    replace(begin, fmt::format("*{}\r\n", pairs));
    for (; pairs > 0; --pairs) {
      replace(at_, "*2\r\n");
      if (!read(2, depth + 1))
        return false;
    }
    return true;
  }

  /// RESP2 has no verbatim strings: `txt:abc` becomes the bulk string `abc`.
  bool replace_verbatim(std::size_t begin, std::size_t end) {
    constexpr std::size_t format = 4;
    const auto text = text_.substr(end + line_end.size(), at_ - end - 2 * line_end.size());
    return text.size() >= format &&
           replace(begin, fmt::format("${}\r\n{}\r\n", text.size() - format, text.substr(format)));
  }

  bool skip_text(std::string_view length) {
    std::uint64_t bytes = 0;
    const auto left = text_.size() - at_;
    if (!parse(length, bytes) || left < line_end.size() || bytes > left - line_end.size())
      return false;
    at_ += bytes + line_end.size();
    return text_.substr(at_ - line_end.size(), line_end.size()) == line_end;
  }

  static bool parse(std::string_view digits, std::uint64_t& n) {
    const auto end = digits.data() + digits.size();
    const auto [stop, error] = std::from_chars(digits.data(), end, n);
    return error == std::errc{} && stop == end;
  }

  bool double_it(std::uint64_t& n) const {
    if (n > text_.size())
      return false;
    n *= 2;
    return true;
  }

  /// Outputs `replacement` instead of the input from `begin` to the current position.
  bool replace(std::size_t begin, std::string_view other) {
    if (out_.empty() && text_.size() > spare_buffer_bytes) // growing by doubling would waste up to half
      out_.reserve(text_.size() + text_.size() / 16);
    copy_up_to(begin);
    copied_ = at_;
    out_ += other;
    return true;
  }

  void copy_up_to(std::size_t end) {
    out_ += text_.substr(copied_, end - copied_);
    copied_ = end;
  }

  std::string_view text_;
  protocol protocol_;
  std::string& out_;
  std::size_t at_ = 0;
  std::size_t copied_ = 0;
};

} // namespace

void translate(std::string&& answer, protocol p, std::string& out) {
  const auto before = out.size();
  translation t(answer, p, out);
  if (t.read(1) && t.position() == answer.size()) {
    if (t.is_unchanged() && out.empty() && answer.size() > spare_buffer_bytes)
      out = std::move(answer);
    else
      t.copy_rest();
    return;
  }
  out.resize(before);
  out += "-ERR The command was executed, but its reply is malformed. Please report this bug.\r\n";
}

} // namespace troupe::redis
