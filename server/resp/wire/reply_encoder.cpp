#include "server/resp/wire/reply_encoder.hpp"

#include "server/resp/limits.hpp"

#include <fmt/format.h>

#include <charconv>

namespace troupe::resp {

namespace {

constexpr std::string_view line_end = "\r\n";
/// Bounds the recursion for nested pair lists (`&` and `@`).
constexpr int max_pair_depth = 8;

/// Converts a reply in a single pass. Unchanged ranges are copied in bulk.
class reply_encoder {
 public:
  reply_encoder(std::string_view text, protocol version, std::string& out)
      : text_(text), protocol_(version), out_(out) {}

  /// Reads `count` values, including nested ones. Returns false if the input is malformed.
  bool read(std::uint64_t count, int depth = 0) {
    for (; count > 0; --count) {
      std::uint64_t children = 0;
      if (!read_one(children, depth))
        return false;
      if (children > text_.size() - offset_) // more elements than bytes; the sum below could overflow
        return false;
      count += children;
    }
    return true;
  }

  std::size_t position() const { return offset_; }
  bool is_unchanged() const { return copied_ == 0; }
  void copy_rest() { copy_up_to(offset_); }

 private:
  bool read_one(std::uint64_t& children, int depth) {
    const auto begin = offset_;
    const auto end = text_.find('\r', begin);
    if (end == std::string_view::npos || end == begin || text_.size() - end < line_end.size())
      return false;
    const auto value = text_.substr(begin + 1, end - begin - 1);
    offset_ = end + line_end.size();
    const bool is_resp2 = protocol_ == protocol::resp2;
    switch (text_[begin]) {
    case '+':
    case '-':
      return true;
    case ':': {
      std::uint64_t number = 0;
      return parse(value.substr(value.starts_with('-')), number);
    }
    case '$':
      return value == "-1" || skip_bulk(value);
    case '=':
      return skip_bulk(value) && (!is_resp2 || replace_verbatim(begin, end));
    case '_':
      return !is_resp2 || replace(begin, "$-1\r\n");
    case '#':
      return !is_resp2 || replace(begin, value == "t" ? ":1\r\n" : ":0\r\n");
    case ',':
    case '(':
      return !is_resp2 || replace(begin, fmt::format("${}\r\n{}\r\n", value.size(), value));
    case '*':
      if (value == "-1")
        return is_resp2 || replace(begin, "_\r\n");
      return parse(value, children);
    case '~':
      return parse(value, children) && (!is_resp2 || replace(begin, fmt::format("*{}\r\n", children)));
    case '%':
      return parse(value, children) && pairs_to_elements(children) &&
             (!is_resp2 || replace(begin, fmt::format("*{}\r\n", children)));
    case '&':
      return read_pairs(begin, value, children, depth, is_resp2 ? '*' : '\0');
    case '@':
      return read_pairs(begin, value, children, depth, is_resp2 ? '\0' : '%');
    default:
      return false;
    }
  }

  /// @param flat_type  `*` for a flat array, `%` for a map, 0 for an array of two-element arrays
  bool read_pairs(std::size_t begin, std::string_view value, std::uint64_t& children, int depth,
                  char flat_type) {
    std::uint64_t pairs = 0;
    if (!parse(value, pairs) || depth == max_pair_depth)
      return false;
    if (flat_type != '\0') {
      children = pairs;
      return pairs_to_elements(children) &&
             replace(begin, fmt::format("{}{}\r\n", flat_type, flat_type == '%' ? pairs : children));
    }
    replace(begin, fmt::format("*{}\r\n", pairs));
    for (; pairs > 0; --pairs) {
      replace(offset_, "*2\r\n");
      if (!read(2, depth + 1))
        return false;
    }
    return true;
  }

  /// RESP2 has no verbatim strings: `txt:abc` becomes the bulk string `abc`.
  bool replace_verbatim(std::size_t begin, std::size_t end) {
    constexpr std::size_t prefix_bytes = 4;
    const auto text = text_.substr(end + line_end.size(), offset_ - end - 2 * line_end.size());
    return text.size() >= prefix_bytes &&
           replace(begin,
                   fmt::format("${}\r\n{}\r\n", text.size() - prefix_bytes, text.substr(prefix_bytes)));
  }

  bool skip_bulk(std::string_view length) {
    std::uint64_t bytes = 0;
    const auto left = text_.size() - offset_;
    if (!parse(length, bytes) || left < line_end.size() || bytes > left - line_end.size())
      return false;
    offset_ += bytes + line_end.size();
    return text_.substr(offset_ - line_end.size(), line_end.size()) == line_end;
  }

  static bool parse(std::string_view digits, std::uint64_t& number) {
    const auto end = digits.data() + digits.size();
    const auto [stop, error] = std::from_chars(digits.data(), end, number);
    return error == std::errc{} && stop == end;
  }

  // Doubles a pair count. Returns false if the input is too short to hold that many pairs.
  bool pairs_to_elements(std::uint64_t& number) const {
    if (number > text_.size())
      return false;
    number *= 2;
    return true;
  }

  /// Outputs `replacement` instead of the input from `begin` to the current position.
  bool replace(std::size_t begin, std::string_view replacement) {
    if (out_.empty() && text_.size() > retained_buffer_bytes) // growing by doubling would waste up to half
      out_.reserve(text_.size() + text_.size() / 16);
    copy_up_to(begin);
    copied_ = offset_;
    out_ += replacement;
    return true;
  }

  void copy_up_to(std::size_t end) {
    out_ += text_.substr(copied_, end - copied_);
    copied_ = end;
  }

  std::string_view text_;
  protocol protocol_;
  std::string& out_;
  std::size_t offset_ = 0;
  std::size_t copied_ = 0;
};

} // namespace

void encode_reply(std::string&& reply, protocol version, std::string& out) {
  const auto before = out.size();
  reply_encoder encoder(reply, version, out);
  if (encoder.read(1) && encoder.position() == reply.size()) {
    if (encoder.is_unchanged() && out.empty() && reply.size() > retained_buffer_bytes)
      out = std::move(reply);
    else
      encoder.copy_rest();
    return;
  }
  out.resize(before);
  out += "-ERR The command was executed, but its reply is malformed. Please report this bug.\r\n";
}

} // namespace troupe::resp
