#include "actors/network/redis/parser.hpp"

#include "actors/network/redis/limits.hpp"
#include "store/numbers.hpp"

#include <algorithm>
#include <cstring>

namespace troupe::redis {

namespace {

bool is_space(char c) { return c == ' ' || (c >= '\t' && c <= '\r') || c == '\0'; }

int hex_digit(char c) {
  if (c >= '0' && c <= '9')
    return c - '0';
  const auto lower = static_cast<char>(c | 0x20);
  return lower >= 'a' && lower <= 'f' ? lower - 'a' + 10 : -1;
}

/// The character that an escape such as `\n` stands for.
char escaped(char c) {
  switch (c) {
  case 'n':
    return '\n';
  case 'r':
    return '\r';
  case 't':
    return '\t';
  case 'b':
    return '\b';
  case 'a':
    return '\a';
  default:
    return c;
  }
}

/// Appends the unescaped contents of a quoted string, and returns the rest of the input. Returns nullopt if
/// the closing quote is missing or is followed by a non-space character.
std::optional<std::string_view> unquote(std::string_view text, std::string& out) {
  const char quote = text.front();
  text.remove_prefix(1);
  while (!text.empty() && text.front() != quote) {
    std::size_t length = 1;
    if (quote == '"' && text.size() >= 4 && text.starts_with("\\x") && hex_digit(text[2]) >= 0 &&
        hex_digit(text[3]) >= 0) {
      out += static_cast<char>(hex_digit(text[2]) * 16 + hex_digit(text[3]));
      length = 4;
    } else if (quote == '"' && text.size() >= 2 && text.front() == '\\') {
      out += escaped(text[1]);
      length = 2;
    } else if (text.starts_with("\\'")) {
      out += '\'';
      length = 2;
    } else {
      out += text.front();
    }
    text.remove_prefix(length);
  }
  if (text.empty())
    return std::nullopt;
  text.remove_prefix(1);
  if (!text.empty() && !is_space(text.front()))
    return std::nullopt;
  return text;
}

} // namespace

void parser::add(std::string_view bytes) {
  if (kept_.empty()) {
    text_ = bytes;
    return;
  }
  const auto* before = kept_.data();
  kept_ += bytes;
  // NOLINTNEXTLINE(clang-analyzer-cplusplus.InnerPointer): only the old address counts; nothing is read there
  move_words(before, kept_.data());
  text_ = kept_;
}

std::optional<words> parser::next(bool is_known) {
  if (!error_.empty())
    return std::nullopt;
  if (missing_ == 0 && !begin_command(is_known))
    return std::nullopt;
  if (missing_ > 0 && !read_words(is_known))
    return std::nullopt;
  return words_;
}

void parser::put_back() { at_ = searched_ = begin_; }

/// Reads either a multibulk header or a complete inline command.
bool parser::begin_command(bool is_known) {
  words_.clear();
  command_bytes_ = 0;
  while (words_.empty() && missing_ == 0) {
    begin_ = at_;
    if (at_ == text_.size())
      return false;
    if (!(text_[at_] == '*' ? read_head(is_known) : read_inline()))
      return false;
  }
  return true;
}

/// Reads the argument count, such as `*3`. Empty commands are skipped.
bool parser::read_head(bool is_known) {
  const auto head = read_line('\r', "too big mbulk count string");
  if (!head)
    return false;
  const auto count = kv::parse_integer(head->text.substr(1));
  if (!count || *count > static_cast<std::int64_t>(most_words))
    return fail("invalid multibulk length");
  if (!is_known && *count > static_cast<std::int64_t>(most_words_of_a_stranger))
    return fail("unauthenticated multibulk length");
  at_ = head->next;
  missing_ = static_cast<std::size_t>(std::max<std::int64_t>(*count, 0));
  return true;
}

bool parser::read_words(bool is_known) {
  while (missing_ > 0) {
    if (!word_bytes_) {
      const auto head = read_line('\r', "too big bulk count string");
      if (!head)
        return false;
      if (head->text.empty() || head->text.front() != '$')
        return fail(std::string("expected '$', got '") + text_[at_] + "'");
      const auto length = kv::parse_integer(head->text.substr(1));
      if (!length || *length < 0 || *length > static_cast<std::int64_t>(most_command_bytes - command_bytes_))
        return fail("invalid bulk length");
      if (!is_known && *length > static_cast<std::int64_t>(most_word_bytes_of_a_stranger))
        return fail("unauthenticated bulk length");
      at_ = head->next;
      word_bytes_ = static_cast<std::size_t>(*length);
    }
    constexpr std::size_t line_end = 2; // CRLF, which Redis does not verify either
    if (text_.size() - at_ < *word_bytes_ + line_end)
      return false;
    words_.push_back(text_.substr(at_, *word_bytes_));
    at_ += *word_bytes_ + line_end;
    command_bytes_ += *word_bytes_;
    word_bytes_.reset();
    --missing_;
  }
  return true;
}

bool parser::read_inline() {
  const auto found = read_line('\n', "too big inline request");
  if (!found)
    return false;
  at_ = found->next;
  return split(found->text) || fail("unbalanced quotes in request");
}

/// Splits an inline command such as `SET "my key" 'it\'s'` (sdssplitargs in Redis).
bool parser::split(std::string_view text) {
  unquoted_.clear();
  unquoted_.reserve(text.size()); // `args_` points into it, so it must not reallocate
  while (true) {
    while (!text.empty() && is_space(text.front()))
      text.remove_prefix(1);
    if (text.empty())
      return true;
    const auto begin = unquoted_.size();
    while (!text.empty() && !is_space(text.front())) {
      if (text.front() == '"' || text.front() == '\'') {
        const auto rest = unquote(text, unquoted_);
        if (!rest)
          return false;
        text = *rest;
        break;
      }
      unquoted_ += text.front();
      text.remove_prefix(1);
    }
    words_.push_back(std::string_view(unquoted_).substr(begin));
  }
}

/// Returns the line at the current position without its terminator; nullopt if it is incomplete.
/// @param end  '\n', or '\r' for CRLF
std::optional<parser::line> parser::read_line(char end, const char* too_long) {
  const auto from = std::max(searched_, at_);
  const auto* found = static_cast<const char*>(std::memchr(text_.data() + from, end, text_.size() - from));
  if (found == nullptr) {
    searched_ = text_.size();
    if (text_.size() - at_ > most_line_bytes)
      fail(too_long);
    return std::nullopt;
  }
  const auto length = static_cast<std::size_t>(found - text_.data()) - at_;
  const auto next = at_ + length + (end == '\r' ? 2 : 1);
  if (next > text_.size())
    return std::nullopt;
  return line{text_.substr(at_, length), next};
}

bool parser::fail(std::string text) {
  error_ = std::move(text);
  return false;
}

void parser::keep_rest() {
  keep_from(start());
  if (missing_ > 0)
    return;
  if (kept_.empty() && kept_.capacity() > spare_buffer_bytes)
    std::string().swap(kept_);
  if (words_.capacity() * sizeof(std::string_view) > spare_buffer_bytes)
    std::vector<std::string_view>().swap(words_);
  if (unquoted_.capacity() > spare_buffer_bytes)
    std::string().swap(unquoted_);
  if (kept_.empty())
    text_ = kept_;
}

void parser::keep_from(std::size_t from) {
  if (text_.data() != kept_.data()) {
    kept_.assign(text_.substr(from));
    move_words(text_.data() + from, kept_.data());
  } else if (from == kept_.size()) {
    kept_.clear();
  } else if (from > kept_.size() / 2) { // compacting after every command would be quadratic
    kept_.erase(0, from);
    move_words(kept_.data() + from, kept_.data());
  } else {
    return;
  }
  begin_ -= std::min(from, begin_);
  at_ -= from;
  searched_ -= std::min(from, searched_);
  text_ = kept_;
}

void parser::move_words(const char* from, const char* to) {
  if (from == to || missing_ == 0)
    return;
  for (auto& word : words_)
    word = {to + (word.data() - from), word.size()};
}

} // namespace troupe::redis
