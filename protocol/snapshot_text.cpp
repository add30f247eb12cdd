#include "protocol/snapshot_text.hpp"

#include <fmt/format.h>

#include <charconv>

namespace troupe {

void write_number(std::string& out, std::uint64_t n) {
  const fmt::format_int digits(n);
  out.append(digits.data(), digits.size()) += '\n';
}

void write_text(std::string& out, std::string_view text) {
  const fmt::format_int digits(text.size());
  (((out.append(digits.data(), digits.size()) += ' ') += text) += '\n');
}

std::optional<std::string> snapshot_text::problem() const {
  if (!problem_)
    return std::nullopt;
  return fmt::format("byte {} of a snapshot of {} bytes: {}", at_, text_.size(), problem_);
}

/// Running out of input is an error only if the snapshot is complete.
void snapshot_text::fail_at_end(const char* problem) {
  if (is_all_)
    fail(problem);
  else
    cut_ = true;
}

void snapshot_text::expect(std::string_view word) {
  if (stopped())
    return;
  const auto found = text_.substr(at_, word.size());
  if (found == word)
    at_ += word.size();
  else if (word.starts_with(found))
    fail_at_end("unexpected end of input");
  else
    fail("unexpected data");
}

/// Parses a number and its terminator.
std::uint64_t snapshot_text::digits(char end) {
  if (stopped())
    return 0;
  std::uint64_t value = 0;
  const char* from = text_.data() + at_;
  const char* last = text_.data() + text_.size();
  const auto [to, problem] = std::from_chars(from, last, value);
  if (to == last) {
    fail_at_end("unexpected end of input in a number");
    return 0;
  }
  if (problem != std::errc{} || (*from == '0' && to - from > 1) || *to != end) {
    fail("invalid number");
    return 0;
  }
  at_ += static_cast<std::size_t>(to - from) + 1;
  return value;
}

std::uint64_t snapshot_text::number(std::uint64_t most, const char* problem) {
  const auto value = digits('\n');
  if (value <= most)
    return value;
  fail(problem);
  return 0;
}

std::string_view snapshot_text::text() {
  const auto bytes = digits(' ');
  if (stopped())
    return {};
  if (bytes >= text_.size() - at_) {
    fail_at_end("truncated string");
    return {};
  }
  const auto found = text_.substr(at_, bytes);
  at_ += bytes;
  expect("\n");
  return stopped() ? std::string_view() : found;
}

} // namespace troupe
