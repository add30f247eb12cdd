#include "protocol/quote.hpp"
#include "testkit/check/history/readers.hpp"

#include <algorithm>
#include <array>
#include <fmt/format.h>

namespace troupe::history {

namespace {

/// In old releases of Jepsen, every line with this prefix is an operation.
constexpr std::string_view old_logger = "jepsen.util - ";
constexpr std::string_view spaces = " \t";
constexpr std::string_view timed_out = ":timed-out";

std::string_view take_token(std::string_view& rest) {
  rest.remove_prefix(std::min(rest.find_first_not_of(spaces), rest.size()));
  const auto token = rest.substr(0, rest.find_first_of(spaces));
  rest.remove_prefix(token.size());
  return token;
}

std::string_view trimmed(std::string_view text) {
  text.remove_prefix(std::min(text.find_first_not_of(spaces), text.size()));
  return text.substr(0, text.find_last_not_of(spaces) + 1);
}

/// Rejects leading zeros, because values are compared as strings.
bool is_number(std::string_view text) {
  if (text.starts_with('-'))
    text.remove_prefix(1);
  const bool digits =
      !text.empty() && std::all_of(text.begin(), text.end(), [](char c) { return c >= '0' && c <= '9'; });
  return digits && (text.size() == 1 || text[0] != '0');
}

/// The part of a line from the process on, after whatever the logger has put before it: a number or
/// `:nemesis`, and two keywords. Empty if the line has no operation.
std::string_view operation_in(std::string_view line) {
  if (const auto start = line.find(old_logger); start != line.npos)
    return line.substr(start + old_logger.size() - 1);
  for (auto rest = line; !rest.empty(); line = rest) {
    const auto process = take_token(rest);
    auto following = rest;
    const auto type = take_token(following);
    if (type.starts_with(':') && take_token(following).starts_with(':') &&
        (is_number(process) || process == ":nemesis"))
      return line;
    if (process.starts_with(':') || process.find("{:") != process.npos ||
        process.find('"') != process.npos) // data, such as the analysis at the end of a log
      break;
  }
  return {};
}

/// Whether a line without an operation is another message of a log, and not a damaged operation.
bool is_other_message(std::string_view line) {
  return std::ranges::none_of(std::array{"\t:invoke", "\t:ok", "\t:fail", "\t:info"},
                              [&](const auto* type) { return line.find(type) != line.npos; });
}

class jepsen_line {
 public:
  jepsen_line(std::string_view line, std::size_t line_number) : line_number_(line_number) {
    auto rest = operation_in(line);
    if (rest.empty())
      reject(fmt::format("has no process, type and function: {}", quote(line, 40)));
    process = take_token(rest);
    type = take_token(rest);
    function = take_token(rest);
    rest = trimmed(rest);
    if (process != ":nemesis" && (type == ":invoke" || type == ":ok") &&
        is_keyed({rest, line_number}, kind())) {
      read_key_and_value(rest);
      return;
    }
    value = trimmed(rest.substr(0, type == ":fail" ? rest.find_first_of(":\"") : rest.npos));
    if (const auto bracket = value.find(']'); type == ":fail" && bracket != value.npos)
      value = value.substr(0, bracket + 1);
    failure_reason = trimmed(rest.substr(value.size()));
  }

  [[noreturn]] void reject(const std::string& reason) const { throw read_error(line_number_, reason); }

  operation_kind kind() const {
    if (function == ":read")
      return operation_kind::get;
    if (function == ":write")
      return operation_kind::put;
    if (function == ":cas")
      return operation_kind::cas;
    reject(fmt::format("{} is neither :read nor :write nor :cas: {}", quote(function, 40),
                       function == ":txn" ? "transactions are read only from history.edn" : other_workloads));
  }

  std::string parse_value(std::string_view text) const {
    if (text == "nil")
      return "";
    if (!is_number(text))
      reject(fmt::format("{} is neither a number nor nil", quote(text, 40)));
    return std::string(text);
  }

