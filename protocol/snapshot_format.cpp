#include "protocol/snapshot_format.hpp"

#include <fmt/format.h>

#include <cstdlib>
#include <tuple>
#include <utility>

namespace troupe {

namespace {

constexpr unsigned varint_bits = 7;
constexpr std::uint64_t varint_continues = 0x80;

} // namespace

void write_number(std::string& out, std::uint64_t value) {
  for (; value >= varint_continues; value >>= varint_bits)
    out += static_cast<char>(value | varint_continues);
  out += static_cast<char>(value);
}

void write_text(std::string& out, std::string_view text) {
  write_number(out, text.size());
  out += text;
}

void snapshot_buffer::deleter::operator()(char* bytes) const { std::free(bytes); }

void snapshot_buffer::append(std::string_view chunk) {
  if (const auto needed = size_ + chunk.size(); needed > capacity_) {
    const auto capacity = needed + needed / 8;
    auto* const grown = static_cast<char*>(std::realloc(bytes_.get(), capacity));
    if (!grown)
      throw std::bad_alloc();
    std::ignore = bytes_.release();
    bytes_.reset(grown);
    capacity_ = capacity;
  }
  size_ += chunk.copy(bytes_.get() + size_, chunk.size());
}

void snapshot_parser::feed(std::string_view chunk, bool is_last) {
  discarded_ += offset_;
  text_ = buffer_.erase(0, std::exchange(offset_, 0)).append(chunk);
  is_complete_ = is_last;
  needs_more_ = false;
}

void snapshot_parser::borrow(std::string_view chunk, bool is_last) {
  if (has_input())
    return feed(chunk, is_last);
  feed("", is_last);
  text_ = chunk;
}

void snapshot_parser::release() {
  if (text_.data() == buffer_.data())
    return;
  discarded_ += offset_;
  text_ = buffer_.assign(text_.substr(std::exchange(offset_, 0)));
}

std::string snapshot_parser::take_rest() {
  discarded_ += offset_;
  auto rest = std::exchange(buffer_, {});
  text_ = buffer_;
  rest.erase(0, std::exchange(offset_, 0));
  return rest;
}

std::optional<std::string> snapshot_parser::error() const {
  if (!error_)
    return std::nullopt;
  return fmt::format("byte {} of the snapshot: {}", discarded_ + offset_, error_);
}

/// Running out of input is an error only if the snapshot is complete.
void snapshot_parser::on_end_of_input(const char* message, std::uint64_t missing_bytes) {
  missing_bytes_ = missing_bytes;
  if (is_complete_)
    fail(message);
  else
    needs_more_ = true;
}

void snapshot_parser::expect(std::string_view literal) {
  if (!accept(literal))
    fail("unexpected data");
}

bool snapshot_parser::accept(std::string_view literal) {
  if (stopped())
    return false;
  const auto found = text_.substr(offset_, literal.size());
  if (found == literal)
    offset_ += literal.size();
  else if (literal.starts_with(found))
    on_end_of_input("unexpected end of input");
  return found == literal;
}

std::uint64_t snapshot_parser::varint() {
  constexpr unsigned last_shift = 63; // the tenth byte has room for one bit
  if (stopped())
    return 0;
  std::uint64_t value = 0;
  unsigned shift = 0;
  for (auto next = offset_; next < text_.size(); ++next, shift += varint_bits) {
    const std::uint64_t byte = static_cast<unsigned char>(text_[next]);
    value |= (byte & ~varint_continues) << shift;
    if (byte >= varint_continues && shift < last_shift)
      continue;
    if ((shift == last_shift && byte > 1) || (shift > 0 && byte == 0)) {
      fail("invalid number");
      return 0;
    }
    offset_ = next + 1;
    return value;
  }
  on_end_of_input("unexpected end of input in a number");
  return 0;
}

std::string_view snapshot_parser::text_part(std::uint64_t max_bytes) {
  if (!has_input())
    on_end_of_input("truncated string");
  if (stopped())
    return {};
  const auto found = text_.substr(offset_, max_bytes);
  offset_ += found.size();
  return found;
}

} // namespace troupe
