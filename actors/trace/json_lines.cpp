// Formats a trace's header and its binary records as JSON lines.

#include "actors/json/writer.hpp"
#include "actors/trace/binary_records.hpp"
#include "actors/trace/numbered_lines.hpp"

#include <fmt/format.h>

namespace troupe::trace {

std::string format(const header& metadata) {
  std::string line;
  json::json_writer writer(line);
  writer.start_object();
  writer.member("event", "header");
  writer.key("format");
  writer.number(format_version);
  writer.member("program", metadata.program);
  writer.member("mode", metadata.mode);
  if (!metadata.scenario.empty())
    writer.member("scenario", metadata.scenario);
  if (!metadata.replica.empty())
    writer.member("replica", metadata.replica);
  writer.key("replicas");
  writer.number(metadata.replicas);
  if (!metadata.members.empty()) {
    writer.key("members");
    writer.start_array();
    for (auto id : metadata.members)
      writer.string(to_string(id));
    writer.end_array();
  }
  writer.key("seed");
  writer.number(metadata.seed);
  writer.key("began");
  writer.number(metadata.start_time.since_start.count());
  if (!metadata.clock.empty())
    writer.member("clock", metadata.clock);
  if (metadata.date.ms > 0) {
    writer.key("date");
    writer.signed_number(metadata.date.ms);
  }
  writer.member("command", metadata.command);
  writer.end_object();
  return line += '\n';
}

namespace {

void print_message(unpacker in, std::string& line) {
  const auto message = in.raw<message_header>();
  json_writer writer(line);
  writer.start_object();
  writer.member("event", "message");
  writer.key("id");
  writer.number(message.id);
  if (message.cause != 0) {
    writer.key("cause");
    writer.number(message.cause);
  }
  writer.key("lamport");
  writer.number(message.lamport);
  writer.key("replica");
  printer<replica_id>::print(message.replica, writer);
  writer.member("from", message.from);
  writer.member("to", message.to);
  writer.key("sent");
  writer.signed_number(message.sent.since_start.count());
  writer.key("begin");
  writer.signed_number(message.begin.since_start.count());
  writer.key("depth");
  writer.number(message.depth);
  message.print_content(in, writer);
  message.print_changes(in, writer);
  writer.key("end");
  writer.signed_number(message.end.since_start.count());
  writer.end_object();
  line += '\n';
}

} // namespace

std::string print(std::string_view records) {
  std::string lines;
  print(records, lines);
  return lines;
}

void print(std::string_view records, std::string& lines) {
  while (!records.empty()) {
    const auto head = peek_header(records);
    const auto rest = records.substr(sizeof head, head.bytes - sizeof head);
    if (head.kind == record_kind::line)
      lines += rest;
    else
      print_message(unpacker(rest), lines);
    records.remove_prefix(head.bytes);
  }
}

void numbering_printer::print(std::string_view records, std::string& lines) {
  constexpr std::string_view line_end = "}\n";
  while (!records.empty()) {
    const auto record = records.substr(0, peek_header(records).bytes);
    records.remove_prefix(record.size());
    trace::print(record, lines);
    if (!lines.ends_with(line_end))
      continue;
    lines.resize(lines.size() - line_end.size());
    lines.append(line_member).append(fmt::format_int(++last_line_).c_str()).append(line_end);
  }
}

std::string format_file(const header& metadata, std::string_view records) {
  auto text = format(metadata);
  numbering_printer().print(records, text);
  return text;
}

} // namespace troupe::trace
