#include "protocol/snapshot_format.hpp"

#include <fmt/format.h>

#include <charconv>
#include <utility>

namespace troupe {

void write_number(std::string& out, std::uint64_t value) {
  const fmt::format_int digits(value);
  out.append(digits.data(), digits.size()) += '\n';
}

void write_text(std::string& out, std::string_view text) {
  const fmt::format_int digits(text.size());
  (((out.append(digits.data(), digits.size()) += ' ') += text) += '\n');
}

void snapshot_parser::feed(std::string_view chunk, bool is_last) {
  discarded_ += offset_;
  text_.erase(0, std::exchange(offset_, 0));
  text_ += chunk;
  is_complete_ = is_last;
  needs_more_ = false;
}

std::string snapshot_parser::take_rest() {
  discarded_ += offset_;
  return std::move(std::exchange(text_, {}).erase(0, std::exchange(offset_, 0)));
}

std::optional<std::string> snapshot_parser::error() const {
  if (!error_)
    return std::nullopt;
  return fmt::format("byte {} of the snapshot: {}", discarded_ + offset_, error_);
}

/// Running out of input is an error only if the snapshot is complete.
void snapshot_parser::on_end_of_input(const char* message) {
  if (is_complete_)
    fail(message);
  else
    needs_more_ = true;
}

void snapshot_parser::expect(std::string_view literal) {
  if (stopped())
    return;
  const auto found = std::string_view(text_).substr(offset_, literal.size());
  if (found == literal)
    offset_ += literal.size();
  else if (literal.starts_with(found))
    on_end_of_input("unexpected end of input");
  else
    fail("unexpected data");
}

/// Parses a number and its terminator.
std::uint64_t snapshot_parser::digits(char terminator) {
  if (stopped())
    return 0;
  std::uint64_t value = 0;
  const char* from = text_.data() + offset_;
  const char* last = text_.data() + text_.size();
  const auto [to, status] = std::from_chars(from, last, value);
  if (to == last && status != std::errc::result_out_of_range && (to - from < 2 || *from != '0')) {
    on_end_of_input("unexpected end of input in a number");
    return 0;
  }
  if (to == last || status != std::errc{} || (*from == '0' && to - from > 1) || *to != terminator) {
    fail("invalid number");
    return 0;
  }
  offset_ += static_cast<std::size_t>(to - from) + 1;
  return value;
}

std::uint64_t snapshot_parser::number(std::uint64_t max, const char* message) {
  const auto value = digits('\n');
  if (value <= max)
    return value;
  fail(message);
  return 0;
}

std::string_view snapshot_parser::text() {
  const auto bytes = digits(' ');
  if (stopped())
    return {};
  if (bytes >= text_.size() - offset_) {
    on_end_of_input("truncated string");
    return {};
  }
  const auto found = std::string_view(text_).substr(offset_, bytes);
  offset_ += bytes;
  expect("\n");
  return stopped() ? std::string_view() : found;
}

std::string_view snapshot_parser::text_part(std::uint64_t max_bytes) {
  if (!has_input())
    on_end_of_input("truncated string");
  if (stopped())
    return {};
  const auto found = std::string_view(text_).substr(offset_, max_bytes);
  offset_ += found.size();
  return found;
}

} // namespace troupe
