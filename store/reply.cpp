#include "store/reply.hpp"

#include "store/portable_numbers.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <cmath>

namespace troupe::kv {

std::size_t reply::begin_command(on_overflow action) {
  constexpr std::size_t always_fits = 128;
  // Repeated overflows halve the available space. Otherwise each command of a transaction could fill the
  // buffer again.
  const auto halvings = std::min<std::size_t>(wasted_bytes_ / default_limit, 63);
  const auto room = (limit_ - std::min(limit_, text_.size())) >> halvings;
  max_size_ = text_.size() + std::max(room, always_fits);
  action_ = action;
  return text_.size();
}

bool reply::end_command(std::size_t offset) {
  max_size_ = SIZE_MAX;
  if (!has_overflowed_)
    return true;
  wasted_bytes_ += text_.size() - offset;
  cut(offset);
  error(fmt::format("ERR reply exceeds max-reply-size ({} bytes); the command was executed", limit_));
  return false;
}

bool reply::expect(std::size_t bytes) {
  if (is_full())
    return false;
  has_overflowed_ = bytes > max_size_ - text_.size();
  if (has_overflowed_ && action_ == on_overflow::abort)
    throw too_large{};
  return !has_overflowed_;
}

void reply::cut(std::size_t size) {
  text_.resize(size);
  if (size == 0 && !has_overflowed_)
    wasted_bytes_ = 0; // the buffer is reused for another request
  has_overflowed_ = false;
  action_ = on_overflow::finish;
}

std::string reply::take() {
  constexpr std::size_t tolerated_bytes = 4'096;
  if (text_.capacity() - text_.size() > tolerated_bytes + text_.size() / 4)
    text_.shrink_to_fit();
  return std::move(text_);
}

void reply::add(std::string_view answer) {
  offered_bytes_ += answer.size();
  if (!expect(answer.size()))
    return;
  if (answer.size() > text_.capacity()) // the CRLF after a long value must not double the buffer
    text_.reserve(text_.size() + answer.size() + 2);
  text_ += answer;
}

void reply::insert_table(std::size_t offset, std::size_t size) {
  const auto line = fmt::format("@{}\r\n", size);
  offered_bytes_ += line.size();
  if (expect(line.size()))
    text_.insert(offset, line);
}

void reply::header(char kind, std::size_t n) {
  char line[24];
  line[0] = kind;
  char* end = std::to_chars(line + 1, line + 22, n).ptr;
  *end++ = '\r';
  *end++ = '\n';
  add({line, static_cast<std::size_t>(end - line)});
}

void reply::simple(std::string_view line) {
  add("+");
  add(line);
  add("\r\n");
}

void reply::error(std::string_view line) {
  add("-");
  const auto begin = text_.size();
  add(line);
  // The message may quote client input, which must not break the framing.
  for (auto n = begin; n < text_.size(); ++n)
    if (text_[n] == '\r' || text_[n] == '\n')
      text_[n] = ' ';
  add("\r\n");
}

void reply::integer(std::int64_t n) {
  char line[24];
  line[0] = ':';
  char* end = std::to_chars(line + 1, line + 22, n).ptr;
  *end++ = '\r';
  *end++ = '\n';
  add({line, static_cast<std::size_t>(end - line)});
}

void reply::text(std::string_view bytes) {
  header('$', bytes.size());
  add(bytes);
  add("\r\n");
}

void reply::verbatim(std::string_view bytes) {
  header('=', bytes.size() + 4);
  add("txt:");
  add(bytes);
  add("\r\n");
}

void reply::number(double n) {
  add(",");
  add(to_text(n));
  add("\r\n");
}

void reply::boolean(bool b) { add(b ? "#t\r\n" : "#f\r\n"); }

std::string to_text(double n) {
  if (std::isinf(n))
    return n > 0 ? "inf" : "-inf";
  return fmt::format("{:.17g}", canonical_nan(n));
}

std::size_t reply_piece::elements() const {
  if (count < 0)
    return 0;
  const auto n = static_cast<std::size_t>(count);
  return kind == '*' || kind == '~' ? n : kind == '%' || kind == '&' || kind == '@' ? 2 * n : 0;
}

std::optional<reply_piece> next_piece(std::string_view& text) {
  const auto line_end = text.find("\r\n");
  if (text.empty() || line_end == std::string_view::npos)
    return {};
  reply_piece piece{text[0], 0, text.substr(1, line_end - 1)};
  auto rest = text.substr(line_end + 2);
  if (std::string_view("$=*~%&@:").find(piece.kind) != std::string_view::npos) {
    const auto* const end = piece.text.data() + piece.text.size();
    if (const auto [p, problem] = std::from_chars(piece.text.data(), end, piece.count);
        problem != std::errc() || p != end)
      return {};
  } else if (piece.kind == '#') {
    piece.count = piece.text == "t";
  }
  if ((piece.kind == '$' || piece.kind == '=') && piece.count >= 0) {
    const auto size = static_cast<std::size_t>(piece.count);
    if (rest.size() < 2 || rest.size() - 2 < size)
      return {};
    piece.text = rest.substr(0, size);
    rest.remove_prefix(size + 2);
  }
  text = rest;
  return piece;
}

std::string_view next_answer(std::string_view& text) {
  auto rest = text;
  for (std::size_t left = 1; left > 0; --left) {
    const auto piece = next_piece(rest);
    if (!piece)
      return {};
    left += piece->elements();
  }
  const auto answer = text.substr(0, text.size() - rest.size());
  text = rest;
  return answer;
}

} // namespace troupe::kv
