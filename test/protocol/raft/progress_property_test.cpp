// Invariants of raft::progress under arbitrary sequences of sends and responses.

#include "protocol/raft/options.hpp"
#include "protocol/raft/progress.hpp"
#include "test/support/property.hpp"

namespace troupe::test::progress_property_test {

using namespace std::chrono_literals;

namespace {

raft::options small_window() {
  raft::options opts;
  opts.max_inflight_messages = 6;
  opts.max_append_bytes = 1'024;
  opts.max_inflight_bytes = 4'000;
  return opts;
}

/// Applies random leader operations to a progress.
struct progress_fixture {
  raft::options opts = small_window();
  raft::progress progress;
  instant now{1s};
  std::uint64_t sequence = 0;

  progress_fixture() { progress.next = {1}; }

  void random_step() {
    now = now + duration(*rc::gen::inRange<std::int64_t>(0, 5'000'000));
    switch (*rc::gen::weightedElement<int>({{4, 0}, {3, 1}, {2, 2}})) {
    case 0:
      progress.on_sent({{++sequence}, now, progress.next - 1, *rc::gen::inRange<std::size_t>(0, 1'024)},
                       opts);
      break;
    case 1: // a response that may be stale, duplicated or unknown
      progress.on_response({*rc::gen::inRange<std::uint64_t>(0, sequence + 3)}, now);
      break;
    default:
      progress.raise_match({*rc::gen::inRange<std::uint64_t>(0, 50)});
    }
  }
};

std::size_t sum_inflight_bytes(const raft::progress& progress) {
  std::size_t sum = 0;
  for (const auto& message : progress.inflights)
    sum += message.bytes;
  return sum;
}

} // namespace

TEST_SUITE_BEGIN("progress: properties");

TEST_CASE("pitfall 12: match never decreases and next exceeds it for any responses") {
  check_property("match and next", [] {
    progress_fixture fixture;
    const auto steps = *rc::gen::inRange(1, 80);
    for (int i = 0; i < steps; ++i) {
      const auto before = fixture.progress.match;
      fixture.random_step();
      RC_ASSERT(fixture.progress.match >= before);
      RC_ASSERT(fixture.progress.next > fixture.progress.match);
    }
  });
}

TEST_CASE("pitfall 17: in-flight messages are bounded and their bytes are counted correctly") {
  check_property("inflights", [] {
    progress_fixture fixture;
    const auto steps = *rc::gen::inRange(1, 80);
    for (int i = 0; i < steps; ++i) {
      fixture.random_step();
      const auto& inflights = fixture.progress.inflights;
      RC_ASSERT(inflights.size() <= fixture.opts.max_inflight_messages);
      RC_ASSERT(fixture.progress.inflight_bytes == sum_inflight_bytes(fixture.progress));
      RC_ASSERT(std::is_sorted(inflights.begin(), inflights.end(),
                               [](const auto& a, const auto& b) { return a.sequence < b.sequence; }));
      RC_ASSERT(fixture.progress.window_is_full(fixture.opts) ==
                (inflights.size() >= fixture.opts.max_inflight_messages ||
                 fixture.progress.inflight_bytes >= fixture.opts.max_inflight_bytes));
    }
  });
}

TEST_CASE("pitfall 20: a response counts once, with the send time of its request") {
  check_property("on_response", [] {
    progress_fixture fixture;
    const auto steps = *rc::gen::inRange(1, 40);
    for (int i = 0; i < steps; ++i)
      fixture.random_step();
    const sequence_number sequence{*rc::gen::inRange<std::uint64_t>(0, fixture.sequence + 3)};
    const auto sent = std::find_if(fixture.progress.inflights.begin(), fixture.progress.inflights.end(),
                                   [&](const auto& message) { return message.sequence == sequence; });
    const bool is_in_flight = sent != fixture.progress.inflights.end();
    const auto sent_at = is_in_flight ? sent->sent_at : instant{};
    const auto before = fixture.progress.acked_sequence;
    const auto found = fixture.progress.on_response(sequence, fixture.now);
    RC_ASSERT(found.has_value() == is_in_flight);
    RC_ASSERT(fixture.progress.acked_sequence == (is_in_flight ? std::max(before, sequence) : before));
    if (is_in_flight)
      RC_ASSERT(fixture.progress.acked_sent_at >= sent_at);
    RC_ASSERT_FALSE(fixture.progress.on_response(sequence, fixture.now).has_value());
  });
}

TEST_CASE("a follower is probed until it accepts, and again after it rejects") {
  using enum raft::progress_state;
  const raft::options opts;
  raft::progress progress;
  progress.next = {8};
  progress.on_sent({{1}, instant{1s}, {7}}, opts);
  progress.raise_match({0});
  CHECK(progress.state == probe);
  CHECK(progress.first_unacked_index() == log_index{8});

  progress.raise_match({3});
  CHECK(progress.state == replicate);
  CHECK(progress.first_unacked_index() == log_index{4});

  progress.become_probe({2});
  CHECK(progress.state == probe);
  CHECK(progress.next == log_index{4});
  CHECK(progress.inflights.empty());
  progress.raise_match({3}); // a duplicate of the earlier response
  CHECK(progress.state == probe);
}

TEST_CASE("only the installation of a snapshot resumes appends") {
  raft::progress progress;
  progress.become_snapshot(std::make_shared<raft::snapshot>(raft::snapshot{{9}, {1}, {}, nullptr}));
  progress.raise_match({3});
  progress.become_probe({4});
  CHECK(progress.state == raft::progress_state::snapshot);

  progress.finish_snapshot();
  CHECK(progress.state == raft::progress_state::replicate);
  CHECK(progress.match == log_index{9});
  CHECK(progress.next == log_index{10});
  CHECK(progress.in_transit.snapshot == nullptr);
}

TEST_CASE("retries back off up to the heartbeat interval") {
  check_property("retry_at", [] {
    raft::options opts;
    raft::progress progress;
    const auto samples = *rc::gen::container<std::vector<std::int64_t>>(rc::gen::inRange(0, 300'000'000));
    for (const auto sample : samples)
      progress.rtt.add(duration(sample));
    progress.last_sent = instant{1s};
    auto before = progress.last_sent;
    for (progress.retries = 0; progress.retries < 40; ++progress.retries) {
      const auto at = progress.retry_at(opts);
      RC_ASSERT(at >= before);
      RC_ASSERT(at > progress.last_sent);
      RC_ASSERT(at <= progress.last_sent + opts.heartbeat_interval);
      before = at;
    }
    RC_ASSERT(before == progress.last_sent + opts.heartbeat_interval);
  });
}

TEST_CASE("a constant round-trip time never causes a timeout") {
  check_property("late_at", [] {
    raft::options opts;
    raft::progress progress;
    const duration rtt(*rc::gen::inRange<std::int64_t>(0, 300'000'000));
    const auto samples = *rc::gen::inRange(1, 50);
    for (int i = 0; i < samples; ++i)
      progress.rtt.add(rtt);
    progress.on_sent({{1}, instant{1s}, {}}, opts);
    RC_ASSERT_FALSE(progress.is_late(instant{1s} + rtt, opts));
    RC_ASSERT(progress.is_late(instant{1s} + opts.heartbeat_interval, opts));
  });
}

TEST_SUITE_END();

} // namespace troupe::test::progress_property_test
