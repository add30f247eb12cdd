#include "app/check/history_report.hpp"

#include "actors/json/writer.hpp"
#include "protocol/quote.hpp"
#include "protocol/quote_syntax.hpp"
#include "protocol/utf8.hpp"
#include "testkit/check/history/describe.hpp"
#include "testkit/check/history/write.hpp"

#include <fmt/format.h>

namespace troupe::check {

namespace {

using history::verdict;

constexpr auto nothing_to_check = ", so there is nothing to check";

std::string indented(std::string_view text) {
  std::string out;
  while (!text.empty()) {
    const auto end = text.find('\n') + 1;
    out += fmt::format("  {}", text.substr(0, end));
    text.remove_prefix(end);
  }
  return out;
}

/// The value always has quotes, which show where it ends. A long one is left for the user to fill in.
std::string initial_value_option(const std::string& value) {
  if (value.size() > max_shown_bytes)
    return "it as --initial-value";
  const auto word = shell_word(value);
  return word == value ? fmt::format("--initial-value '{}'", value) : "--initial-value " + word;
}

std::string printable_path(const checked_file& file) { return printable(file.path, file.path.size()); }

std::string_view verdict_of(const transactions::check_result& result) {
  return result.is_strictly_serializable() ? "strictly serializable" : "not strictly serializable";
}

std::string format_txn_result(const checked_file& file) {
  auto text = fmt::format("{}: {}\n", printable_path(file), verdict_of(*file.txn_result));
  for (const auto& anomaly : file.txn_result->anomalies)
    text += indented(describe(anomaly));
  if (!file.txn_result->is_shortest)
    text += "  a shorter cycle may exist; try a higher --time-limit\n";
  return text;
}

using json::json_writer;

void put(json_writer& out, const transactions::check_result& result, std::size_t transactions) {
  out.member("format", list_append);
  out.member("verdict", verdict_of(result));
  out.member("transactions", transactions);
  out.member("anomalies", result.anomalies, [&](const transactions::anomaly& anomaly) {
    out.member("name", anomaly.name);
    out.member("count", anomaly.count);
    out.member("description", anomaly.description);
    out.member("transactions", anomaly.transactions, [&](const auto& txn) {
      out.member("process", txn.client);
      out.member("line", txn.invoked_at);
      if (txn.completed_at != transactions::never)
        out.member("end", txn.completed_at);
      out.member("ops", txn.ops);
    });
    out.member("edges", anomaly.edges);
  });
  out.member("limit_reached", !result.is_shortest);
}

void put(json_writer& out, const history::counterexample& example) {
  const auto put_operation = [&](const history::operation& op) {
    history::for_each_field(op, [&](std::string_view name, const auto& value) { out.member(name, value); });
    out.member("line", op.line);
  };
  out.member("key", example.key);
  out.member("message", example.message);
  out.member("conflict", example.conflict, put_operation);
  out.member("offending_index", example.offending_index);
  out.member("matching_writes", example.matching_writes, put_operation);
  out.member("legal_values", example.legal_values);
  out.member("limit_reached", example.limit_reached);
}

void put_verdict(json_writer& out, const checked_file& file) {
  out.member("format", to_string(file.format));
  out.member("verdict", to_string(file.result.verdict));
  out.member("operations", file.operations);
  out.member("keys", file.result.keys);
  out.member("configurations", file.result.configurations);
  if (!file.result.unknown_reason.empty())
    out.member("unknown_reason", file.result.unknown_reason);
  if (file.result.counterexample) {
    out.key("counterexample");
    out.object([&] { put(out, *file.result.counterexample); });
  }
}

void put(json_writer& out, const checked_file& file) {
  // Unlike question marks, escapes tell two such files apart.
  out.member("file", is_utf8(file.path) ? file.path : printable_path(file));
  if (!file.error.empty()) {
    out.member("error", file.error);
    if (file.error_line > 0)
      out.member("line", file.error_line);
  } else if (!file.missing_success.empty()) {
    out.member("format", file.txn_result ? list_append : to_string(file.format));
    out.member("verdict", to_string(verdict::unknown));
    out.member("unknown_reason", file.missing_success + nothing_to_check);
  } else if (file.txn_result) {
    put(out, *file.txn_result, file.operations);
  } else {
    put_verdict(out, file);
  }
}

} // namespace

std::string format_text(const checked_file& file) {
  if (!file.missing_success.empty())
    return fmt::format("{}: {}\n  {}\n", printable_path(file), to_string(verdict::unknown),
                       file.missing_success + nothing_to_check);
  if (file.txn_result)
    return format_txn_result(file);
  const auto& result = file.result;
  auto text = fmt::format("{}: {}\n", printable_path(file), to_string(result.verdict));
  if (result.counterexample) {
    const auto time_unit = file.format == history::format::troupe ? history::time_unit::counter
                                                                  : history::time_unit::line_numbers;
    text += indented(describe(*result.counterexample, time_unit));
    if (!file.possible_initial_value.empty())
      text += fmt::format("  no write had completed by then; if keys start with that value, pass {}\n",
                          initial_value_option(file.possible_initial_value));
  } else if (result.verdict == verdict::unknown) {
    text += fmt::format("  {}; try a higher {}\n", result.unknown_reason,
                        result.is_out_of_memory ? "--memory" : "--time-limit");
  }
  return text;
}

std::string format_error(const checked_file& file) {
  return file.error_line == 0 ? fmt::format("{}: {}", file.path, file.error)
                              : fmt::format("{}:{}: {}", file.path, file.error_line, file.error);
}

std::string format_json(const std::vector<checked_file>& files) {
  std::string text;
  json_writer out(text, json::layout::indented);
  out.object([&] { out.member("files", files, [&](const checked_file& file) { put(out, file); }); });
  return text;
}

} // namespace troupe::check
