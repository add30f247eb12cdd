#include "server/resp/wire/parser.hpp"

#include "server/resp/limits.hpp"
#include "server/store/text/numbers.hpp"

#include <algorithm>
#include <cstring>
#include <utility>

namespace troupe::resp {

namespace {

constexpr std::string_view long_command_error = "ERR The command is too long: the limit is 16 MB. Split it "
                                                "into several commands; APPEND can build a longer string.";
constexpr std::string_view wide_command_error =
    "ERR The command has too many arguments: the limit is 1048576. Split it into several commands.";

bool is_space(char c) { return c == ' ' || (c >= '\t' && c <= '\r') || c == '\0'; }

int hex_digit(char c) {
  if (c >= '0' && c <= '9')
    return c - '0';
  const auto lower = static_cast<char>(c | 0x20);
  return lower >= 'a' && lower <= 'f' ? lower - 'a' + 10 : -1;
}

/// The character that an escape such as `\n` stands for.
char unescape(char c) {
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
      out += unescape(text[1]);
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

void parser::feed(std::string_view bytes) {
  if (buffer_.empty()) {
    input_ = bytes;
    return;
  }
  if (buffer_.size() + bytes.size() > buffer_.capacity())
    grow_buffer(buffer_.size() + bytes.size());
  buffer_ += bytes;
  input_ = buffer_;
}

/// Doubles the buffer, but not far beyond the end of a long argument. A header alone allocates nothing.
void parser::grow_buffer(std::size_t min_bytes) {
  const auto argument_end = offset_ + bulk_length_.value_or(0) + retained_buffer_bytes;
  std::string larger; // `reserve` would double the capacity of the old one in any case
  larger.reserve(std::clamp(argument_end, min_bytes + min_bytes / 4, 2 * min_bytes));
  larger += buffer_;
  buffer_.swap(larger);
}

std::optional<arg_span> parser::next(bool is_authenticated) {
  while (error_.empty()) {
    if (missing_args_ == 0 && !begin_command(is_authenticated))
      break;
    if (missing_args_ > 0 && !read_args(is_authenticated))
      break;
    if (mode_ == mode::collecting)
      return args_;
    if (std::exchange(mode_, mode::collecting) == mode::discarding)
      return args_ = {unquoted_};
    put_back();
  }
  return std::nullopt;
}

void parser::put_back() { offset_ = searched_ = begin_; }

/// Keeps only the name of the current command, if that has arrived.
void parser::begin_discarding(std::string_view refusal) {
  constexpr std::size_t max_kept_bytes = 32;
  auto text = missing_args_ < arg_count_ ? input_.substr(begin_) : std::string_view();
  for (int headers = 0; headers < 2 && !text.empty(); ++headers) // the count, and the name's length
    text.remove_prefix(text.find('\r') + 2);
  std::string(text.substr(0, std::min(text.find('\r'), max_kept_bytes))).swap(unquoted_);
  mode_ = mode::discarding;
  refusal_ = refusal;
}

void parser::discard_command(std::string_view refusal) {
  begin_discarding(refusal);
  skip_bulk_bytes();
  buffer_remaining();
}

void parser::skip_bulk_bytes() {
  if (!bulk_length_)
    return;
  const auto skipped = std::min(*bulk_length_, input_.size() - offset_);
  offset_ += skipped;
  command_bytes_ += skipped;
  *bulk_length_ -= skipped;
}

/// Reads either a multibulk header or a complete inline command.
bool parser::begin_command(bool is_authenticated) {
  args_.clear();
  command_bytes_ = 0;
  while (args_.empty() && missing_args_ == 0) {
    begin_ = offset_;
    if (offset_ == input_.size())
      return false;
    if (!(input_[offset_] == '*' ? read_multibulk_header(is_authenticated) : read_inline()))
      return false;
  }
  return true;
}

/// Reads the argument count, such as `*3`. Empty commands are skipped.
bool parser::read_multibulk_header(bool is_authenticated) {
  const auto header = read_line('\r', "too big mbulk count string");
  if (!header)
    return false;
  const auto count = store::parse_integer(header->text.substr(1));
  if (!count || *count > static_cast<std::int64_t>(max_protocol_args))
    return fail("invalid multibulk length", count.has_value());
  if (!is_authenticated && *count > static_cast<std::int64_t>(max_unauthenticated_args))
    return fail("unauthenticated multibulk length", true);
  offset_ = header->next;
  missing_args_ = arg_count_ = static_cast<std::size_t>(std::max<std::int64_t>(*count, 0));
  return true;
}

/// Reads the length of an argument, such as `$3`. A command that is too large only for Troupe is skipped,
/// because after a closed connection many libraries would repeat the commands before it.
inline bool parser::read_bulk_header(bool is_authenticated) {
  const auto header = read_line('\r', "too big bulk count string");
  if (!header)
    return false;
  if (header->text.empty() || header->text.front() != '$')
    return fail(std::string("expected '$', got '") + input_[offset_] + "'");
  const auto length = store::parse_integer(header->text.substr(1));
  if (!length || *length < 0 || std::cmp_greater(*length, max_bulk_bytes_))
    return fail("invalid bulk length", length.value_or(0) > 0);
  if (!is_authenticated && std::cmp_greater(*length, max_unauthenticated_arg_bytes))
    return fail("unauthenticated bulk length", true);
  offset_ = header->next;
  bulk_length_ = static_cast<std::size_t>(*length);
  const bool is_long = command_bytes_ + *bulk_length_ > max_command_bytes;
  if ((is_long || (arg_count_ > max_args && missing_args_ < arg_count_)) && mode_ != mode::discarding)
    begin_discarding(is_long ? long_command_error : wide_command_error);
  return true;
}

bool parser::read_args(bool is_authenticated) {
  while (missing_args_ > 0) {
    if (!bulk_length_ && !read_bulk_header(is_authenticated))
      return false;
    if (mode_ == mode::discarding)
      skip_bulk_bytes();
    constexpr std::size_t line_end = 2; // CRLF, which Redis does not verify either
    if (input_.size() - offset_ < *bulk_length_ + line_end)
      return false;
    if (mode_ == mode::collecting)
      args_.push_back(input_.substr(offset_, *bulk_length_));
    offset_ += *bulk_length_ + line_end;
    command_bytes_ += *bulk_length_;
    bulk_length_.reset();
    --missing_args_;
  }
  return true;
}

bool parser::read_inline() {
  const auto found = read_line('\n', "too big inline request");
  if (!found)
    return false;
  offset_ = found->next;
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
    args_.push_back(std::string_view(unquoted_).substr(begin));
  }
}

/// Returns the line at the current position without its terminator; nullopt if it is incomplete.
/// @param terminator  '\n', or '\r' for CRLF
std::optional<parser::line> parser::read_line(char terminator, const char* too_long_error) {
  const auto from = std::max(searched_, offset_);
  const auto* found =
      static_cast<const char*>(std::memchr(input_.data() + from, terminator, input_.size() - from));
  if (found == nullptr) {
    searched_ = input_.size();
    if (input_.size() - offset_ > max_line_bytes)
      fail(too_long_error, true);
    return std::nullopt;
  }
  const auto length = static_cast<std::size_t>(found - input_.data()) - offset_;
  const auto next = offset_ + length + (terminator == '\r' ? 2 : 1);
  if (next > input_.size())
    return std::nullopt;
  return line{input_.substr(offset_, length), next};
}

bool parser::fail(std::string text, bool is_over_limit) {
  is_over_limit_ = is_over_limit;
  error_ = std::move(text);
  return false;
}

void parser::buffer_remaining() {
  buffer_from(start());
  if (missing_args_ > 0 && mode_ == mode::collecting)
    mode_ = mode::scanning;
  if (buffer_.capacity() > retained_buffer_bytes && buffer_.size() < buffer_.capacity() / 4)
    buffer_.shrink_to_fit();
  if (args_.capacity() * sizeof(std::string_view) > retained_buffer_bytes)
    std::vector<std::string_view>().swap(args_);
  if (unquoted_.capacity() > retained_buffer_bytes)
    std::string().swap(unquoted_);
  input_ = buffer_;
}

void parser::buffer_from(std::size_t from) {
  if (input_.data() != buffer_.data()) {
    buffer_.assign(input_.substr(from));
  } else if (from == buffer_.size()) {
    buffer_.clear();
  } else if (from > buffer_.size() / 2) { // compacting after every command would be quadratic
    buffer_.erase(0, from);
  } else {
    return;
  }
  begin_ -= std::min(from, begin_);
  offset_ -= from;
  searched_ -= std::min(from, searched_);
}

} // namespace troupe::resp
