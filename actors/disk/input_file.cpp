#include "actors/disk/input_file.hpp"

#include <fmt/format.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <istream>
#include <system_error>
#include <utility>

namespace troupe::disk {

namespace {

int close_unless_stdin(std::FILE* file) { return file == stdin ? 0 : std::fclose(file); }

ssize_t read_stream(void* stream, char* buffer, std::size_t size) {
  auto& in = *static_cast<std::istream*>(stream);
  return in.read(buffer, static_cast<std::streamsize>(size)).bad() ? -1 : in.gcount();
}

/// Without a byte order mark, every other byte of ASCII characters is null.
bool is_utf16(std::string_view text) {
  const auto is_null = [&](std::size_t at) { return at < text.size() && text[at] == '\0'; };
  return text.starts_with("\xFF\xFE") || text.starts_with("\xFE\xFF") ||
         (is_null(0) ? is_null(2) && !is_null(3) : is_null(1) && (text.size() == 3 || is_null(3)));
}

/// gzip, Zstandard, or ZIP, which office programs write too.
bool is_compressed(std::string_view text) {
  return text.starts_with("\x1F\x8B\x08") || text.starts_with("\x28\xB5\x2F\xFD") ||
         text.starts_with("PK\x03\x04");
}

} // namespace

input_file::input_file(const std::string& path, file_kind kind)
    : path_(path), kind_(kind),
      file_(path == "-" ? stdin : std::fopen(path.c_str(), "rbe"), close_unless_stdin) {
  check_for_error();
}

input_file::input_file(std::istream& opened, std::string path, file_kind kind)
    : path_(std::move(path)), kind_(kind),
      file_(::fopencookie(&opened, "r", {read_stream, nullptr, nullptr, nullptr}), close_unless_stdin) {
  check_for_error();
}

void input_file::check_for_error() const {
  if (!file_ || std::ferror(file_.get()) != 0)
    throw input_error(fmt::format("{}: {}", path_, std::generic_category().message(errno)));
}

void input_file::check_beginning(std::string_view text) const {
  if (is_utf16(text))
    throw input_error(fmt::format("{}: looks like UTF-16, but {} must be saved as UTF-8", path_, kind_.name));
  if (is_compressed(text))
    throw input_error(fmt::format("{}: is compressed, or an office document, but {} must be plain text",
                                  path_, kind_.name));
}

/// Lines are not numbered, because that would take another pass over a long trace.
void input_file::count(std::string_view bytes) {
  const auto newline = kind_.limits_each_line ? bytes.find('\n') : bytes.npos;
  if (offset_ + std::min(newline, bytes.size()) - line_offset_ > kind_.max_bytes())
    throw input_error(
        kind_.limits_each_line
            ? fmt::format("{}: the line at byte {} exceeds {} MiB, the limit for a line of {}", path_,
                          line_offset_ + 1, kind_.max_mebibytes, kind_.name)
            : fmt::format("{}: exceeds {} MiB, the limit for {}", path_, kind_.max_mebibytes, kind_.name));
  if (newline != bytes.npos)
    line_offset_ = offset_ + bytes.rfind('\n') + 1;
  offset_ += bytes.size();
}

std::string input_file::read_line() {
  auto* const file = file_.get();
  const bool is_first = offset_ == 0;
  const auto max_bytes = kind_.max_bytes();
  std::string line;
  std::clearerr(file);
  for (int byte = 0; byte != '\n' && line.size() <= max_bytes && (byte = getc_unlocked(file)) != EOF;) {
    if (byte == '\r' && is_first) {
      const int next = std::getc(file);
      has_cr_lines_ = next != '\n';
      if (next != EOF)
        std::ungetc(next, file);
    }
    if (byte == '\r' && has_cr_lines_)
      byte = '\n';
    line += static_cast<char>(byte);
  }
  check_for_error();
  if (is_first)
    check_beginning(line);
  count(line);
  if (is_first && line.starts_with(byte_order_mark))
    line.erase(0, byte_order_mark.size());
  return line;
}

std::size_t input_file::read(std::span<char> buffer) {
  const auto bytes = buffer.first(std::fread(buffer.data(), 1, buffer.size(), file_.get()));
  check_for_error();
  if (has_cr_lines_)
    std::ranges::replace(bytes, '\r', '\n');
  count({bytes.data(), bytes.size()});
  return bytes.size();
}

std::string input_file::read_rest() {
  auto text = read_line();
  for (std::string block(std::size_t{64} << 10U, '\0'); std::feof(file_.get()) == 0;)
    text.append(block, 0, read(block));
  return text;
}

std::uint64_t input_file::size() const {
  struct stat status {};
  const bool is_regular = ::fstat(::fileno(file_.get()), &status) == 0 && S_ISREG(status.st_mode);
  return is_regular ? static_cast<std::uint64_t>(status.st_size) : 0;
}

std::string read_file(const std::string& path, file_kind kind) { return input_file(path, kind).read_rest(); }

} // namespace troupe::disk
