#include "server/admin/import/command_stream.hpp"

#include "server/store/text/ascii.hpp"
#include "server/store/text/numbers.hpp"

#include <fmt/format.h>

#include <utility>

namespace troupe::admin {

void command_stream::feed(std::string_view bytes) {
  buffer_.erase(0, std::exchange(consumed_, 0));
  buffer_ += bytes;
}

std::optional<replicated_command> command_stream::next(std::uint64_t limit) {
  while (offset_ < limit && read_args()) {
    offset_ += std::exchange(command_bytes_, 0);
    arg_count_.reset();
    auto args = std::exchange(args_, {});
    if (args.empty())
      continue;
    std::ranges::transform(args[0], args[0].begin(), store::ascii_upper);
    if (args[0] != "SELECT" || args.size() != 2)
      return replicated_command{database_, std::move(args)};
    database_ = std::strtoull(args[1].c_str(), nullptr, 10);
  }
  return std::nullopt;
}

bool command_stream::read_args() {
  if (!arg_count_)
    arg_count_ = read_header('*');
  while (arg_count_ && args_.size() < *arg_count_) {
    if (!arg_length_)
      arg_length_ = read_header('$');
    if (!arg_length_ || buffer_.size() - consumed_ < *arg_length_ + 2)
      return false;
    args_.emplace_back(buffer_, consumed_, *arg_length_);
    consume(*arg_length_ + 2);
    arg_length_.reset();
  }
  return arg_count_.has_value();
}

std::optional<std::size_t> command_stream::read_header(char kind) {
  constexpr std::size_t max_header_bytes = 32;
  const auto text = std::string_view(buffer_).substr(consumed_, max_header_bytes);
  const auto end = text.find("\r\n");
  if (end == text.npos && text.size() < max_header_bytes)
    return std::nullopt;
  const auto number =
      end != text.npos && text.front() == kind ? store::parse_integer(text.substr(1, end - 1)) : std::nullopt;
  if (!number || *number < 0)
    throw std::runtime_error(
        fmt::format("the replication stream is malformed at offset {}", offset_ + command_bytes_));
  consume(end + 2);
  const auto declared = static_cast<std::size_t>(*number);
  constexpr auto max_bytes = net::max_data_reply_bytes;
  const auto used =
      std::min<std::size_t>(command_bytes_ + arg_count_.value_or(0) * sizeof(std::string), max_bytes);
  if (declared > (max_bytes - used) / (kind == '*' ? sizeof(std::string) : 1))
    throw std::runtime_error(fmt::format("the command at offset {} of the replication stream exceeds {} MiB",
                                         offset_, max_bytes >> 20U));
  return declared;
}

void command_stream::consume(std::size_t bytes) {
  consumed_ += bytes;
  command_bytes_ += bytes;
}

} // namespace troupe::admin
