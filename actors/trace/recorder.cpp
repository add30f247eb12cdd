#include "actors/trace/recorder.hpp"

#include "actors/json/writer.hpp"
#include "actors/trace/content.hpp"
#include "actors/trace/context.hpp"
#include "actors/trace/standard_streams.hpp"
#include "protocol/utf8.hpp"

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <fcntl.h>
#include <filesystem>
#include <fmt/format.h>
#include <stdexcept>
#include <unistd.h>
#include <utility>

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
    writer.member("scenario", to_utf8(metadata.scenario));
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
  writer.member("command", to_utf8(metadata.command));
  writer.end_object();
  return line += '\n';
}

// ---- formatting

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

record_header peek_header(std::string_view records) {
  record_header head;
  std::memcpy(&head, records.data(), sizeof head);
  return head;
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

// ---- sinks

void ring_sink::write(std::string_view records) {
  for (; records.size() > buffer_.size(); ++dropped_)
    records.remove_prefix(peek_header(records).bytes);
  while (size_ + records.size() > buffer_.size())
    drop_oldest();
  const auto at = wrapped(begin_ + size_);
  const auto first = std::min(records.size(), buffer_.size() - at);
  std::memcpy(buffer_.data() + at, records.data(), first);
  std::memcpy(buffer_.data(), records.data() + first, records.size() - first);
  size_ += records.size();
}

void ring_sink::drop_oldest() {
  record_header head;
  if (begin_ + sizeof head <= buffer_.size()) // fast path: a fixed-size copy is inlined
    std::memcpy(&head, buffer_.data() + begin_, sizeof head);
  else
    copy_out(begin_, &head, sizeof head);
  begin_ = wrapped(begin_ + head.bytes);
  size_ -= head.bytes;
  ++dropped_;
}

void ring_sink::copy_out(std::size_t at, void* to, std::size_t bytes) const {
  const auto first = std::min(bytes, buffer_.size() - at);
  std::memcpy(to, buffer_.data() + at, first);
  std::memcpy(static_cast<char*>(to) + first, buffer_.data(), bytes - first);
}

std::string ring_sink::records() const {
  std::string all(size_, '\0');
  copy_out(begin_, all.data(), size_);
  return all;
}

void memory_sink::write(std::string_view records) {
  constexpr std::size_t chunk_bytes = std::size_t{1} << 20U;
  if (is_full_)
    return;
  if (size_ + records.size() > max_bytes_) {
    is_full_ = true;
    return on_full_();
  }
  if (chunks_.empty() || chunks_.back().size() + records.size() > chunks_.back().capacity())
    chunks_.emplace_back().reserve(std::max(chunk_bytes, records.size()));
  chunks_.back() += records;
  size_ += records.size();
}

namespace {
constexpr auto write_interval = std::chrono::milliseconds(10);
constexpr std::size_t flush_threshold_bytes = std::size_t{1} << 20U;
constexpr std::size_t max_pending_bytes = std::size_t{16} << 20U;
} // namespace

namespace {

/// Opens with O_NONBLOCK, so that a FIFO without a reader fails instead of blocking.
int open_for_writing(const std::string& path, file_sink::open_mode mode) {
  constexpr mode_t owner_only = 0600; // traces contain keys and values
  const int flags =
      mode == file_sink::open_mode::exclusive ? O_RDWR | O_EXCL | O_NOFOLLOW : O_WRONLY | O_TRUNC;
  const int descriptor =
      above_standard_streams(::open(path.c_str(), O_CREAT | O_CLOEXEC | O_NONBLOCK | flags, owner_only));
  if (descriptor >= 0)
    ::fcntl(descriptor, F_SETFL, ::fcntl(descriptor, F_GETFL) & ~O_NONBLOCK);
  return descriptor;
}

/// Changes `path` to the one that it has opened, or has failed to open.
int open_numbered(std::string& path) {
  const auto first = path;
  std::error_code ignored;
  if (std::filesystem::exists(path, ignored) && !std::filesystem::is_regular_file(path, ignored))
    return open_for_writing(path, file_sink::open_mode::overwrite);
  for (std::size_t number = 2;; ++number) {
    if (const int file = open_for_writing(path, file_sink::open_mode::exclusive);
        file >= 0 || errno != EEXIST)
      return file;
    path = fmt::format("{}.{}", first, number);
  }
}

} // namespace

file_sink::file_sink(const std::string& path, const header& metadata, open_mode mode)
    : path_(path),
      descriptor_(mode == open_mode::numbered ? open_numbered(path_) : open_for_writing(path, mode)) {
  if (descriptor_ < 0)
    throw std::runtime_error(fmt::format("{}: {}", path_, std::strerror(errno)));
  error_ = write_text_to_file(format(metadata));
  try {
    writer_ = std::thread([this] { writer_loop(); });
  } catch (...) {
    ::close(descriptor_);
    throw;
  }
}

file_sink::~file_sink() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  work_available_.notify_one();
  writer_.join();
  ::close(descriptor_);
}

