// A TCP proxy that adds latency between processes on one machine. It needs neither root nor netem.
//
//   delay_proxy ROUND_TRIP_MS LISTEN_PORT:TARGET_PORT...
//
// Each direction is delayed by half the round trip. The kernel acknowledges packets at once, so TCP's own
// handshake and congestion control do not see the delay.

#include "server/test/bench/support.hpp"

#include <poll.h>
#include <sys/prctl.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdio>
#include <deque>
#include <list>
#include <vector>

namespace troupe::bench {
namespace {

using clock = std::chrono::steady_clock;
using namespace std::chrono_literals;

/// Bytes in flight in each direction of a connection. Like a TCP window, this slows a sender down.
constexpr std::size_t window = std::size_t{32} << 20;

/// One direction of a connection.
class delay_line {
 public:
  delay_line(int source, int sink, clock::duration delay) : source_(source), sink_(sink), delay_(delay) {}

  /// Whether the end of the stream has been delivered, or the sink has failed.
  bool is_finished() const { return is_finished_; }

  /// What to wait for: input, or room in a sink that was full. poll() ignores a negative descriptor.
  pollfd source_event() const { return {is_reading_ && in_flight_ < window ? source_ : -1, POLLIN, 0}; }
  pollfd sink_event() const { return {is_sink_full_ ? sink_ : -1, POLLOUT, 0}; }

  clock::time_point next_delivery() const {
    return chunks_.empty() || is_sink_full_ ? clock::time_point::max() : chunks_.front().due;
  }

  void receive() {
    static std::array<char, std::size_t{256} << 10> buffer;
    const auto result = ::recv(source_, buffer.data(), buffer.size(), MSG_DONTWAIT);
    if (result < 0 && errno == EAGAIN)
      return;
    is_reading_ = result > 0;
    const auto size = is_reading_ ? static_cast<std::size_t>(result) : 0;
    chunks_.push_back({clock::now() + delay_, std::string(buffer.data(), size)});
    in_flight_ += size;
  }

  void deliver() {
    is_sink_full_ = false;
    while (next_delivery() <= clock::now()) {
      auto& bytes = chunks_.front().bytes;
      if (bytes.empty())
        return finish();
      const auto sent = ::send(sink_, bytes.data(), bytes.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
      if (sent < 0 && errno != EAGAIN)
        return finish();
      const auto size = sent < 0 ? 0 : static_cast<std::size_t>(sent);
      in_flight_ -= size;
      is_sink_full_ = !bytes.erase(0, size).empty();
      if (!is_sink_full_)
        chunks_.pop_front();
    }
  }

 private:
  struct chunk {
    clock::time_point due;
    std::string bytes; ///< empty for the end of the stream
  };

  void finish() {
    ::shutdown(sink_, SHUT_WR);
    chunks_.clear();
    is_reading_ = false;
    is_finished_ = true;
  }

  int source_;
  int sink_;
  clock::duration delay_;
  std::deque<chunk> chunks_;
  std::size_t in_flight_ = 0;
  bool is_reading_ = true;
  bool is_sink_full_ = false;
  bool is_finished_ = false;
};

struct route {
  loopback_socket listener;
  std::uint16_t target_port = 0;
};

struct connection {
  loopback_socket client;
  loopback_socket target;
  std::array<delay_line, 2> lines;
};

class proxy {
 public:
  explicit proxy(clock::duration round_trip) : delay_(round_trip / 2) {}

  /// The argument is LISTEN_PORT:TARGET_PORT.
  void add_route(std::string_view ports) {
    const auto colon = ports.find(':');
    if (colon == std::string_view::npos)
      throw std::invalid_argument("expected LISTEN_PORT:TARGET_PORT, not " + std::string(ports));
    routes_.push_back({{}, parse_number<std::uint16_t>(ports.substr(colon + 1))});
    routes_.back().listener.listen(parse_number<std::uint16_t>(ports.substr(0, colon)));
  }

  [[noreturn]] void run() {
    for (;;) {
      wait();
      handle_events();
      connections_.remove_if(
          [](const connection& each) { return each.lines[0].is_finished() && each.lines[1].is_finished(); });
    }
  }

 private:
  /// Fills `events_` with two entries for each line, and then one for each route.
  void wait() {
    events_.clear();
    auto wake_up = clock::now() + 1s;
    for (const auto& each : connections_) {
      for (const auto& line : each.lines) {
        events_.push_back(line.source_event());
        events_.push_back(line.sink_event());
        wake_up = std::min(wake_up, line.next_delivery());
      }
    }
    for (const auto& each : routes_)
      events_.push_back({each.listener.descriptor(), POLLIN, 0});
    const auto remaining = std::max<std::chrono::nanoseconds>(wake_up - clock::now(), 0ns);
    const timespec timeout{remaining / 1s, (remaining % 1s).count()};
    checked(::ppoll(events_.data(), events_.size(), &timeout, nullptr), "ppoll");
  }

  void handle_events() {
    auto event = events_.begin();
    for (auto& each : connections_) {
      for (auto& line : each.lines) {
        if (event->revents != 0)
          line.receive();
        line.deliver();
        event += 2;
      }
    }
    for (const auto& each : routes_) {
      if (event->revents != 0)
        accept(each);
      ++event;
    }
  }

  void accept(const route& from) {
    auto client = from.listener.accept();
    loopback_socket target;
    if (!target.connect(from.target_port))
      return;
    delay_line outward(client.descriptor(), target.descriptor(), delay_);
    delay_line back(target.descriptor(), client.descriptor(), delay_);
    connections_.push_back({std::move(client), std::move(target), {std::move(outward), std::move(back)}});
  }

  clock::duration delay_;
  std::vector<route> routes_;
  std::list<connection> connections_;
  std::vector<pollfd> events_;
};

} // namespace
} // namespace troupe::bench

int main(int argc, char** argv) try {
  using namespace troupe::bench;
  if (argc < 3)
    throw std::invalid_argument("usage: delay_proxy ROUND_TRIP_MS LISTEN_PORT:TARGET_PORT...");
  ::prctl(PR_SET_TIMERSLACK, 1UL); // By default, a timer may fire 50 microseconds late.
  proxy delaying{std::chrono::milliseconds(parse_number<std::uint16_t>(argv[1]))};
  for (int i = 2; i < argc; ++i)
    delaying.add_route(argv[i]);
  delaying.run();
} catch (const std::exception& error) {
  std::fprintf(stderr, "delay_proxy: %s\n", error.what());
  return 2;
}
