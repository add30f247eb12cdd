#include "testkit/trace/reader.hpp"

#include "actors/json/rapidjson.hpp"
#include "actors/trace/recorder.hpp"

#include <algorithm>
#include <charconv>
#include <fmt/format.h>
#include <rapidjson/error/en.h>

namespace troupe::trace {

namespace {

using json::json_value;

std::string print_json(const json_value& node) {
  json::string_buffer buffer;
  json::sax_writer<json::string_buffer> writer(buffer);
  node.Accept(writer);
  return {buffer.GetString(), buffer.GetSize()};
}

value convert(const json_value& node) {
  value result;
  if (node.IsObject()) {
    for (const auto& item : node.GetObject())
      result.members.push_back(
          {std::string(item.name.GetString(), item.name.GetStringLength()), convert(item.value)});
  } else if (node.IsArray()) {
    for (const auto& item : node.GetArray())
      result.items.push_back(convert(item));
  } else if (node.IsString()) {
    result.text.assign(node.GetString(), node.GetStringLength());
    result.is_string = true;
  } else {
    result.text = print_json(node);
  }
  return result;
}

constexpr unsigned parse_flags = rapidjson::kParseIterativeFlag | rapidjson::kParseValidateEncodingFlag;
constexpr std::size_t max_line_bytes = std::size_t{64} << 20U;
constexpr std::size_t max_nesting_depth = 100; // real records stay below ten

/// Values are traversed recursively, so unbounded nesting would overflow the stack.
bool nests_too_deep(std::string_view line) {
  std::size_t depth = 0;
  bool in_string = false;
  for (std::size_t i = 0; i < line.size(); ++i) {
    const char ch = line[i];
    if (in_string && ch == '\\')
      ++i; // skip the escaped character
    else if (in_string)
      in_string = ch != '"';
    else if (ch == '"')
      in_string = true;
    else if ((ch == '{' || ch == '[') && ++depth > max_nesting_depth)
      return true;
    else if ((ch == '}' || ch == ']') && depth > 0)
      --depth;
  }
  return false;
}

void parse_line(json::json_document& document, std::string_view line) {
  if (line.size() > max_line_bytes)
    throw read_error("is too long");
  if (nests_too_deep(line))
    throw read_error("is nested too deeply");
  document.Parse<parse_flags>(line.data(), line.size());
  if (document.HasParseError())
    throw read_error(fmt::format("is not JSON: {} (at byte {})",
                                 rapidjson::GetParseError_En(document.GetParseError()),
                                 document.GetErrorOffset()));
  if (!document.IsObject())
    throw read_error("is not an object");
}

std::string text_of(const json_value& object, const char* name) {
  const auto found = object.FindMember(name);
  if (found == object.MemberEnd())
    return {};
  if (!found->value.IsString())
    throw read_error(fmt::format("{} must be a string", name));
  return {found->value.GetString(), found->value.GetStringLength()};
}

std::uint64_t number_of(const json_value& object, const char* name) {
  const auto found = object.FindMember(name);
  if (found == object.MemberEnd())
    return 0;
  if (!found->value.IsUint64())
    throw read_error(fmt::format("{} must be a non-negative integer", name));
  return found->value.GetUint64();
}

/// Bounds timestamps so that their differences cannot overflow.
constexpr std::int64_t max_time_ns = 100LL * 366 * 86'400 * 1'000'000'000;
/// A later date counts as unknown, for the same reason.
constexpr std::uint64_t max_date_ms = 200ULL * 366 * 86'400 * 1'000;

std::int64_t time_of(const json_value& object, const char* name) {
  const auto found = object.FindMember(name);
  if (found == object.MemberEnd() || !found->value.IsInt64())
    throw read_error(fmt::format("{} must be an integer in nanoseconds", name));
  const auto time_ns = found->value.GetInt64();
  if (time_ns < -max_time_ns || time_ns > max_time_ns)
    throw read_error(fmt::format("{} is out of range", name));
  return time_ns;
}

replica_id replica_of(const json_value& object, const char* name) {
  return parse_replica_id(text_of(object, name)).value_or(no_replica);
}

/// Skips the decisions that only a later version knows.
std::vector<raft::decision> read_decisions(const json_value& list) {
  if (!list.IsArray() ||
      !std::all_of(list.Begin(), list.End(), [](const auto& item) { return item.IsObject(); }))
    throw read_error("decisions must be a list of objects");
  std::vector<raft::decision> decisions;
  for (const auto& item : list.GetArray()) {
    const auto what = parse_act(text_of(item, "act"));
    const auto kind = parse_reason(text_of(item, "because"));
    if (!what || !kind)
      continue;
    decisions.push_back({.what = *what,
                         .peer = replica_of(item, "peer"),
                         .why = {.kind = *kind,
                                 .other = replica_of(item, "other"),
                                 .count = static_cast<std::uint32_t>(number_of(item, "count")),
                                 .term = {number_of(item, "term")},
                                 .own_term = {number_of(item, "own_term")},
                                 .index = {number_of(item, "index")},
                                 .own_index = {number_of(item, "own_index")},
                                 .time = duration(item.HasMember("time") ? time_of(item, "time") : 0)}});
  }
  return decisions;
}

trace_record to_record(const json_value& document) {
  trace_record record;
  record.event = text_of(document, "event");
  if (record.event.empty())
    throw read_error("event is missing");
  record.id = number_of(document, "id");
  record.cause = number_of(document, "cause");
  record.lamport = number_of(document, "lamport");
  record.replica = text_of(document, "replica");
  record.from = text_of(document, "from");
  record.to = text_of(document, "to");
  record.type = text_of(document, "type");
  record.outcome = text_of(document, "outcome");
  record.mid = text_of(document, "MID");
  record.key = text_of(document, "key");
  record.text = text_of(document, "text");
  record.depth = number_of(document, "depth");
  if (const auto found = document.FindMember("content"); found != document.MemberEnd())
    record.content = print_json(found->value);
  if (record.event == "message") {
    record.kind = event_kind::message;
    record.sent = time_of(document, "sent");
    record.begin = time_of(document, "begin");
    record.end = time_of(document, "end");
    if (const auto found = document.FindMember("raft"); found != document.MemberEnd())
      record.raft = print_json(found->value);
    if (const auto found = document.FindMember("decisions"); found != document.MemberEnd())
      record.decisions = read_decisions(found->value);
  } else {
    record.kind = record.event == "network" ? event_kind::network : event_kind::note;
    record.sent = record.begin = record.end = time_of(document, "at");
    if (document.HasMember("arrival"))
      record.end = std::max(record.begin, time_of(document, "arrival"));
  }
  return record;
}

void read_header(recording& result, std::string_view line) {
  json::json_document document;
  try {
    parse_line(document, line);
    if (text_of(document, "event") != "header" || !document.HasMember("format"))
      throw read_error("no header");
  } catch (const read_error&) {
    throw read_error("not a trace file: missing header");
  }
  const auto version = number_of(document, "format");
  if (version != format_version)
    throw read_error(fmt::format("unsupported trace format {} (expected {})", version, format_version));
  result.mode = text_of(document, "mode");
  result.program = text_of(document, "program");
  result.scenario = text_of(document, "scenario");
  result.replica = text_of(document, "replica");
  result.command = text_of(document, "command");
  result.clock = text_of(document, "clock");
  if (const auto date = number_of(document, "date"); date <= max_date_ms)
    result.date_ms = static_cast<std::int64_t>(date);
  result.seed = number_of(document, "seed");
  result.replicas = number_of(document, "replicas");
  if (const auto members = document.FindMember("members");
      members != document.MemberEnd() && members->value.IsArray())
    for (const auto& id : members->value.GetArray())
      if (id.IsString())
        result.members.emplace_back(id.GetString(), id.GetStringLength());
  result.start_time = document.HasMember("began") ? time_of(document, "began") : 0;
}

} // namespace

const value& value::operator[](std::string_view name) const {
  static const auto& empty_value = *new value; // never destroyed: see `scripts/lint --statics`
  for (const auto& [key, node] : members)
    if (key == name)
      return node;
  return empty_value;
}

bool value::has(std::string_view name) const {
  return std::any_of(members.begin(), members.end(), [name](const auto& item) { return item.name == name; });
}

std::uint64_t value::number() const {
  std::uint64_t result = 0;
  std::from_chars(text.data(), text.data() + text.size(), result);
  return result;
}

std::string value::bytes() const { return bytes_of(text); }

std::string value::print() const {
  const auto braced = [](const value& node) {
    return node.members.empty() ? node.print() : fmt::format("{{{}}}", node.print());
  };
  std::string out;
  if (!members.empty()) {
    for (const auto& [name, node] : members)
      out += fmt::format("{}{}={}", out.empty() ? "" : " ", name, braced(node));
    return out;
  }
  if (!items.empty()) {
    for (const auto& item : items)
      out += fmt::format("{}{}", out.empty() ? "" : ", ", braced(item));
    return fmt::format("[{}]", out);
  }
  if (!is_string)
    return text.empty() ? "[]" : text;
  const bool plain = !text.empty() && std::all_of(text.begin(), text.end(), [](unsigned char ch) {
    return ch > ' ' && ch != '"' && ch != '=' && ch != 0x7F;
  });
  if (plain)
    return text;
  json::string_buffer buffer;
  json::sax_writer<json::string_buffer> writer(buffer);
  writer.String(text.data(), static_cast<rapidjson::SizeType>(text.size()));
  return {buffer.GetString(), buffer.GetSize()};
}

value parse(const std::string& text) {
  json::json_document document;
  document.Parse<parse_flags>(text.data(), text.size());
  return document.HasParseError() ? value{} : convert(document);
}

std::vector<std::string> describe_decisions(const trace_record& record, const replica_namer& name) {
  std::vector<std::string> sentences;
  for (const auto& made : record.decisions)
    sentences.push_back(describe(made, parse_replica_id(record.replica).value_or(no_replica), name));
  return sentences;
}

trace_record read_line(std::string_view line) {
  json::json_document document;
  parse_line(document, line);
  return to_record(document);
}

recording read(std::string_view text, std::string path) {
  recording result;
  result.path = std::move(path);
  std::size_t number = 0;
  while (!text.empty() && result.parse_error.empty()) {
    const auto newline = text.find('\n');
    const auto line = text.substr(0, newline);
    text.remove_prefix(newline == text.npos ? text.size() : newline + 1);
    if (++number == 1) {
      read_header(result, line);
      continue;
    }
    try {
      if (newline == text.npos)
        throw read_error("is truncated");
      result.records.push_back(read_line(line));
      result.records.back().line = number;
    } catch (const read_error& error) {
      result.parse_error = fmt::format("line {} {}: ignoring the rest of the file", number, error.what());
    }
  }
  if (number == 0)
    throw read_error("is empty");
  result.complete =
      result.parse_error.empty() && !result.records.empty() && result.records.back().event == "end";
  return result;
}

} // namespace troupe::trace
