#include "server/net/reply_parser.hpp"

#include <fmt/format.h>

#include <charconv>
#include <cstdint>
#include <utility>

namespace troupe::net {

namespace {

constexpr std::string_view crlf = "\r\n";

void expect_valid(bool is_valid) {
  if (!is_valid)
    throw malformed_reply("the reply is not valid RESP");
}

std::string_view take(std::string_view& input, std::size_t max_bytes) {
  const auto taken = input.substr(0, max_bytes);
  input.remove_prefix(taken.size());
  return taken;
}

} // namespace

std::optional<resp_reply> reply_parser::parse(std::string_view& input, std::size_t max_bytes) {
  max_bytes_ = max_bytes;
  while (!input.empty()) {
    const bool is_in_string = !unfinished_.empty() && unfinished_.back().value.kind == '$';
    for (auto value = is_in_string ? continue_string(input) : continue_line(input); value;
         value = add_to_innermost(1)) {
      if (unfinished_.empty()) {
        charged_bytes_ = 0;
        return value;
      }
      unfinished_.back().value.elements.push_back(std::move(*value));
    }
  }
  return std::nullopt;
}

std::optional<resp_reply> reply_parser::continue_line(std::string_view& input) {
  const auto newline = input.find('\n');
  line_ += take(input, newline == input.npos ? newline : newline + 1);
  expect_valid(std::string_view("+-:$*").find(line_.front()) != std::string_view::npos);
  if (line_.size() > max_line_bytes)
    throw malformed_reply(fmt::format("a line of the reply exceeds {} MiB", max_line_bytes >> 20U));
  if (!line_.ends_with(crlf))
    return std::nullopt;
  const auto line = std::exchange(line_, {});
  return begin_value(line.front(), std::string_view(line).substr(1, line.size() - 1 - crlf.size()));
}

std::optional<resp_reply> reply_parser::continue_string(std::string_view& input) {
  const auto bytes = take(input, unfinished_.back().missing);
  unfinished_.back().value.text += bytes;
  auto value = add_to_innermost(bytes.size());
  if (value) {
    expect_valid(value->text.ends_with(crlf));
    value->text.resize(value->text.size() - crlf.size());
  }
  return value;
}

std::optional<resp_reply> reply_parser::begin_value(char kind, std::string_view text) {
  charge(text.size(), 1);
  if (kind == '+' || kind == '-')
    return resp_reply{kind, std::string(text), {}};
  std::int64_t number = 0;
  const auto* const end = text.data() + text.size();
  const auto [stop, error] = std::from_chars(text.data(), end, number);
  expect_valid(error == std::errc() && stop == end);
  if (kind == ':')
    return resp_reply{kind, std::string(text), {}};
  if (number < 0)
    return resp_reply{};
  if (kind == '*' && unfinished_.size() == max_depth)
    throw malformed_reply(fmt::format("the reply is nested too deeply: the limit is {} levels", max_depth));
  charge(static_cast<std::size_t>(number), kind == '*' ? sizeof(resp_reply) : 1);
  unfinished_.push_back({{kind, {}, {}}, static_cast<std::size_t>(number) + (kind == '$' ? crlf.size() : 0)});
  return add_to_innermost(0); // an array may be empty
}

std::optional<resp_reply> reply_parser::add_to_innermost(std::size_t count) {
  unfinished_.back().missing -= count;
  if (unfinished_.back().missing > 0)
    return std::nullopt;
  auto value = std::move(unfinished_.back().value);
  unfinished_.pop_back();
  return value;
}

void reply_parser::charge(std::size_t count, std::size_t bytes_each) {
  if (count > (max_bytes_ - charged_bytes_) / bytes_each)
    throw malformed_reply(fmt::format("the reply exceeds {} MiB", max_bytes_ >> 20U));
  charged_bytes_ += count * bytes_each;
}

} // namespace troupe::net
