#include "server/store/reply.hpp"

#include "server/store/limits/memory_budget.hpp"
#include "server/store/types/byte_string.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <cmath>
#include <utility>

namespace troupe::store {

std::size_t reply::begin_command(on_overflow action) {
  constexpr std::size_t min_reply_bytes = 128;
  // Repeated overflows halve the available space. Otherwise each command of a transaction could fill the
  // buffer again.
  const auto halvings = std::min<std::size_t>(wasted_bytes_ / default_limit, 63);
  const auto available = (limit_ - std::min(limit_, buffer_.size())) >> halvings;
  max_size_ = buffer_.size() + std::max(available, min_reply_bytes);
  action_ = action;
  return buffer_.size();
}

bool reply::end_command(std::size_t offset) {
  max_size_ = SIZE_MAX;
  if (!has_overflowed_)
    return true;
  has_lost_output_ = true;
  wasted_bytes_ += buffer_.size() - offset;
  truncate(offset);
  error(std::exchange(lacks_memory_, false) ? std::string(no_memory_error)
                                            : fmt::format("ERR reply exceeds max-reply-size ({} bytes). Read "
                                                          "the data in parts, or pipeline without MULTI.",
                                                          limit_));
  return false;
}

bool reply::expect(std::size_t bytes) {
  if (is_full())
    return false;
  has_overflowed_ = bytes > max_size_ - buffer_.size();
  if (const auto size = buffer_.size() + bytes;
      size > buffer_.capacity() && budget_ && !has_overflowed_ && max_size_ != SIZE_MAX)
    has_overflowed_ = lacks_memory_ = exceeds_budget(*budget_, 0, std::max(size, 2 * buffer_.capacity()));
  if (has_overflowed_ && action_ == on_overflow::abort)
    throw too_large{};
  return !has_overflowed_;
}

void reply::truncate(std::size_t size) {
  buffer_.resize(size);
  if (last_error_ >= size)
    last_error_ = SIZE_MAX;
  if (size == 0)
    outcome_ = cluster::outcomes::succeeded{};
  if (size == 0 && !has_overflowed_)
    wasted_bytes_ = 0; // the buffer is reused for another request
  has_overflowed_ = false;
  action_ = on_overflow::finish;
}

std::string reply::take() {
  constexpr std::size_t max_slack_bytes = 4'096;
  if (buffer_.capacity() - buffer_.size() > max_slack_bytes + buffer_.size() / 4)
    buffer_.shrink_to_fit();
  return std::move(buffer_);
}

bool reply::reserve(std::size_t bytes) {
  if (!expect(bytes))
    return false;
  if (bytes > buffer_.capacity()) // the CRLF after a long value must not double the buffer
    buffer_.reserve(buffer_.size() + bytes + 2);
  return true;
}

void reply::append_raw(std::string_view encoded) {
  if (reserve(encoded.size()))
    buffer_ += encoded;
}

void reply::append_error(std::string_view encoded) {
  last_error_ = buffer_.size();
  append_raw(encoded);
}

void reply::append(cluster::typed_reply encoded) {
  if (encoded.has_failed())
    return append_error(encoded.bytes);
  if (buffer_.empty())
    outcome_ = std::move(encoded.outcome);
  append_raw(encoded.bytes);
}

std::optional<cluster::outcomes::failed> reply::failure_at(std::size_t offset) const {
  if (!is_error_at(offset))
    return std::nullopt;
  return cluster::outcomes::failed(std::string_view(buffer_).substr(offset + 1));
}

cluster::outcome reply::take_outcome() {
  if (auto failure = failure_at(0))
    return std::move(*failure);
  return std::move(outcome_);
}

cluster::typed_reply reply::take_typed() {
  auto outcome = take_outcome();
  return {take(), std::move(outcome)};
}

void reply::insert_nested_map(std::size_t offset, std::size_t size) {
  const auto line = fmt::format("@{}\r\n", size);
  if (expect(line.size()))
    buffer_.insert(offset, line);
}

void reply::header(char kind, std::size_t count) {
  char line[24];
  line[0] = kind;
  char* end = std::to_chars(line + 1, line + 22, count).ptr;
  *end++ = '\r';
  *end++ = '\n';
  append_raw({line, static_cast<std::size_t>(end - line)});
}

void reply::simple(std::string_view line) {
  append_raw("+");
  append_raw(line);
  append_raw("\r\n");
}

void reply::error(std::string_view line) {
  append_error("-");
  const auto begin = buffer_.size();
  append_raw(line);
  // The message may quote client input, which must not break the framing.
  for (auto i = begin; i < buffer_.size(); ++i)
    if (buffer_[i] == '\r' || buffer_[i] == '\n')
      buffer_[i] = ' ';
  append_raw("\r\n");
}

void reply::integer(std::int64_t value) {
  char line[24];
  line[0] = ':';
  char* end = std::to_chars(line + 1, line + 22, value).ptr;
  *end++ = '\r';
  *end++ = '\n';
  append_raw({line, static_cast<std::size_t>(end - line)});
}

void reply::bulk(std::string_view bytes) {
  header('$', bytes.size());
  append_raw(bytes);
  append_raw("\r\n");
}

void reply::bulk(byte_view bytes, std::size_t offset, std::size_t count) {
  header('$', count);
  if (reserve(count))
    bytes.for_each_piece(offset, count, [this](std::string_view piece) { buffer_ += piece; });
  append_raw("\r\n");
}

void reply::verbatim(std::string_view bytes) {
  header('=', bytes.size() + 4);
  append_raw("txt:");
  append_raw(bytes);
  append_raw("\r\n");
}

void reply::number(double value) {
  append_raw(",");
  append_raw(format_double(value));
  append_raw("\r\n");
}

void reply::boolean(bool value) { append_raw(value ? "#t\r\n" : "#f\r\n"); }

namespace {

/// Precondition: `value` is finite and positive, and not an integer up to 2^62.
std::string format_shortest(double value) {
  char buffer[32];
  if (value >= 0.001 && value < 0x1p53) { // a shortcut for the usual scores
    const std::string_view plain(
        buffer, std::to_chars(buffer, std::end(buffer), value, std::chars_format::fixed).ptr);
    if (value < 10'000 || plain.size() - plain.find('.') <= 7)
      return std::string(plain);
  }
  const auto* const end = std::to_chars(buffer, std::end(buffer), value, std::chars_format::scientific).ptr;
  std::string digits(std::cbegin(buffer), end); // 1.25e+03
  const int exponent = std::stoi(digits.substr(digits.find('e') + 1));
  digits.resize(digits.find('e'));
  const auto mantissa = digits;
  std::erase(digits, '.');
  const int decimals = static_cast<int>(digits.size()) - 1 - exponent;
  const bool is_plain = decimals <= 0 ? decimals > -8 : decimals < 7 || std::abs(exponent) < 4;
  if (!is_plain)
    return fmt::format("{}e{:+}", mantissa, exponent);
  if (decimals <= 0)
    return digits.append(static_cast<std::size_t>(-decimals), '0');
  if (exponent < 0)
    return "0." + digits.insert(0, static_cast<std::size_t>(-exponent - 1), '0');
  return digits.insert(static_cast<std::size_t>(exponent) + 1, 1, '.');
}

} // namespace

std::string format_double(double value) {
  if (std::isnan(value))
    return "nan";
  if (std::signbit(value))
    return "-" + format_double(-value);
  if (std::isinf(value))
    return "inf";
  if (value <= 0x1p62 && value == std::floor(value))
    return std::to_string(static_cast<std::int64_t>(value));
  return format_shortest(value);
}

std::size_t reply_token::elements() const {
  if (count < 0)
    return 0;
  const auto length = static_cast<std::size_t>(count);
  if (kind == '%' || kind == '&' || kind == '@')
    return 2 * length;
  return kind == '*' || kind == '~' || kind == '>' ? length : 0;
}

std::optional<reply_token> next_token(std::string_view& text) {
  const auto line_end = text.find("\r\n");
  if (text.empty() || line_end == std::string_view::npos)
    return {};
  reply_token token{text[0], 0, text.substr(1, line_end - 1)};
  auto rest = text.substr(line_end + 2);
  if (std::string_view("$=*~>%&@:").find(token.kind) != std::string_view::npos) {
    const auto* const end = token.text.data() + token.text.size();
    if (const auto [ptr, error] = std::from_chars(token.text.data(), end, token.count);
        error != std::errc() || ptr != end)
      return {};
  } else if (token.kind == '#') {
    token.count = token.text == "t";
  }
  if ((token.kind == '$' || token.kind == '=') && token.count >= 0) {
    const auto size = static_cast<std::size_t>(token.count);
    if (rest.size() < 2 || rest.size() - 2 < size)
      return {};
    token.text = rest.substr(0, size);
    rest.remove_prefix(size + 2);
  }
  text = rest;
  return token;
}

std::string_view next_reply(std::string_view& text) {
  auto rest = text;
  for (std::size_t left = 1; left > 0; --left) {
    const auto token = next_token(rest);
    if (!token || token->elements() > rest.size()) // with more elements than bytes, the sum could overflow
      return {};
    left += token->elements();
  }
  const auto encoded = text.substr(0, text.size() - rest.size());
  text = rest;
  return encoded;
}

} // namespace troupe::store
