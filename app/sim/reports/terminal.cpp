#include "app/sim/reports/terminal.hpp"

#include "app/print.hpp"
#include "protocol/utf8.hpp"

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <fmt/format.h>
#include <string_view>
#include <sys/ioctl.h>
#include <unistd.h>

namespace troupe::sim {

namespace {

constexpr std::size_t bar_width = 30;
constexpr std::size_t default_columns = 80;
constexpr auto redraw_interval = std::chrono::milliseconds(100);

bool is_terminal(int descriptor) {
  const char* term = std::getenv("TERM");
  return isatty(descriptor) == 1 && !(term && std::string_view(term) == "dumb");
}

std::size_t columns() {
  winsize size{};
  return ioctl(STDERR_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col > 0 ? size.ws_col : default_columns;
}

void print(const std::string& text) {
  std::fwrite(text.data(), 1, text.size(), stderr);
  std::fflush(stderr);
}

} // namespace

bool use_colour(int descriptor) {
  const char* no_colour = std::getenv("NO_COLOR");
  return is_terminal(descriptor) && !(no_colour && *no_colour);
}

terminal::terminal(std::size_t runs)
    : interactive_(is_terminal(STDERR_FILENO)), colour_(use_colour(STDERR_FILENO)), runs_(runs) {}

terminal::~terminal() { clear_progress(); }

void terminal::line(const std::string& text, bool dim) {
  const std::lock_guard lock(mutex_);
  clear_progress();
  const auto shown = app::shown(app::lines{text});
  print(dim && colour_ ? fmt::format("\033[2m{}\033[0m\n", shown) : shown + "\n");
  draw();
}

void terminal::progress(std::size_t run, const run_progress& state) {
  if (!interactive_)
    return;
  const std::lock_guard lock(mutex_);
  active_[run] = state;
  clear_progress();
  draw();
}

void terminal::finished(std::size_t run) {
  const std::lock_guard lock(mutex_);
  ++done_;
  active_.erase(run);
}

void terminal::count(bool passed) {
  const std::lock_guard lock(mutex_);
  counting_ = true;
  ++done_;
  failed_ += passed ? 0 : 1;
  const auto now = std::chrono::steady_clock::now();
  if (now - last_redraw_ < redraw_interval)
    return;
  last_redraw_ = now;
  clear_progress();
  draw();
}

void terminal::show(std::string text) {
  const std::lock_guard lock(mutex_);
  text_ = std::move(text);
  clear_progress();
  draw();
}

void terminal::end_progress() {
  const std::lock_guard lock(mutex_);
  counting_ = false;
  active_.clear();
  text_.clear();
  clear_progress();
}

std::string terminal::counts() const {
  const auto filled = done_ * bar_width / std::max<std::size_t>(runs_, 1);
  const auto seconds = in_seconds(std::chrono::steady_clock::now() - start_time_);
  return fmt::format("[{}{}] {}/{} runs, {:.1f} runs/s, {} failed", std::string(filled, '#'),
                     std::string(bar_width - filled, '-'), done_, runs_,
                     static_cast<double>(done_) / std::max(seconds, 1e-3), failed_);
}

std::string terminal::bar(const run_progress& state) const {
  const auto fraction = std::clamp(in_seconds(state.elapsed) / in_seconds(state.total), 0.0, 1.0);
  const auto filled = static_cast<std::size_t>(fraction * static_cast<double>(bar_width));
  const auto left = std::max(in_seconds(state.total - state.elapsed), 0.0);
  return fmt::format("[{}{}] {} {:.0f} s, {:.0f} s left, leader {}", std::string(filled, '#'),
                     std::string(bar_width - filled, '-'), state.scenario, in_seconds(state.elapsed), left,
                     state.leader == no_replica ? "unknown" : to_string(state.leader));
}

std::string terminal::status() const {
  if (!text_.empty())
    return text_;
  if (counting_)
    return counts();
  std::string text = fmt::format("{}/{} ", done_, runs_);
  if (active_.size() == 1)
    return text + bar(active_.begin()->second);
  for (const auto& [run, state] : active_)
    text += fmt::format("{} {:.0f}/{:.0f} s ({})  ", state.scenario, in_seconds(state.elapsed),
                        in_seconds(state.total),
                        state.leader == no_replica ? "no leader" : to_string(state.leader));
  return text;
}

void terminal::draw() {
  if (!interactive_ || (active_.empty() && !counting_ && text_.empty()))
    return;
  // Truncate, because a wrapped line cannot be cleared.
  const auto text = app::shown(status());
  print(text.substr(0, utf8_boundary(text, std::min(text.size(), columns() - 1))));
  drawn_ = true;
}

void terminal::clear_progress() {
  if (drawn_)
    print("\r\033[K");
  drawn_ = false;
}

} // namespace troupe::sim
