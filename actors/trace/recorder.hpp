#pragma once
// Records events in a cheap binary form and formats them as JSON lines only on output. The format is
// described in docs/internals/trace_format.md.

#include "actors/trace/content.hpp"
#include "actors/trace/context.hpp"
#include "actors/trace/fwd.hpp"
#include "protocol/types.hpp"

#include <atomic>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

namespace troupe::trace {

/// The version of the trace format. Increment when a reader of the previous version could misinterpret a
/// trace.
inline constexpr int format_version = 4;

/// The first line of a trace: the metadata needed to reproduce the run.
struct header {
  std::string program; ///< program version
  std::string mode;    ///< virtual or real
  std::string scenario;
  std::uint64_t seed = 0;
  std::string command; ///< command line that reproduces the run, without the trace file option
  std::string replica; ///< the recording replica; empty for a simulator or an in-process cluster
  std::uint64_t replicas = 0;
  instant start_time = {}; ///< start of the run; displayed times are relative to it
  /// Cluster members including this replica. Set only by replica processes.
  std::vector<replica_id> members = {};
  /// Identifies the monotonic clock, which differs between machines and between boots. Empty on virtual time.
  std::string clock = {};
  wall_time date = {}; ///< the wall clock at `start_time`; 0 on virtual time
};

/// Formats the header as a newline-terminated JSON line.
std::string format(const header& metadata);

enum class record_kind : std::uint32_t {
  line,   ///< the body is a newline-terminated JSON line
  message ///< the body is a message_header and the packed message
};

/// The prefix of every binary record.
struct record_header {
  record_kind kind = record_kind::line;
  std::uint32_t bytes = 0; ///< record size, including this header
};

/// Formats concatenated binary records as JSON lines.
std::string print(std::string_view records);
/// Like the above, but appends to `lines`.
void print(std::string_view records, std::string& lines);

/// Describes a message handled by an actor. It is followed by the packed input of `print_content` and
/// `print_changes`. Both functions write JSON members and must not be null.
struct message_header {
  using print_fn = void (*)(unpacker& in, json_writer& writer);

  std::uint64_t id = 0;
  std::uint64_t cause = 0; ///< 0 if unknown
  std::uint64_t lamport = 0;
  instant sent;
  instant begin;
  instant end;
  const char* from = nullptr; ///< actor names, with static storage duration
  const char* to = nullptr;
  print_fn print_content = nullptr;
  print_fn print_changes = nullptr;
  std::uint32_t depth = 0;
  replica_id replica;
};

/// Fills in the record's headers. Precondition: it starts with space for a record_header and a
/// message_header.
void finish_record(packer& record, const message_header& head);

/// The partial record of the message that this thread is handling. It lacks the end time and state changes.
struct unfinished_message {
  packer* record = nullptr;
  const message_header* head = nullptr;
};
inline constinit thread_local unfinished_message unfinished{};

/// A destination for binary records. Each write contains one or more whole records.
class sink {
 public:
  virtual ~sink() = default;
  virtual void write(std::string_view records) = 0;
  /// Writes out any buffered records.
  virtual void flush() {}
};

/// A fixed-size ring buffer that keeps the most recent records.
class ring_sink : public sink {
 public:
  explicit ring_sink(std::size_t bytes) : buffer_(bytes) {}
  void write(std::string_view records) override;
  /// The retained records, oldest first.
  std::string records() const;
  /// The number of evicted records.
  std::uint64_t dropped() const { return dropped_; }

 private:
  void drop_oldest();
  /// Maps an offset into the buffer. Offsets wrap at most once, which avoids a division that would dominate
  /// the cost of eviction.
  std::size_t wrapped(std::size_t at) const { return at < buffer_.size() ? at : at - buffer_.size(); }
  void copy_out(std::size_t at, void* to, std::size_t bytes) const;

  std::vector<char> buffer_;
  std::size_t begin_ = 0;
  std::size_t size_ = 0;
  std::uint64_t dropped_ = 0;
};

/// Buffers records in memory up to a limit and drops the rest, so that recording needs no I/O.
class memory_sink : public sink {
 public:
  /// @param on_full  called once, on the recording thread. It may call only `pause` on the recorder.
  memory_sink(std::size_t max_bytes, std::function<void()> on_full)
      : max_bytes_(max_bytes), on_full_(std::move(on_full)) {}
  void write(std::string_view records) override;
  bool is_full() const { return is_full_; }
  /// Each chunk contains whole records.
  const std::vector<std::string>& chunks() const { return chunks_; }

 private:
  std::size_t max_bytes_;
  std::function<void()> on_full_;
  bool is_full_ = false;
  std::size_t size_ = 0;
  std::vector<std::string> chunks_;
};

/// Writes a trace file. A background thread formats and writes the records, so callers only pay for a copy.
/// They block if the queue exceeds its memory limit.
class file_sink : public sink {
 public:
  enum class open_mode {
    overwrite,
    exclusive, ///< fails if the path exists; use it for predictable file names
    numbered   ///< if the path is a regular file, takes the first free one of PATH.2, PATH.3 and so on
  };
  /// @throws std::runtime_error with a one-line message containing the path
  file_sink(const std::string& path, const header& metadata, open_mode mode = open_mode::overwrite);
  ~file_sink() override;
  void write(std::string_view records) override;
  /// Like `write`, but never blocks. Drops the records if the queue is full or the file has failed, and
  /// returns which. Otherwise it returns an empty string.
  std::string try_write(std::string_view records);
  /// Queues a last line, however full the queue is. If the disk is full, it replaces the end of the file.
  void write_last_line(std::string line);
  /// Blocks until all records are written.
  void flush() override;
  /// The same, but returns false after the timeout. The destructor would then block too.
  bool flush_for(duration timeout);
  /// Has the file closed after the queued records. Some volumes report a failed write only then.
  void close_soon();
  /// The same, but waits, and returns `error`. Call it before you report that the trace has been written.
  std::string close();
  /// The first error, or an empty string. Call after `flush`.
  std::string error() const;
  const std::string& path() const { return path_; }

