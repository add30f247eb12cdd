#include "app/check/history_report.hpp"

#include "app/json_writer.hpp"
#include "protocol/utf8.hpp"
#include "testkit/check/history/describe.hpp"
#include "testkit/check/history/quoted.hpp"
#include "testkit/check/history/write.hpp"

#include <fmt/format.h>

namespace troupe::check {

namespace {

using history::verdict;

std::string indented(std::string_view text) {
  std::string out;
  while (!text.empty()) {
    const auto end = text.find('\n') + 1;
    out += fmt::format("  {}", text.substr(0, end));
    text.remove_prefix(end);
  }
  return out;
}

std::string_view verdict_of(const transactions::check_result& result) {
  return result.is_strictly_serializable() ? "strictly serializable" : "not strictly serializable";
}

std::string format_txn_result(const checked_file& file) {
  auto text = fmt::format("{}: {}\n", file.path, verdict_of(*file.txn_result));
  for (const auto& anomaly : file.txn_result->anomalies)
    text += indented(describe(anomaly));
  if (!file.txn_result->is_shortest)
    text += "  a shorter cycle may exist; try a higher --time-limit\n";
  return text;
}

using app::json_writer;

void put(json_writer& out, const transactions::check_result& result, std::size_t transactions) {
  out.put("format", list_append);
  out.put("verdict", verdict_of(result));
  out.put("transactions", transactions);
  out.put("anomalies", result.anomalies, [&](const transactions::anomaly& anomaly) {
    out.put("name", anomaly.name);
    out.put("count", anomaly.count);
    out.put("description", anomaly.description);
    out.put("transactions", anomaly.transactions, [&](const auto& txn) {
      out.put("process", txn.client);
      out.put("line", txn.invoked_at);
      if (txn.completed_at != transactions::never)
        out.put("end", txn.completed_at);
      out.put("ops", txn.ops);
    });
    out.put("edges", anomaly.edges);
  });
  out.put("limit_reached", !result.is_shortest);
}

void put(json_writer& out, const history::counterexample& example) {
  const auto put_operation = [&](const history::operation& op) {
    history::for_each_field(op, [&](std::string_view name, const auto& value) { out.put(name, value); });
    out.put("line", op.line);
  };
  out.put("key", example.key);
  out.put("message", example.message);
  out.put("conflict", example.conflict, put_operation);
  out.put("offending_index", example.offending_index);
  out.put("matching_writes", example.matching_writes, put_operation);
  out.put("legal_values", example.legal_values);
  out.put("limit_reached", example.limit_reached);
}

void put_verdict(json_writer& out, const checked_file& file) {
  out.put("format", to_string(file.format));
  out.put("verdict", to_string(file.result.verdict));
  out.put("operations", file.operations);
  out.put("keys", file.result.keys);
  out.put("configurations", file.result.configurations);
  if (!file.result.unknown_reason.empty())
    out.put("unknown_reason", file.result.unknown_reason);
  if (file.result.counterexample) {
    out.key("counterexample");
    out.object([&] { put(out, *file.result.counterexample); });
  }
}

void put(json_writer& out, const checked_file& file) {
  // A path can contain arbitrary bytes, but JSON must be UTF-8.
  out.put("file", is_utf8(file.path) ? file.path : history::printable(file.path, file.path.size()));
  if (!file.error.empty()) {
    out.put("error", file.error);
    if (file.error_line > 0)
      out.put("line", file.error_line);
  } else if (file.txn_result) {
    put(out, *file.txn_result, file.operations);
  } else {
    put_verdict(out, file);
  }
}

} // namespace

std::string format_text(const checked_file& file) {
  if (file.txn_result)
    return format_txn_result(file);
  const auto& result = file.result;
  auto text = fmt::format("{}: {}\n", file.path, to_string(result.verdict));
  if (result.counterexample) {
    const auto time_unit = file.format == history::format::troupe ? history::time_unit::counter
                                                                  : history::time_unit::line_numbers;
    text += indented(describe(*result.counterexample, time_unit));
  } else if (result.verdict == verdict::unknown) {
    text += indented(result.unknown_reason + "; try a higher --time-limit or --memory\n");
  }
  return text;
}

std::string format_error(const checked_file& file) {
  return file.error_line == 0 ? fmt::format("{}: {}", file.path, file.error)
                              : fmt::format("{}:{}: {}", file.path, file.error_line, file.error);
}

std::string format_json(const std::vector<checked_file>& files) {
  json_writer out;
  out.object([&] { out.put("files", files, [&](const checked_file& file) { put(out, file); }); });
  return out.text();
}

} // namespace troupe::check
