#include "actors/node/process/node_trace.hpp"

#include "actors/state/key_value_store.hpp"
#include "actors/trace/real_clock.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <future>
#include <system_error>

namespace troupe::actors {

namespace {

/// How long the node waits for the file when it creates it, and when it completes it.
constexpr std::chrono::seconds file_timeout{3};

instant trace_time() { return {std::chrono::steady_clock::now().time_since_epoch()}; }

/// The members are the founders, which are the same in the files of all nodes.
trace::header make_trace_header(const std::string& application, const disk::log_identity& member) {
  return trace::with_clock({.program = TROUPE_VERSION,
                            .mode = "real",
                            .scenario = application,
                            .command = "",
                            .replica = to_string(member.self),
                            .replicas = member.cluster.size(),
                            .start_time = trace_time(),
                            .members = member.cluster});
}

/// On a stalled volume, even creating a file blocks.
std::unique_ptr<trace::file_sink> create_in_time(const std::string& path, const trace::header& header) {
  std::packaged_task<std::unique_ptr<trace::file_sink>()> create([=] {
    return std::make_unique<trace::file_sink>(path, header, trace::file_sink::open_mode::numbered);
  });
  auto file = create.get_future();
  std::thread(std::move(create)).detach();
  if (file.wait_for(file_timeout) != std::future_status::ready)
    throw std::runtime_error(path + ": does not respond");
  return file.get();
}

/// Leaves a file whose destructor would block to a thread of its own.
void abandon(std::unique_ptr<trace::file_sink> file) try {
  std::thread([stalled = file.release()] { delete stalled; }).detach();
} catch (const std::system_error&) { // NOLINT(bugprone-empty-catch): without a thread, it stays open
}

} // namespace

node_trace::node_trace(const checked_options& options, std::size_t buffer_bytes, state_machine& machine,
                       decltype(host::log) log)
    : options_(options), log_(std::move(log)) {
  if (buffer_bytes > 0)
    buffer_.emplace(buffer_bytes);
  if (!options.trace_path.empty() &&
      ::faccessat(AT_FDCWD, (std::filesystem::path(options.trace_path).parent_path() / ".").c_str(), W_OK,
                  AT_EACCESS) != 0)
    throw std::system_error(errno, std::generic_category(), "cannot create the trace " + options.trace_path);
  // The tools replay the log on an empty key-value store, unless the trace says that they cannot.
  if (class_of(machine) != typeid(key_value_store))
    machine_note_ = "custom";
  else if (serialize(machine) != serialize(*make_key_value_store()))
    machine_note_ = "has initial keys";
}

trace::recorder* node_trace::open(const disk::log_identity& member) {
  const auto& identity = options_.identity;
  id_ = to_string(member.self);
  const auto header = make_trace_header(identity.application, member);
  try {
    if (!options_.trace_path.empty()) {
      file_ = create_in_time(options_.trace_path + (options_.is_trace_prefix ? "." + id_ : ""), header);
      log_(log_level::info, "tracing to " + file_->path());
    }
  } catch (const std::runtime_error& error) {
    log_(log_level::warning, fmt::format("this node is not traced: {}", error.what()));
  }
  has_stopped_ = !file_;
  if (!file_ && !buffer_)
    return nullptr;
  const std::lock_guard lock(mutex_);
  header_ = header;
  auto& recorder = recorder_.emplace(static_cast<trace::sink&>(*this));
  recorder.record_event("start", id_, fmt::format("the node {}", identity.name), trace_time());
  name_member(member.self, identity.name);
  if (!machine_note_.empty())
    recorder.record_event("state_machine", "", machine_note_, trace_time());
  return &recorder;
}

void node_trace::name_member(replica_id id, const std::string& name) {
  if (recorder_ && names_.try_emplace(id, name).second)
    recorder_->record_event("name", to_string(id), name, trace_time());
}

void node_trace::name_members(const node_members& members) {
  const std::lock_guard lock(mutex_);
  for (const auto& member : members.members())
    name_member(member.id, member.name);
}

void node_trace::record_change(const std::string& line) {
  if (recorder_)
    recorder_->record_event("members", id_, line, trace_time());
}

/// What the tools need from the evicted beginning is repeated at the end.
void node_trace::save(const std::string& path) {
  std::unique_lock lock(mutex_);
  if (!recorder_)
    throw std::runtime_error(path + ": there is no trace yet, because this node has not joined a cluster");
  const auto names = names_;
  lock.unlock();
  std::string records;
  recorder_->with_sink_locked([&] { records = buffer_->records(); });
  trace::memory_sink notes(SIZE_MAX, nullptr);
  trace::recorder repeater(notes, recorder_->next_id());
  for (const auto& [id, name] : names)
    repeater.record_event("name", to_string(id), name, trace_time());
  if (!machine_note_.empty())
    repeater.record_event("state_machine", "", machine_note_, trace_time());
  repeater.flush();
  for (const auto& chunk : notes.chunks())
    records += chunk;
  trace::write_new_file(path, header_, records, trace_time());
}

void node_trace::write(std::string_view records) {
  if (buffer_ && !is_ending_) // a saved trace gets an `end` record of its own
    buffer_->write(records);
  if (const auto problem = has_stopped_ ? "" : file_->try_write(records); !problem.empty())
    stop(problem);
}

/// The tools take an `unknown` record to mean that they cannot tell what the node has done since.
void node_trace::stop(const std::string& reason) {
  if (has_stopped_.exchange(true))
    return;
  if (!buffer_)
    recorder_->pause();
  log_(log_level::warning, "tracing has stopped: " + reason);
  file_->write_last_line(fmt::format(R"({{"event":"unknown","id":{},"at":{},"replica":"{}","text":"{}"}})",
                                     recorder_->next_id(), trace_time().since_start.count(), id_,
                                     "tracing has stopped, because the file has failed or was too slow"));
}

void node_trace::record_exit(const std::string& reason) {
  if (!recorder_)
    return;
  recorder_->record_event("exit", id_, reason, trace_time());
  recorder_->pause();
}

void node_trace::flush() {
  if (file_ && !has_stopped_ && !file_->flush_for(file_timeout))
    stop(file_->path() + ": does not respond");
}

void node_trace::finish() {
  if (!file_)
    return;
  recorder_->with_sink_locked([this] { is_ending_ = true; });
  recorder_->end(trace_time());
  if (const auto error = file_->error(); !error.empty())
    stop(error);
  file_->close_soon();
  if (!file_->flush_for(std::chrono::seconds(1)))
    abandon(std::move(file_));
  else if (const auto error = file_->error(); !error.empty() && !has_stopped_)
    log_(log_level::warning, "the trace is incomplete: " + error);
  file_.reset();
}

} // namespace troupe::actors
