#include "server/app/monitoring/recording.hpp"

#include "actors/disk/volume_space.hpp"
#include "actors/trace/real_clock.hpp"

#include <boost/asio/post.hpp>
#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace troupe::app {

namespace {

constexpr std::size_t max_trace_bytes = 64 << 20;
/// Records are about three times larger as JSON, and a full disk would stop the log.
constexpr std::uintmax_t min_free_bytes = 4 * max_trace_bytes;
/// Longer requests are clamped.
constexpr duration max_trace_duration = std::chrono::minutes(1);
/// Lets every thread finish the message that it was handling when the recording ended.
constexpr auto quiesce_delay = std::chrono::milliseconds(100);

instant now() { return {std::chrono::steady_clock::now().time_since_epoch()}; }

} // namespace

recording::recording(asio::io_context& io, trace::recorder& recorder, std::string directory)
    : recorder_(recorder), directory_(std::move(directory)), io_(io), timer_(io) {}

recording::~recording() {
  cancelled_ = true;
  recorder_.stop();
  if (writer_.joinable())
    writer_.join();
}

std::string recording::check_preconditions() const {
  if (on_done_)
    return "a trace is already in progress";
  if (directory_.empty())
    return "no data directory to write the trace to";
  const auto space = disk::volume_space(directory_);
  return space && space->available < min_free_bytes ? "less than 256 MB of free disk space" : "";
}

void recording::start(duration length, trace::header header, const member_names& names,
                      const std::string& file_name, done_callback on_done) {
  if (auto error = check_preconditions(); !error.empty())
    return on_done("", std::move(error));
  on_done_ = std::move(on_done);
  header.start_time = now();
  header_ = trace::with_clock(std::move(header));
  path_ = fmt::format("{}/{}", directory_, file_name);
  buffer_ = std::make_unique<trace::memory_sink>(max_trace_bytes, [this] { recorder_.pause(); });
  recorder_.begin(*buffer_, header_.replica, header_.start_time);
  header_.replicas = names.size();
  for (const auto& [id, name] : names) {
    header_.members.push_back(id);
    recorder_.record_event("name", to_string(id), name, now());
  }
  schedule(std::min(length, max_trace_duration), &recording::pause);
}

void recording::schedule(duration delay, void (recording::*step)()) {
  timer_.expires_after(delay);
  timer_.async_wait([this, step](boost::system::error_code cancelled) {
    if (!cancelled)
      (this->*step)();
  });
}

void recording::pause() {
  recorder_.pause();
  ended_at_ = now();
  schedule(quiesce_delay, &recording::stop);
}

void recording::stop() {
  recorder_.stop();
  writer_ = std::thread([this] { write(); });
}

/// Runs on the writer thread.
void recording::write() {
  auto path = path_;
  std::string error = buffer_->is_full() ? "(truncated: trace buffer full)" : "";
  try {
    trace::file_sink file(path, header_);
    for (const auto& chunk : buffer_->chunks())
      if (!cancelled_)
        file.write(chunk);
    trace::recorder(file).end(ended_at_);
    if (auto write_error = file.close(); !write_error.empty())
      error = std::move(write_error);
  } catch (const std::exception& exception) {
    path.clear();
    error = exception.what();
  }
  asio::post(io_, [this, path, error] {
    writer_.join();
    buffer_.reset();
    std::exchange(on_done_, nullptr)(path, error);
  });
}

} // namespace troupe::app