  /// Parses the argument of a write, or the [from to] of a cas.
  void read_values(operation& op) const {
    if (op.kind == operation_kind::put)
      op.value = parse_value(value);
    if (op.kind != operation_kind::cas)
      return;
    if (!value.starts_with('[') || !value.ends_with(']'))
      reject(fmt::format("{} is not the [from to] of a cas", quote(value, 40)));
    auto inner = value.substr(1, value.size() - 2);
    op.expected = parse_value(take_token(inner));
    op.value = parse_value(take_token(inner));
    if (!trimmed(inner).empty())
      reject(fmt::format("{} is not the [from to] of a cas", quote(value, 40)));
  }

  std::string_view process;
  std::string_view type;
  std::string_view function;
  std::string_view key = register_name; ///< only of `:invoke` and `:ok`
  std::string_view value;
  std::string_view failure_reason; ///< what a `:fail` has besides its value

 private:
  void read_key_and_value(std::string_view text) {
    edn_reader pair(text, line_number_);
    pair.expect('[');
    key = pair.skip();
    value = pair.skip();
    pair.expect(']');
    if (!pair.at_end())
      reject(fmt::format("{} is not [key value]", quote(text, 40)));
  }

  std::size_t line_number_;
};

operation parse_invocation(const jepsen_line& line) {
  operation op;
  op.client = line.process;
  op.key = line.key;
  op.kind = line.kind();
  line.read_values(op);
  return op;
}

/// For a cas, `:fail` without a reason means that the comparison failed, which is an observation. A write
/// that timed out is indeterminate. Other failures had no effect.
completion failure_completion(const jepsen_line& line) {
  const auto kind = line.kind();
  if (kind == operation_kind::get)
    return completion::refused;
  if (line.failure_reason == timed_out)
    return completion::unknown;
  return kind == operation_kind::cas && line.failure_reason.empty() ? completion::ok : completion::refused;
}

void on_complete(const jepsen_line& line, std::size_t line_number, completion completion_type,
                 line_pairing& pairing) {
  const auto key = completion_type == completion::ok ? std::optional(line.key) : std::nullopt;
  auto& op = pairing.on_complete(line_number, std::string(line.process), line.kind(), key, completion_type);
  if (completion_type != completion::ok)
    return;
  if (op.kind == operation_kind::get) {
    op.result = line.parse_value(line.value);
    return;
  }
  op.applied = line.type == ":ok";
  auto completed = op;
  line.read_values(completed);
  if (completed != op)
    line.reject(fmt::format("{} does not match the invocation in line {}", quote(line.value, 40), op.line));
}

} // namespace

bool has_jepsen_operation(std::string_view text) {
  bool found = false;
  for_each_line(text,
                [&](std::string_view line, std::size_t) { found = found || !operation_in(line).empty(); });
  return found;
}

operations read_jepsen(std::string_view text) {
  line_pairing pairing;
  std::optional<bool> is_log; // or else history.txt, which has only operations
  bool has_keys = false;      // then a failure is no observation, as in EDN
  for_each_line(text, [&](std::string_view content, std::size_t line_number) {
    if (!is_log)
      is_log = operation_in(content) != content && has_jepsen_operation(text);
    if (*is_log && operation_in(content).empty() && is_other_message(content))
      return;
    const jepsen_line line(content, line_number);
    if (line.process == ":nemesis")
      return; // fault injection, not a client operation
    has_keys = has_keys || line.key != register_name;
    if (line.type == ":invoke")
      pairing.on_invoke(line_number, parse_invocation(line));
    else if (line.type == ":ok")
      on_complete(line, line_number, completion::ok, pairing);
    else if (line.type == ":fail")
      on_complete(line, line_number, has_keys ? completion::refused : failure_completion(line), pairing);
    else if (line.type == ":info")
      on_complete(line, line_number, completion::unknown, pairing);
    else
      line.reject(fmt::format("{} is none of :invoke, :ok, :fail and :info", quote(line.type, 40)));
  });
  return pairing.take();
}

} // namespace troupe::history
