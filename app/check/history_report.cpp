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

std::string format_lists(const judged_file& file) {
  auto text = fmt::format("{}: {}\n", file.path, verdict_of(*file.lists));
  for (const auto& f : file.lists->findings)
    text += indented(describe(f));
  if (!file.lists->is_smallest)
    text += "  a shorter cycle may exist; try a higher --time-limit\n";
  return text;
}

using app::json_writer;

void put(json_writer& out, const transactions::check_result& result, std::size_t transactions) {
  out.put("format", list_append);
  out.put("verdict", verdict_of(result));
  out.put("transactions", transactions);
  out.put("anomalies", result.findings, [&](const transactions::finding& f) {
    out.put("name", f.name);
    out.put("count", f.count);
    out.put("description", f.what);
    out.put("transactions", f.transactions, [&](const auto& t) {
      out.put("process", t.client);
      out.put("line", t.begun);
      if (t.ended != transactions::never)
        out.put("end", t.ended);
      out.put("steps", t.steps);
    });
    out.put("edges", f.why);
  });
  out.put("limit_reached", !result.is_smallest);
}

void put(json_writer& out, const history::explanation& e) {
  const auto put_operation = [&](const history::operation& o) {
    history::for_each_field(o, [&](std::string_view name, const auto& value) { out.put(name, value); });
    out.put("line", o.line);
  };
  out.put("key", e.key);
  out.put("message", e.why);
  out.put("conflict", e.stretch, put_operation);
  out.put("offending_index", e.culprit);
  out.put("matching_writes", e.sources, put_operation);
  out.put("legal_values", e.would_fit);
  out.put("limit_reached", e.cut_short);
}

void put_verdict(json_writer& out, const judged_file& file) {
  out.put("format", to_string(file.format));
  out.put("verdict", to_string(file.result.verdict));
  out.put("operations", file.operations);
  out.put("keys", file.result.keys);
  out.put("configurations", file.result.configurations);
  if (!file.result.undecided.empty())
    out.put("unknown_reason", file.result.undecided);
  if (file.result.explanation) {
    out.key("counterexample");
    out.object([&] { put(out, *file.result.explanation); });
  }
}

void put(json_writer& out, const judged_file& file) {
  // A path can contain arbitrary bytes, but JSON must be UTF-8.
  out.put("file", is_utf8(file.path) ? file.path : history::printable(file.path, file.path.size()));
  if (!file.error.empty()) {
    out.put("error", file.error);
    if (file.error_line > 0)
      out.put("line", file.error_line);
  } else if (file.lists) {
    put(out, *file.lists, file.operations);
  } else {
    put_verdict(out, file);
  }
}

} // namespace

std::string format_text(const judged_file& file) {
  if (file.lists)
    return format_lists(file);
  const auto& result = file.result;
  auto text = fmt::format("{}: {}\n", file.path, to_string(result.verdict));
  if (result.explanation) {
    const auto times =
        file.format == history::format::troupe ? history::clock::counter : history::clock::line_numbers;
    text += indented(describe(*result.explanation, times));
  } else if (result.verdict == verdict::unknown) {
    text += indented(result.undecided + "; try a higher --time-limit or --memory\n");
  }
  return text;
}

std::string format_error(const judged_file& file) {
  return file.error_line == 0 ? fmt::format("{}: {}", file.path, file.error)
                              : fmt::format("{}:{}: {}", file.path, file.error_line, file.error);
}

std::string format_json(const std::vector<judged_file>& files) {
  json_writer out;
  out.object([&] { out.put("files", files, [&](const judged_file& file) { put(out, file); }); });
  return out.text();
}

} // namespace troupe::check
