#include "server/common/logging.hpp"

#include "actors/json/writer.hpp"
#include "protocol/quote.hpp"
#include "protocol/utf8.hpp"

#include <poll.h>
#include <spdlog/async.h>
#include <spdlog/sinks/base_sink.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <csignal>
#include <thread>

namespace troupe::common {

namespace {

// Together, these two bound the memory of the lines that wait.
constexpr std::size_t max_queued_lines = 1'024;
constexpr std::size_t max_message_bytes = 16 << 10;

// flush_log() compares these counters, because a signal handler cannot take the lock of the queue.
constinit std::atomic<std::uint64_t> submitted_lines = 0;
constinit std::atomic<std::uint64_t> finished_lines = 0; ///< Counts written lines and reported drops.

/// The handlers of these signals call flush_log(), which would wait in vain on the thread that writes.
void block_termination_signals() {
  sigset_t signals;
  ::sigemptyset(&signals);
  ::sigaddset(&signals, SIGTERM);
  ::sigaddset(&signals, SIGINT);
  ::pthread_sigmask(SIG_BLOCK, &signals, nullptr);
}

/// The pool is never destroyed, because its destructor would join a thread that may be blocked forever.
const std::shared_ptr<spdlog::details::thread_pool>& log_pool() {
  static const auto* const pool = new auto(
      std::make_shared<spdlog::details::thread_pool>(max_queued_lines, 1, block_termination_signals));
  return *pool;
}

/// Bypasses stdio, whose lock a blocked thread would still hold when the process exits. Errors are ignored,
/// because the server must keep running when its terminal or log collector is gone.
void write_to_stderr(std::string_view bytes) {
  while (!bytes.empty()) {
    pollfd writable{STDERR_FILENO, POLLOUT, 0};
    if (const auto count = ::write(STDERR_FILENO, bytes.data(), bytes.size()); count > 0)
      bytes.remove_prefix(static_cast<std::size_t>(count));
    else if (count < 0 && errno == EAGAIN)
      ::poll(&writable, 1, -1);
    else if (count == 0 || errno != EINTR)
      return;
  }
}

/// Turns a message into the part of a line that follows the time and the level.
using message_encoder = std::function<std::string(const std::string&)>;

/// Writes lines, and reports a gap before the first line that follows it. Runs on the thread of the pool.
class gap_reporting_sink final : public spdlog::sinks::base_sink<std::mutex> {
 public:
  explicit gap_reporting_sink(message_encoder encode) : encode_(std::move(encode)) {}

 private:
  void sink_it_(const spdlog::details::log_msg& message) override {
    static std::uint64_t reported_drops = 0; // All sinks share the queue and its thread.
    const auto drops = dropped_log_lines() - reported_drops;
    if (drops > 0) {
      const auto notice = encode_(std::to_string(drops) + " log lines were dropped");
      write({message.time, {}, message.logger_name, spdlog::level::warn, notice});
      reported_drops += drops;
    }
    write(message);
    finished_lines += drops + 1;
  }
  void flush_() override {}

  void write(const spdlog::details::log_msg& message) {
    spdlog::memory_buf_t line;
    formatter_->format(message, line);
    write_to_stderr({line.data(), line.size()});
  }

  message_encoder encode_;
};

spdlog::level::level_enum to_spdlog(actors::log_level level) {
  constexpr spdlog::level::level_enum levels[] = {spdlog::level::err, spdlog::level::warn,
                                                  spdlog::level::info, spdlog::level::debug};
  return levels[static_cast<std::size_t>(level)];
}

std::string to_json_string(const std::string& text) {
  std::string quoted;
  json::json_writer(quoted).string(text);
  return quoted;
}

} // namespace

std::function<void(actors::log_level, const std::string&)>
make_logger(actors::log_level threshold, log_format format, const std::string& node) {
  const message_encoder encode = [format, prefix = "\"node\":" + to_json_string(node) +
                                                   ",\"message\":"](const std::string& text) {
    const auto message = text.size() > max_message_bytes
                             ? text.substr(0, utf8_boundary(text, max_message_bytes)) + "..."
                             : text;
    return format == log_format::json ? prefix + to_json_string(message) : printable(message, message.size());
  };
  const auto logger =
      std::make_shared<spdlog::async_logger>("troupe", std::make_shared<gap_reporting_sink>(encode),
                                             log_pool(), spdlog::async_overflow_policy::overrun_oldest);
  logger->set_pattern(format == log_format::json ? R"({"time":"%Y-%m-%dT%H:%M:%S.%eZ","level":"%l",%v})"
                                                 : "%Y-%m-%dT%H:%M:%SZ %l: %v",
                      spdlog::pattern_time_type::utc);
  logger->set_level(to_spdlog(threshold));
  // The default handler writes to standard error on the calling thread.
  logger->set_error_handler([](const std::string&) {});
  return [logger, encode](actors::log_level level, const std::string& text) {
    if (!logger->should_log(to_spdlog(level)))
      return;
    const auto message = encode(text);
    ++submitted_lines;
    logger->log(to_spdlog(level), spdlog::string_view_t(message));
  };
}

std::uint64_t dropped_log_lines() { return log_pool()->overrun_counter(); }

void flush_log() {
  using namespace std::chrono_literals;
  const auto deadline = std::chrono::steady_clock::now() + 1s;
  const auto target = submitted_lines.load();
  while (finished_lines < target && std::chrono::steady_clock::now() < deadline)
    std::this_thread::sleep_for(1ms);
}

} // namespace troupe::common
