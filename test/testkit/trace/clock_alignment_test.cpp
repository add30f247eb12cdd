// The files of three machines whose clocks differ must be read like those of one machine.

#include "testkit/trace/reader.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <random>

namespace troupe::test::clock_alignment_test {

namespace {

constexpr std::int64_t us = 1'000, ms = 1'000 * us, second = 1'000 * ms, hour = 3'600 * second;

/// Something happens to each machine in the middle of the run.
struct machine {
  double ppm = 0;
  std::int64_t jump = 0;       ///< its clock jumps ahead
  std::int64_t suspension = 0; ///< it is suspended, and its clock stands still
  double added_ppm = 0;        ///< NTP changes its clock's rate
};

/// 0000 leads. It sends 2,000 rounds of appends, and some commit notices that are the same every time.
class cluster_trace {
 public:
  cluster_trace(std::array<machine, 3> machines, std::int64_t length) : machines_(machines), length_(length) {
    constexpr std::int64_t rounds = 2'000;
    for (std::int64_t round = 1; round < rounds; ++round)
      for (const std::size_t follower : {1U, 2U}) {
        const auto at = round * (length / rounds);
        if (when_running(0, at) != at)
          continue;
        const auto numbered = [&](std::string_view type) {
          return fmt::format(R"({{"type":"{}","sequence":{}{}}})", type, round, follower);
        };
        const bool is_lost = round % 500 == 0;
        const auto arrival = send(0, follower, at, numbered("append_request"), is_lost);
        if (!is_lost)
          send(follower, 0, arrival + 10 * us, numbered("append_accepted"));
        if (round % 10 == 5 && when_running(follower, at + ms) == at + ms)
          send(0, follower, at + us, fmt::format(R"({{"type":"commit_notice","commit":{}}})", follower));
      }
  }

  /// Checks the losses, the links between the files, and how long each message seems to have taken.
  void check(std::int64_t tolerance) const {
    const trace::timeline run({file(0), file(1), file(2)});
    CHECK(std::ranges::count(run.records(), "lost", &trace::trace_record::outcome) == losses_);
    std::size_t mislinked = 0;
    std::int64_t worst_error = 0;
    for (const auto& [sending, receipt, delay] : messages_) {
      const auto &sent = *run.find(sending), &received = *run.find(receipt);
      mislinked += received.cause == sending ? 0U : 1U;
      worst_error = std::max(worst_error, std::abs(received.begin - sent.begin - delay));
    }
    CHECK(mislinked == 0);
    CHECK(worst_error <= tolerance);
  }

 private:
  struct message {
    std::uint64_t sending, receipt; ///< ids in the timeline
    std::int64_t delay;
  };

  std::int64_t middle() const { return length_ / 2 + length_ / 5'000; } // between two rounds

  std::int64_t when_running(std::size_t id, std::int64_t at) const {
    return at < middle() ? at : std::max(at, middle() + machines_.at(id).suspension);
  }

  std::int64_t clock_of(std::size_t id, std::int64_t at) const {
    const auto& own = machines_.at(id);
    const auto drift = own.ppm * static_cast<double>(at) +
                       own.added_ppm * static_cast<double>(std::max<std::int64_t>(0, at - middle()));
    return static_cast<std::int64_t>(1 + id * id) * 100 * hour + at + std::llround(drift / 1e6) +
           (at < middle() ? 0 : own.jump - own.suspension);
  }

  std::uint64_t add(std::size_t id, std::int64_t at, std::string_view type, const std::string& content) {
    auto& own = lines_.at(id);
    const auto time = clock_of(id, at);
    own.emplace_back(time, fmt::format(R"({{"event":"message","id":{0},"cause":{1},"replica":"000{2}",)"
                                       R"("to":"network","type":"{3}","content":{4},"sent":{5},"begin":{5},)"
                                       R"("end":{5}}})",
                                       own.size() + 1, type == "received" ? own.size() : 0, id, type, content,
                                       time));
    return id * 1'000'000'000 + own.size();
  }

  /// Returns the time of arrival.
  std::int64_t send(std::size_t from, std::size_t to, std::int64_t at, const std::string& content,
                    bool is_lost = false) {
    at = when_running(from, at);
    const auto sending = add(from, at, "outbound",
                             fmt::format(R"({{"messages":[{{"to":"000{}","message":{}}}]}})", to, content));
    losses_ += is_lost ? 1 : 0;
    const auto arrival = when_running(to, at + 20 * us + static_cast<std::int64_t>(random_() % (60 * us)));
    if (!is_lost) {
      messages_.push_back({sending, add(to, arrival, "datagram", "{}"), arrival - at});
      add(to, arrival, "received", fmt::format(R"({{"from":"000{}","message":{}}})", from, content));
    }
    return arrival;
  }

  trace::recording file(std::size_t id) const {
    auto text = fmt::format(R"({{"event":"header","format":4,"mode":"real","replica":"000{0}","clock":"{0}",)"
                            R"("members":["0000","0001","0002"],"began":{1}}})"
                            "\n"
                            R"({{"event":"start","id":999998,"at":{1}}})"
                            "\n",
                            id, clock_of(id, 0));
    auto lines = lines_.at(id);
    std::ranges::stable_sort(lines, {}, [](const auto& line) { return line.first; });
    for (const auto& [time, line] : lines)
      text += line + '\n';
    return trace::read(text + fmt::format(R"({{"event":"end","id":999999,"at":{}}})", clock_of(id, length_)));
  }

  std::array<machine, 3> machines_;
  std::int64_t length_;
  std::mt19937 random_;
  std::array<std::vector<std::pair<std::int64_t, std::string>>, 3> lines_;
  std::vector<message> messages_;
  std::ptrdiff_t losses_ = 0;
};

} // namespace

TEST_CASE("clocks: drifts of up to 500 ppm lose no message, in a second or in an hour") {
  for (const auto length : {second, hour})
    for (const double ppm : {20.0, -500.0}) {
      CAPTURE(length);
      CAPTURE(ppm);
      cluster_trace({machine{ppm}, machine{-ppm}, machine{ppm / 3}}, length).check(20 * us);
    }
}

TEST_CASE("clocks: a clock may jump ahead or stand still, also that of the first file") {
  for (const auto length : {second, hour})
    for (const std::size_t stepping : {0U, 2U})
      for (const bool is_suspended : {false, true}) {
        CAPTURE(length);
        CAPTURE(stepping);
        CAPTURE(is_suspended);
        std::array machines{machine{100}, machine{-500}, machine{500}};
        (is_suspended ? machines.at(stepping).suspension : machines.at(stepping).jump) = length / 20;
        // A message that waits for a suspended machine is off by its share of the drift.
        cluster_trace(machines, length).check(20 * us + (is_suspended ? length / 20 / 1'000 : 0));
      }
}

TEST_CASE("clocks: a clock may change its rate") {
  // The change shows only once a message would arrive before it is sent, so the error can reach its delay.
  cluster_trace({machine{}, machine{.ppm = 30, .added_ppm = -25}, machine{.added_ppm = 500}}, hour)
      .check(80 * us);
}

} // namespace troupe::test::clock_alignment_test
