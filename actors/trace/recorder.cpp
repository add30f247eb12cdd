#include "actors/trace/recorder.hpp"

#include "actors/json/writer.hpp"
#include "actors/trace/content.hpp"
#include "actors/trace/context.hpp"

#include <fmt/format.h>

namespace troupe::trace {

std::string_view peek_member(std::string_view message, std::string_view member) {
  for (auto at = message.find(member); at != message.npos; at = message.find(member, at + 1)) {
    if (at == 0 || message[at - 1] != '"')
      continue;
    const auto rest = message.substr(at + member.size());
    for (const std::string_view separator : {R"(":")", R"(": ")"}) // Python adds a space
      if (rest.starts_with(separator))
        return rest.substr(separator.size(), rest.find('"', separator.size()) - separator.size());
  }
  return {};
}

namespace {

constexpr std::size_t max_batch_bytes = std::size_t{16} << 10U;

packer line_record(std::string_view line) {
  packer record;
  record.raw(
      record_header{record_kind::line, static_cast<std::uint32_t>(sizeof(record_header) + line.size() + 1)});
  record.append(line);
  record.raw('\n');
  return record;
}

} // namespace

batch_scope::~batch_scope() {
  if (!is_outermost_)
    return;
  if (current_->owner)
    current_->owner->flush_batch();
  current_ = nullptr;
}

void recorder::write(std::string_view record) {
  if (!batch_scope::current_)
    return write_to_sink(record);
  auto& pending = *batch_scope::current_;
  if (pending.owner && pending.owner != this)
    pending.owner->flush_batch();
  pending.owner = this;
  pending.records.append(record);
  if (pending.records.bytes().size() >= max_batch_bytes)
    flush_batch();
}

void recorder::flush_batch() {
  auto* const pending = batch_scope::current_;
  if (!pending || pending->owner != this)
    return;
  write_to_sink(pending->records.bytes());
  pending->records.clear();
  pending->owner = nullptr;
}

void recorder::write_to_sink(std::string_view records) {
  const std::lock_guard lock(mutex_);
  if (sink_)
    sink_->write(records);
}

void recorder::flush() {
  flush_batch();
  const std::lock_guard lock(mutex_);
  if (sink_)
    sink_->flush();
}

void recorder::begin(sink& output, std::string_view replica, instant at) {
  {
    const std::lock_guard lock(mutex_);
    sink_ = &output;
  }
  record_event("begin", replica, "", at);
  flush_batch();
  recording_ = ++last_recording_;
}

void recorder::record_event(const network_event& event, instant at) {
  const auto id = next_id();
  std::string line;
  json_writer writer(line);
  writer.start_object();
  writer.member("event", "network");
  writer.key("id");
  writer.number(id);
  if (current.cause != 0) {
    writer.key("cause");
    writer.number(current.cause);
  }
  writer.key("lamport");
  writer.number(++current.lamport);
  writer.key("at");
  writer.signed_number(at.since_start.count());
  if (event.arrival != never) {
    writer.key("arrival");
    writer.signed_number(event.arrival.since_start.count());
  }
  writer.member("from", event.from);
  writer.member("to", event.to);
  writer.member("outcome", event.outcome);
  writer.key("type");
  write_text(writer, event.type);
  if (!event.mid.empty()) {
    writer.key("MID");
    write_text(writer, event.mid);
  }
  if (!event.key.empty()) {
    writer.key("key");
    write_text(writer, event.key);
  }
  writer.key("bytes");
  writer.number(event.bytes);
  writer.end_object();
  if (!event.content.empty()) // already JSON
    line.insert(line.size() - 1, fmt::format(R"(,"content":{})", event.content));
  write(line_record(line).bytes());
  current.cause = id;
  current.actor = "transport";
}

void recorder::record_note(std::string_view event, std::string_view replica, std::string_view text,
                           instant at, std::string_view content, const context& origin) {
  std::string line;
  json_writer writer(line);
  writer.start_object();
  writer.member("event", event);
  writer.key("id");
  writer.number(next_id());
  if (origin.cause != 0) {
    writer.key("cause");
    writer.number(origin.cause);
    writer.key("lamport");
    writer.number(origin.lamport + 1);
  }
  writer.key("at");
  writer.signed_number(at.since_start.count());
  if (!replica.empty())
    writer.member("replica", replica);
  writer.key("text");
  write_sentence(writer, text);
  writer.end_object();
  if (!content.empty())
    line.insert(line.size() - 1, fmt::format(R"(,"content":{})", content));
  write(line_record(line).bytes());
}

void recorder::write_unfinished() {
  if (!unfinished.record)
    return;
  auto& record = *unfinished.record;
  auto head = *unfinished.head;
  head.print_changes = [](unpacker&, json_writer&) {};
  head.end = head.begin;
  finish_record(record, head);
  write(record.bytes());
}

void finish_record(packer& record, const message_header& head) {
  record.patch(0, record_header{record_kind::message, static_cast<std::uint32_t>(record.bytes().size())});
  record.patch(sizeof(record_header), head);
}

void recorder::stop() {
  pause();
  flush_batch();
  const std::lock_guard lock(mutex_);
  if (sink_)
    sink_->flush();
  sink_ = nullptr;
}

void recorder::end(instant at) {
  record_event("end", "", "", at);
  stop();
}

} // namespace troupe::trace