 private:
  void enqueue(std::string_view records);
  bool is_flushed() const {
    return pending_.empty() && last_line_.empty() && !is_writing_ && !close_requested_;
  }
  void writer_loop();
  std::expected<void, std::string> write_text_to_file(std::string_view text) const;
  void replace_end_of_file(std::string_view line) const;

  std::string path_;
  int descriptor_; ///< -1 once closed. `exit` would wait for a `FILE` that is blocked

  mutable std::mutex mutex_;
  std::condition_variable work_available_;
  std::condition_variable progress_;
  std::string pending_;
  std::string last_line_;
  std::string error_;
  bool is_writing_ = false;
  bool flush_requested_ = false;
  bool stopping_ = false;
  bool close_requested_ = false;
  std::thread writer_;
};

/// Writes a complete trace of these binary records to a file that does not exist yet.
/// @throws std::runtime_error with a one-line message containing the path. It then leaves no file
void write_new_file(const std::string& path, const header& metadata, std::string_view records, instant end);

/// The delivery outcome of a message between replicas, or between a replica and a client.
struct network_event {
  std::string_view from;
  std::string_view to;
  /// sent, lost, partitioned, duplicated, held, dead (receiver is down) or full (its socket buffer is full)
  std::string_view outcome;
  std::string_view type;
  std::string_view mid; ///< empty if the message has no MID
  std::size_t bytes = 0;
  std::string_view key = {};     ///< client get and put only
  instant arrival = never;       ///< when the receiver gets it; `never` if it is dropped, or not known
  std::string_view content = {}; ///< a JSON object that describes the message; empty if actors record it
};

/// Finds a string member by text search, without parsing. Intended for envelope fields, which the codecs
/// write first. Returns an empty view if it is missing.
std::string_view peek_member(std::string_view message, std::string_view member);

/// The records that wait for the end of a `batch_scope`, and the recorder that they belong to.
struct batch {
  recorder* owner = nullptr;
  packer records;
};

/// Batches this thread's records until the outermost scope ends. The thread must not block inside it.
class batch_scope {
 public:
  /// @param buffer  the caller keeps it for its capacity. One that belonged to the thread would be destroyed
  /// by
  ///   `exit`, before a global node
  explicit batch_scope(batch& buffer) : is_outermost_(current_ == nullptr) {
    if (is_outermost_)
      current_ = &buffer;
  }
  ~batch_scope();
  batch_scope(const batch_scope&) = delete;
  batch_scope& operator=(const batch_scope&) = delete;

 private:
  friend recorder;
  static inline constinit thread_local batch* current_ = nullptr;
  bool is_outermost_;
};

/// Assigns record ids and passes records to a sink. Thread-safe. Inside a `batch_scope`, records are buffered
/// until the scope ends or the batch is full.
class recorder {
 public:
  /// Records nothing until `begin`.
  recorder() = default;
  /// Starts recording immediately.
  /// @param output  must outlive the recorder
  /// @param last_id  its ids follow this one
  explicit recorder(sink& output, std::uint64_t last_id = 0)
      : recording_(1), sink_(&output), last_id_(last_id) {}

  /// The id of the active recording, or 0 if there is none. Cheap enough to call for every message.
  std::uint32_t recording() const { return recording_.load(std::memory_order_relaxed); }
  /// Starts a recording in a running process. Precondition: no recording is active.
  void begin(sink& output, std::string_view replica, instant at);
  /// Stops new records. Batched and in-progress records still reach the sink.
  void pause() { recording_ = 0; }
  /// Stops recording, then flushes and detaches the sink.
  void stop();

  std::uint64_t next_id() { return last_id_.fetch_add(1, std::memory_order_relaxed) + 1; }
  /// Appends one complete binary record.
  void write(std::string_view record);
  /// Flushes this thread's batch and the sink. Batches of other threads are not included.
  void flush();
  /// Flushes this thread's batch, then calls the function with exclusive access to the sink.
  template <class Function>
  void with_sink_locked(Function&& function) {
    flush_batch();
    const std::lock_guard lock(mutex_);
    function();
  }
  /// Passes this thread's batch to the sink.
  void flush_batch();

  /// Records a network event and makes it the current cause, which links the delivery to it.
  void record_event(const network_event& event, instant at);
  /// Records an annotation without a cause, such as a process start or a fault.
  /// @param content  a JSON object, or empty
  void record_event(std::string_view event, std::string_view replica, std::string_view text, instant at,
                    std::string_view content = {}) {
    record_note(event, replica, text, at, content, {});
  }
  /// Records an invariant violation, caused by the current trace context.
  void record_violation(std::string_view replica, std::string_view text, instant at) {
    record_note("violation", replica, text, at, {}, current);
  }
  /// Records the message that this thread is still handling. Call before aborting, or the message that caused
  /// the violation would be missing.
  void write_unfinished();
  /// Writes the `end` record, which marks the trace as complete, and stops.
  void end(instant at);

 private:
  void write_to_sink(std::string_view records);
  void record_note(std::string_view event, std::string_view replica, std::string_view text, instant at,
                   std::string_view content, const context& origin);

  std::atomic<std::uint32_t> recording_{0};
  std::uint32_t last_recording_ = 0;
  std::mutex mutex_;
  sink* sink_ = nullptr;                  ///< records are dropped while null
  std::atomic<std::uint64_t> last_id_{0}; ///< not reset between recordings
};

} // namespace troupe::trace
