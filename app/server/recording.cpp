#include "app/server/recording.hpp"

#include "actors/network/background.hpp"

#include <boost/asio/post.hpp>
#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <utility>

namespace troupe::app {

namespace {

constexpr std::size_t most_bytes = 64 << 20;
/// Records are about three times larger as JSON, and a full disk would stop the server.
constexpr std::uintmax_t least_free_bytes = 4 * most_bytes;
/// Longer requests are clamped.
constexpr duration longest = std::chrono::minutes(1);
/// Lets every thread finish the message that it was handling when the recording ended.
constexpr auto end_of_all_turns = std::chrono::milliseconds(100);

instant now() { return {std::chrono::steady_clock::now().time_since_epoch()}; }

/// Processes with the same boot id share a monotonic clock.
std::string name_of_clock() {
  std::string id;
  std::ifstream("/proc/sys/kernel/random/boot_id") >> id;
  return id;
}

} // namespace

recording::recording(asio::io_context& io, trace::recorder& recorder, std::string directory)
    : recorder_(recorder), directory_(std::move(directory)), io_(io), timer_(io) {}

recording::~recording() {
  is_unwanted_ = true;
  recorder_.stop();
  if (writer_.joinable())
    writer_.join();
}

std::string recording::obstacle() const {
  if (then_)
    return "a trace is already in progress";
  if (directory_.empty())
    return "no data directory to write the trace to";
  std::error_code error;
  const auto space = std::filesystem::space(directory_, error);
  return error || space.available < least_free_bytes ? "less than 256 MB of free disk space" : "";
}

void recording::begin(duration length, trace::header about, when_done then) {
  if (auto why_not = obstacle(); !why_not.empty())
    return then("", std::move(why_not));
  then_ = std::move(then);
  header_ = std::move(about);
  header_.began = now();
  header_.clock = name_of_clock();
  draft_ = std::make_unique<trace::draft>(most_bytes, [this] { recorder_.pause(); });
  recorder_.begin(*draft_, header_.replica, header_.began);
  after(std::min(length, longest), &recording::pause);
}

void recording::after(duration d, void (recording::*what)()) {
  timer_.expires_after(d);
  timer_.async_wait([this, what](boost::system::error_code cancelled) {
    if (!cancelled)
      (this->*what)();
  });
}

void recording::pause() {
  recorder_.pause();
  ended_at_ = now();
  after(end_of_all_turns, &recording::stop);
}

void recording::stop() {
  recorder_.stop();
  writer_ = std::thread([this] { write(); });
}

/// Runs on the writer thread.
void recording::write() {
  net::give_way();
  auto path = fmt::format("{}/trace-{}.jsonl", directory_, header_.replica);
  std::string trouble = draft_->is_full() ? "(truncated: trace buffer full)" : "";
  try {
    trace::file file(path, header_);
    for (const auto& piece : draft_->pieces())
      if (!is_unwanted_)
        file.take(piece);
    trace::recorder(file).end(ended_at_);
    if (auto error = file.error(); !error.empty())
      trouble = std::move(error);
  } catch (const std::exception& error) {
    path.clear();
    trouble = error.what();
  }
  asio::post(io_, [this, path, trouble] {
    writer_.join();
    draft_.reset();
    std::exchange(then_, nullptr)(path, trouble);
  });
}

} // namespace troupe::app
