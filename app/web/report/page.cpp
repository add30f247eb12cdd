#include "app/web/report/page.hpp"

#include "app/web/report/tables.hpp"
#include "protocol/invariant.hpp"
#include "testkit/check/history/linearizable.hpp"
#include "testkit/check/history/witness.hpp"
#include "testkit/check/trace/client_history.hpp"
#include "testkit/check/trace/invariant_checker.hpp"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <fmt/format.h>
#include <fstream>
#include <rapidjson/stringbuffer.h>
#include <rapidjson/writer.h>

namespace troupe::web {

namespace {

/// Records per compressed chunk: large enough to compress well, small enough to inflate on a click.
constexpr std::size_t records_per_chunk = 2'000;

/// The check result for the whole run.
struct verdict {
  std::string state = "ok"; ///< ok, violation, unknown
  std::string summary;
  std::vector<std::int64_t> rows; ///< the evidence; the violation occurs at the last row
  operation_ids culprits;
  operation_ids counterexample;
};

void check_history(const trace::timeline& timeline, std::chrono::nanoseconds limit, verdict& outcome) {
  const auto observed = trace::history_of(timeline);
  const auto mark_incomplete = [&outcome] {
    if (outcome.state == "ok")
      outcome.summary += "; replies not checked: the trace is incomplete";
  };
  if (observed.is_truncated || trace::find_mid_run_start(timeline) ||
      !trace::missing_members(timeline.files()).empty())
    return mark_incomplete();
  const auto mismatches = observed.has_other_commands && !observed.has_log_gaps ? trace::replay_log(observed)
                                                                                : std::vector<std::string>();
  if (!mismatches.empty()) {
    outcome.state = "violation";
    outcome.summary = mismatches.front();
    return;
  }
  if (observed.has_other_commands && observed.has_log_gaps)
    return mark_incomplete();
  if (observed.has_other_commands ||
      !history::find_order_violation(observed.operations, observed.writes_in_log)) {
    if (outcome.state == "ok")
      outcome.summary += fmt::format(", {} operations linearizable", observed.observations.size());
    return;
  }
  history::check_limits limits;
  limits.time = limit;
  const auto result = history::check(observed.operations, limits);
  if (result.counterexample && observed.has_log_gaps)
    return mark_incomplete();
  if (result.counterexample) {
    const auto& explanation = *result.counterexample;
    for (const auto& op : explanation.conflict)
      outcome.counterexample.emplace(op.client, op.id);
    outcome.culprits.emplace(explanation.conflict[explanation.offending_index].client,
                             explanation.conflict[explanation.offending_index].id);
    if (outcome.state != "violation")
      outcome.summary = fmt::format("not linearizable: {}", explanation.message);
    outcome.state = "violation";
  } else if (outcome.state == "ok" && result.verdict == history::verdict::unknown) {
    outcome.state = "unknown";
    outcome.summary += fmt::format("; linearizability unknown: {}", result.unknown_reason);
  }
}

verdict check_run(const trace::timeline& timeline, std::chrono::nanoseconds limit) {
  verdict outcome;
  outcome.summary = "no Raft invariant violated";
  const auto violation = trace::find_violation(timeline);
  const bool any_message =
      std::any_of(timeline.records().begin(), timeline.records().end(),
                  [](const auto& record) { return record.kind == trace::event_kind::message; });
  if (!violation && !any_message) {
    outcome.state = "unknown";
    outcome.summary = "Raft invariants not checked: the replicas recorded nothing";
    return outcome;
  }
  if (violation) {
    outcome.state = "violation";
    outcome.summary = violation->description;
    for (const auto* record : violation->events)
      if (record)
        outcome.rows.push_back(row_of(timeline, *record));
  }
  check_history(timeline, limit, outcome);
  // A linearizability violation is recorded at the end of the run. Highlight the offending reply instead.
  if (!outcome.culprits.empty() && !outcome.rows.empty() && violation->events.back()->event == "violation")
    outcome.rows.clear();
  return outcome;
}

using header_writer = rapidjson::Writer<rapidjson::StringBuffer>;

void put(header_writer& writer, const char* name, const std::string& text) {
  writer.Key(name);
  writer.String(text);
}

void put(header_writer& writer, const char* name, const trace::recording& file) {
  writer.StartObject();
  put(writer, name, file.path);
  put(writer, "mode", file.mode);
  put(writer, "program", file.program);
  put(writer, "scenario", file.scenario);
  put(writer, "replica", file.replica);
  put(writer, "command", file.command);
  // JavaScript numbers cannot represent all 64-bit seeds.
  put(writer, "seed", fmt::format("{}", file.seed));
  put(writer, "parse_error", file.parse_error);
  writer.Key("complete");
  writer.Bool(file.complete);
  writer.EndObject();
}

std::string format_header(const tables& data, const trace::timeline& timeline, const verdict& outcome,
                          std::size_t chunks) {
  rapidjson::StringBuffer buffer;
  header_writer writer(buffer);
  writer.StartObject();
  writer.Key("format");
  writer.Int(1);
  writer.Key("files");
  writer.StartArray();
  for (const auto& file : timeline.files())
    put(writer, "path", file);
  writer.EndArray();
  for (const auto& [name, list] :
       {std::pair("replicas", &data.replicas), std::pair("strings", &data.strings.all())}) {
    writer.Key(name);
    writer.StartArray();
    for (const auto& text : *list)
      writer.String(text);
    writer.EndArray();
  }
  writer.Key("zero_ns");
  writer.Int64(data.zero_ns);
  writer.Key("columns");
  writer.StartArray();
  for (const auto& col : data.columns) {
    writer.StartObject();
    put(writer, "name", col.name());
    writer.Key("count");
    writer.Uint64(col.count());
    writer.Key("wide");
    writer.Bool(col.wide());
    writer.EndObject();
  }
  writer.EndArray();
  writer.Key("records_per_chunk");
  writer.Uint64(records_per_chunk);
  writer.Key("chunks");
  writer.Uint64(chunks);
  writer.Key("verdict");
  writer.StartObject();
  put(writer, "state", outcome.state);
  put(writer, "summary", outcome.summary);
  writer.Key("rows");
  writer.StartArray();
  for (const auto row : outcome.rows)
    writer.Int64(row);
  writer.EndArray();
  writer.EndObject();
  writer.EndObject();
  return {buffer.GetString(), buffer.GetSize()};
}

/// Embeds data in a script element that browsers do not execute.
void write_script(std::ostream& out, std::string_view name, std::string_view bytes) {
  out << "<script type=\"text/plain\" id=\"" << name << "\">" << base64(zlib_compress(bytes))
      << "</script>\n";
}

void write_tables(std::ostream& out, const std::string& header, const tables& data) {
  std::string bytes;
  constexpr unsigned byte_bits = 8;
  for (unsigned i = 0; i < sizeof(std::uint32_t); ++i)
    bytes.push_back(static_cast<char>(static_cast<std::uint32_t>(header.size()) >> (byte_bits * i)));
  bytes += header;
  for (const auto& col : data.columns)
    bytes += col.bytes();
  write_script(out, "trace", bytes);
}

/// Writes one line per record: the content, a tab, and the Raft state changes. Compact JSON contains no tabs
/// or newlines.
void write_contents(std::ostream& out, const trace::timeline& timeline) {
  std::string chunk;
  const auto& records = timeline.records();
  for (std::size_t i = 0; i < records.size(); ++i) {
    chunk += records[i].content;
    chunk += '\t';
    chunk += records[i].raft;
    chunk += '\n';
    if ((i + 1) % records_per_chunk != 0 && i + 1 != records.size())
      continue;
    write_script(out, fmt::format("contents-{}", i / records_per_chunk), chunk);
    chunk.clear();
  }
}

} // namespace

void write(const trace::timeline& timeline, std::ostream& out, std::chrono::nanoseconds limit) {
  const auto page = viewer();
  const auto placeholder = page.find(trace_placeholder);
  require(placeholder != page.npos, "the HTML template has no trace placeholder");
  const auto outcome = check_run(timeline, limit);
  auto data = make_tables(timeline);
  add_rows(data, timeline);
  add_states(data, timeline);
  add_operations(data, timeline, outcome.culprits, outcome.counterexample);
  out << page.substr(0, placeholder);
  const auto chunks = (timeline.records().size() + records_per_chunk - 1) / records_per_chunk;
  write_tables(out, format_header(data, timeline, outcome, chunks), data);
  write_contents(out, timeline);
  out << page.substr(placeholder + trace_placeholder.size());
}

void write(const trace::timeline& timeline, const std::string& path) {
  std::ofstream file(path, std::ios::binary);
  if (file)
    write(timeline, file);
  if (!file || !file.flush())
    throw std::runtime_error(fmt::format("{}: {}", path, std::strerror(errno)));
}

} // namespace troupe::web
