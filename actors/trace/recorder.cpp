#include "actors/trace/recorder.hpp"

#include "actors/trace/content.hpp"
#include "actors/trace/context.hpp"
#include "actors/trace/json_writer.hpp"

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <fcntl.h>
#include <fmt/format.h>
#include <stdexcept>
#include <utility>

namespace troupe::trace {

std::string format(const header& h) {
  std::string line;
  wire::json_writer json(line);
  json.start_object();
  json.member("event", "header");
  json.key("format");
  json.number(format_version);
  json.member("program", h.program);
  json.member("mode", h.mode);
  if (!h.scenario.empty())
    json.member("scenario", h.scenario);
  if (!h.replica.empty())
    json.member("replica", h.replica);
  json.key("replicas");
  json.number(h.replicas);
  if (!h.members.empty()) {
    json.key("members");
    json.start_array();
    for (auto id : h.members)
      json.string(to_string(id));
    json.end_array();
  }
  json.key("seed");
  json.number(h.seed);
  json.key("began");
  json.number(h.began.since_start.count());
  if (!h.clock.empty())
    json.member("clock", h.clock);
  json.member("command", h.command);
  json.end_object();
  return line += '\n';
}

// ---- formatting

namespace {

void print_message(unpacker in, std::string& line) {
  const auto m = in.raw<message_head>();
  json_writer json(line);
  json.start_object();
  json.member("event", "message");
  json.key("id");
  json.number(m.id);
  if (m.cause != 0) {
    json.key("cause");
    json.number(m.cause);
  }
  json.key("lamport");
  json.number(m.lamport);
  json.key("replica");
  form<replica_id>::print(m.replica, json);
  json.member("from", m.from);
  json.member("to", m.to);
  json.key("sent");
  json.signed_number(m.sent.since_start.count());
  json.key("begin");
  json.signed_number(m.begin.since_start.count());
  json.key("depth");
  json.number(m.depth);
  m.print_content(in, json);
  m.print_changes(in, json);
  json.key("end");
  json.signed_number(m.end.since_start.count());
  json.end_object();
  line += '\n';
}

record_head head_of(std::string_view records) {
  record_head head;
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
    const auto head = head_of(records);
    const auto rest = records.substr(sizeof head, head.bytes - sizeof head);
    if (head.kind == record_kind::line)
      lines += rest;
    else
      print_message(unpacker(rest), lines);
    records.remove_prefix(head.bytes);
  }
}

// ---- sinks

void ring::take(std::string_view records) {
  for (; records.size() > buffer_.size(); ++dropped_)
    records.remove_prefix(head_of(records).bytes);
  while (size_ + records.size() > buffer_.size())
    drop_oldest();
  const auto at = wrapped(begin_ + size_);
  const auto first = std::min(records.size(), buffer_.size() - at);
  std::memcpy(buffer_.data() + at, records.data(), first);
  std::memcpy(buffer_.data(), records.data() + first, records.size() - first);
  size_ += records.size();
}

void ring::drop_oldest() {
  record_head head;
  if (begin_ + sizeof head <= buffer_.size()) // fast path: a fixed-size copy is inlined
    std::memcpy(&head, buffer_.data() + begin_, sizeof head);
  else
    copy_out(begin_, &head, sizeof head);
  begin_ = wrapped(begin_ + head.bytes);
  size_ -= head.bytes;
  ++dropped_;
}

void ring::copy_out(std::size_t at, void* to, std::size_t bytes) const {
  const auto first = std::min(bytes, buffer_.size() - at);
  std::memcpy(to, buffer_.data() + at, first);
  std::memcpy(static_cast<char*>(to) + first, buffer_.data(), bytes - first);
}

std::string ring::records() const {
  std::string all(size_, '\0');
  copy_out(begin_, all.data(), size_);
  return all;
}

void draft::take(std::string_view records) {
  constexpr std::size_t piece = std::size_t{1} << 20U;
  if (is_full_)
    return;
  if (size_ + records.size() > most_bytes_) {
    is_full_ = true;
    return when_full_();
  }
  if (pieces_.empty() || pieces_.back().size() + records.size() > pieces_.back().capacity())
    pieces_.emplace_back().reserve(std::max(piece, records.size()));
  pieces_.back() += records;
  size_ += records.size();
}

namespace {
constexpr auto pause_between_writes = std::chrono::milliseconds(10);
constexpr std::size_t enough_to_hurry_bytes = std::size_t{1} << 20U;
constexpr std::size_t most_waiting_bytes = std::size_t{16} << 20U;
} // namespace

namespace {

/// Opens with O_NONBLOCK, so that a FIFO without a reader fails instead of blocking.
std::FILE* open_to_write(const std::string& path, file::place where) {
  constexpr mode_t owner_only = 0600; // traces contain keys and values
  const int how = where == file::place::fresh ? O_EXCL | O_NOFOLLOW : O_TRUNC;
  const int descriptor = ::open(path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC | O_NONBLOCK | how, owner_only);
  if (descriptor < 0)
    return nullptr;
  ::fcntl(descriptor, F_SETFL, ::fcntl(descriptor, F_GETFL) & ~O_NONBLOCK);
  return ::fdopen(descriptor, "wb");
}

} // namespace

file::file(const std::string& path, const header& h, place where)
    : path_(path), file_(open_to_write(path, where)) {
  if (!file_)
    throw std::runtime_error(fmt::format("{}: {}", path, std::strerror(errno)));
  std::setvbuf(file_.get(), nullptr, _IONBF, 0); // writes are already batched
  error_ = write_out(format(h));
  writer_ = std::thread([this] { write_on(); });
}

file::~file() {
  {
    const std::lock_guard lock(mutex_);
    ends_ = true;
  }
  something_to_do_.notify_one();
  writer_.join();
}

void file::take(std::string_view records) {
  std::unique_lock lock(mutex_);
  progress_.wait(lock, [&] { return waiting_.size() < most_waiting_bytes; });
  const bool was_empty = waiting_.empty();
  waiting_ += records;
  if (was_empty || (waiting_.size() >= enough_to_hurry_bytes && !std::exchange(has_to_hurry_, true)))
    something_to_do_.notify_one();
}

void file::flush() {
  std::unique_lock lock(mutex_);
  has_to_hurry_ = true;
  something_to_do_.notify_one();
  progress_.wait(lock, [&] { return waiting_.empty() && !is_writing_; });
}

std::string file::error() const {
  const std::lock_guard lock(mutex_);
  return error_;
}

void file::write_on() {
  // Reuse the buffers: allocating them costs more than filling them.
  std::string records;
  std::string text;
  std::unique_lock lock(mutex_);
  for (;;) {
    something_to_do_.wait(lock, [&] { return !waiting_.empty() || ends_; });
    // Let records accumulate, because a wakeup costs more than a record.
    something_to_do_.wait_for(lock, pause_between_writes, [&] { return has_to_hurry_ || ends_; });
    if (waiting_.empty())
      return;
    records.clear();
    records.swap(waiting_);
    is_writing_ = true;
    has_to_hurry_ = false;
    const bool works = error_.empty();
    lock.unlock(); // do not block producers during I/O
    text.clear();
    print(records, text);
    const auto failed = works ? write_out(text) : std::string();
    lock.lock();
    if (!failed.empty())
      error_ = failed;
    is_writing_ = false;
    progress_.notify_all();
  }
}

/// Returns an error message, or an empty string on success.
std::string file::write_out(std::string_view text) const {
  return std::fwrite(text.data(), 1, text.size(), file_.get()) == text.size()
             ? std::string()
             : fmt::format("{}: {}", path_, std::strerror(errno));
}

// ---- recorder

std::string_view glance(std::string_view message, std::string_view member) {
  for (auto at = message.find(member); at != message.npos; at = message.find(member, at + 1)) {
    if (at == 0 || message[at - 1] != '"')
      continue;
    const auto rest = message.substr(at + member.size());
    for (const std::string_view between : {R"(":")", R"(": ")"}) // Python adds a space
      if (rest.starts_with(between))
        return rest.substr(between.size(), rest.find('"', between.size()) - between.size());
  }
  return {};
}

namespace {

constexpr std::size_t enough_to_hand_on_bytes = std::size_t{16} << 10U;

/// This thread's buffered records and the recorder that owns them.
struct batch {
  recorder* to = nullptr;
  packer records;
};

packer line_record(std::string_view line) {
  packer record;
  record.raw(
      record_head{record_kind::line, static_cast<std::uint32_t>(sizeof(record_head) + line.size() + 1)});
  record.bytes_of(line);
  record.raw('\n');
  return record;
}

batch& own_batch() {
  static thread_local batch b;
  return b;
}

} // namespace

unbroken::~unbroken() {
  is_batching = before_;
  if (auto& b = own_batch(); !before_ && b.to)
    b.to->hand_on();
}

void recorder::take(std::string_view record) {
  if (!is_batching)
    return pass(record);
  auto& b = own_batch();
  if (b.to && b.to != this)
    b.to->hand_on();
  b.to = this;
  b.records.bytes_of(record);
  if (b.records.bytes().size() >= enough_to_hand_on_bytes)
    hand_on();
}

void recorder::hand_on() {
  auto& b = own_batch();
  if (b.to != this)
    return;
  pass(b.records.bytes());
  b.records.clear();
  b.to = nullptr;
}

void recorder::pass(std::string_view records) {
  const std::lock_guard lock(mutex_);
  if (sink_)
    sink_->take(records);
}

void recorder::flush() {
  hand_on();
  const std::lock_guard lock(mutex_);
  if (sink_)
    sink_->flush();
}

void recorder::begin(sink& to, std::string_view who, instant at) {
  {
    const std::lock_guard lock(mutex_);
    sink_ = &to;
  }
  note("begin", who, "", at);
  hand_on();
  recording_ = ++last_recording_;
}

void recorder::note(const passage& p, instant at) {
  const auto id = next_id();
  std::string line;
  json_writer json(line);
  json.start_object();
  json.member("event", "network");
  json.key("id");
  json.number(id);
  if (current.cause != 0) {
    json.key("cause");
    json.number(current.cause);
  }
  json.key("lamport");
  json.number(++current.lamport);
  json.key("at");
  json.signed_number(at.since_start.count());
  json.member("from", p.from);
  json.member("to", p.to);
  json.member("fate", p.fate);
  json.member("type", p.type);
  if (!p.mid.empty()) {
    json.key("MID");
    write_text(json, p.mid);
  }
  if (!p.key.empty()) {
    json.key("key");
    write_text(json, p.key);
  }
  json.key("bytes");
  json.number(p.bytes);
  json.end_object();
  take(line_record(line).bytes());
  current.cause = id;
  current.room = "transport";
}

void recorder::note(std::string_view event, std::string_view who, std::string_view text, instant at,
                    const context& why) {
  std::string line;
  json_writer json(line);
  json.start_object();
  json.member("event", event);
  json.key("id");
  json.number(next_id());
  if (why.cause != 0) {
    json.key("cause");
    json.number(why.cause);
    json.key("lamport");
    json.number(why.lamport + 1);
  }
  json.key("at");
  json.signed_number(at.since_start.count());
  if (!who.empty())
    json.member("replica", who);
  json.key("text");
  write_text(json, text);
  json.end_object();
  take(line_record(line).bytes());
}

void recorder::take_unfinished() {
  if (!unfinished.record)
    return;
  auto& record = *unfinished.record;
  auto head = *unfinished.head;
  head.print_changes = [](unpacker&, json_writer&) {};
  head.end = head.begin;
  seal(record, head);
  take(record.bytes());
}

void seal(packer& record, const message_head& head) {
  record.patch(0, record_head{record_kind::message, static_cast<std::uint32_t>(record.bytes().size())});
  record.patch(sizeof(record_head), head);
}

void recorder::stop() {
  pause();
  hand_on();
  const std::lock_guard lock(mutex_);
  if (sink_)
    sink_->flush();
  sink_ = nullptr;
}

void recorder::end(instant at) {
  note("end", "", "", at);
  stop();
}

} // namespace troupe::trace