void file_sink::write(std::string_view records) {
  std::unique_lock lock(mutex_);
  progress_.wait(lock, [&] { return pending_.size() < max_pending_bytes; });
  enqueue(records);
}

std::string file_sink::try_write(std::string_view records) {
  const std::lock_guard lock(mutex_);
  if (!error_.empty())
    return error_;
  if (pending_.size() >= max_pending_bytes)
    return path_ + ": does not take the records as fast as they come";
  enqueue(records);
  return {};
}

/// The caller holds the mutex.
void file_sink::enqueue(std::string_view records) {
  const bool was_empty = pending_.empty();
  pending_ += records;
  if (was_empty || (pending_.size() >= flush_threshold_bytes && !std::exchange(flush_requested_, true)))
    work_available_.notify_one();
}

void file_sink::write_last_line(std::string line) {
  const std::lock_guard lock(mutex_);
  last_line_ = std::move(line) + '\n';
  work_available_.notify_one();
}

void file_sink::flush() {
  while (!flush_for(std::chrono::hours(1))) {
  }
}

bool file_sink::flush_for(duration timeout) {
  std::unique_lock lock(mutex_);
  flush_requested_ = true;
  work_available_.notify_one();
  return progress_.wait_for(lock, timeout, [&] { return is_flushed(); });
}

std::string file_sink::error() const {
  const std::lock_guard lock(mutex_);
  return error_;
}

void file_sink::writer_loop() {
  // Reuse the buffers: allocating them costs more than filling them.
  std::string records;
  std::string text;
  std::unique_lock lock(mutex_);
  for (;;) {
    work_available_.wait(lock, [&] { return !is_flushed() || stopping_; });
    // Let records accumulate, because a wakeup costs more than a record.
    work_available_.wait_for(lock, write_interval, [&] { return flush_requested_ || stopping_; });
    if (is_flushed())
      return;
    records.clear();
    records.swap(pending_);
    const auto last_line = std::exchange(last_line_, {});
    is_writing_ = true;
    flush_requested_ = false;
    auto error = error_;
    lock.unlock(); // do not block producers during I/O
    text.clear();
    if (error.empty()) { // otherwise the last line would wait for records that are dropped anyway
      print(records, text);
      error = write_text_to_file(text += last_line);
    }
    if (!error.empty() && !last_line.empty())
      replace_end_of_file(last_line);
    lock.lock();
    error_ = std::move(error);
    is_writing_ = false;
    progress_.notify_all();
  }
}

/// Returns an error message, or an empty string on success.
std::string file_sink::write_text_to_file(std::string_view text) const {
  while (!text.empty())
    if (const auto written = ::write(descriptor_, text.data(), text.size()); written >= 0)
      text.remove_prefix(static_cast<std::size_t>(written));
    else if (errno != EINTR)
      return fmt::format("{}: {}", path_, std::strerror(errno));
  return {};
}

/// Overwrites as many of the last lines as it needs. Does nothing if the file does not allow that.
void file_sink::replace_end_of_file(std::string_view line) const {
  const auto limit = ::lseek(descriptor_, 0, SEEK_END) - static_cast<off_t>(line.size());
  std::string tail(static_cast<std::size_t>(std::clamp<off_t>(limit, 0, 1 << 20)), ' ');
  auto offset = limit - static_cast<off_t>(tail.size());
  if (::pread(descriptor_, tail.data(), tail.size(), offset) < 0 || tail.rfind('\n') == tail.npos)
    return;
  offset += static_cast<off_t>(tail.rfind('\n') + 1);
  if (::pwrite(descriptor_, line.data(), line.size(), offset) > 0)
    std::ignore = ::ftruncate(descriptor_, offset + static_cast<off_t>(line.size()));
}

// ---- recorder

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

void write_new_file(const std::string& path, const header& metadata, std::string_view records, instant end) {
  file_sink file(path, metadata, file_sink::open_mode::exclusive);
  while (!records.empty()) { // the file's queue then bounds the memory for the text
    const auto bytes = peek_header(records).bytes;
    file.write(records.substr(0, bytes));
    records.remove_prefix(bytes);
  }
  recorder(file).end(end);
  if (const auto error = file.error(); !error.empty()) {
    ::unlink(path.c_str());
    throw std::runtime_error(error);
  }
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
