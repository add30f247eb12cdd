// Replicas on CAF's thread pool in real time, to show that they do not depend on `loop_scheduler`.
//
// All waits are event-driven. The timeout only ends a test that hangs.

#include "actors/disk/memory_storage.hpp"
#include "actors/runtime/loop_scheduler.hpp"
#include "actors/trace/recorder.hpp"
#include "test/support/json_setup.hpp"
#include "testkit/trace/reader.hpp"

#include <doctest/doctest.h>

#include <condition_variable>
#include <deque>
#include <mutex>
#include <pthread.h>
#include <set>
#include <stdexcept>
#include <thread>

namespace troupe::test::threaded_replica_test {

using namespace std::chrono_literals;

namespace {

constexpr auto hang_timeout = 120s;

/// Three replicas on two threads. The test thread delivers their messages.
class threaded_group {
 public:
  threaded_group() {
    for (std::size_t i = 0; i < ids_.size(); ++i)
      members_.push_back(std::make_unique<member>(*this, i));
  }
  ~threaded_group() { stop(); }
  threaded_group(const threaded_group&) = delete;
  threaded_group& operator=(const threaded_group&) = delete;

  void send_request(const std::string& message) { push(message); }

  /// Delivers messages until the client receives a reply.
  std::string next_reply() {
    std::string reply;
    deliver_until([&] {
      if (replies_.empty())
        return false;
      reply = std::move(replies_.front());
      replies_.pop_front();
      return true;
    });
    return reply;
  }

  /// Delivers messages until all connected replicas agree on a leader, and returns its id.
  std::string await_leader() {
    std::string leader;
    deliver_until([&] {
      leader.clear();
      for (const auto& node : members_) {
        if (node->id == isolated_)
          continue;
        if (node->reported_leader.empty() || node->reported_leader == "FFFF" ||
            node->reported_leader == isolated_ || (!leader.empty() && leader != node->reported_leader))
          return false;
        leader = node->reported_leader;
      }
      return true;
    });
    return leader;
  }

  void isolate(const std::string& id) { isolated_ = id; }

  /// Returns the trace of all replicas. Stops them first, because a reply can arrive before its handler has
  /// been recorded.
  std::vector<trace::trace_record> stop_and_read_trace() {
    stop();
    std::string lines;
    recorder_.with_sink_locked([&] { lines = trace::print(ring_.records()); });
    return trace::read(format(trace::header{}) + lines).records;
  }

  std::uint64_t take_trace_id() { return recorder_.next_id(); }

  /// The fatal errors that replicas have reported.
  std::vector<std::string> fatal_errors() {
    const std::lock_guard lock(mutex_);
    return fatal_errors_;
  }

 private:
  struct member : json::transport {
    member(threaded_group& owner, std::size_t index) : group(owner), id(owner.ids_[index]) {
      auto peers = owner.ids_;
      peers.erase(peers.begin() + static_cast<std::ptrdiff_t>(index));
      raft::options raft;
      raft.seed = index + 1;
      raft.startup_delay = 10ms;
      raft.election_timeout_min = 300ms;
      raft.election_timeout_max = 900ms;
      raft.heartbeat_interval = 50ms;
      raft.lease = 250ms;
      actors::host host{.log = [](actors::log_level, const std::string&) {},
                        .fatal =
                            [&owner](const std::string& reason) {
                              const std::lock_guard lock(owner.mutex_);
                              owner.fatal_errors_.push_back(reason);
                            },
                        .recorder = &owner.recorder_};
      endpoint.emplace(id, peers, *this);
      replica = std::make_unique<actors::replica>(owner.system_.system(), endpoint->setup(disk, host, raft));
    }
    void send(std::string_view message) override { group.push(std::string(message)); }

    std::optional<test::json_setup> endpoint;
    threaded_group& group;
    std::string id;
    std::string reported_leader; ///< accessed only by the test thread
    actors::memory_storage disk;
    std::unique_ptr<actors::replica> replica;
  };

  void stop() {
    for (auto& node : members_)
      node->replica->stop();
    system_.system().await_all_actors_done();
  }

  void push(std::string message) {
    const std::lock_guard lock(mutex_);
    in_flight_.push_back(std::move(message));
    arrived_.notify_one();
  }

  template <class Condition>
  void deliver_until(Condition&& condition) {
    const auto deadline = std::chrono::steady_clock::now() + hang_timeout;
    while (!condition()) {
      std::unique_lock lock(mutex_);
      REQUIRE(arrived_.wait_until(lock, deadline, [&] { return !in_flight_.empty(); }));
      const auto message = std::move(in_flight_.front());
      in_flight_.pop_front();
      lock.unlock();
      deliver(message);
    }
  }

  void deliver(const std::string& message) {
    member* to = nullptr;
    bool lost = false;
    for (auto& node : members_) {
      if (node->id == field_of(message, "src")) {
        node->reported_leader = field_of(message, "leader");
        lost = node->id == isolated_;
      }
      if (node->id == field_of(message, "dst"))
        to = node.get();
    }
    if (to != nullptr && !lost && to->id != isolated_)
      to->replica->receive(message);
    else if (to == nullptr && field_of(message, "dst") != "FFFF")
      replies_.push_back(message);
  }

  const std::vector<std::string> ids_{"0000", "0001", "0002"};
  std::mutex mutex_; ///< guards `in_flight_` and `fatal_errors_`
  std::condition_variable arrived_;
  std::deque<std::string> in_flight_;
  std::vector<std::string> fatal_errors_;

  std::deque<std::string> replies_;
  std::string isolated_;
  trace::ring_sink ring_{std::size_t{64} << 20U};
  trace::recorder recorder_{ring_};
  actors::threaded_system system_{2};
  std::vector<std::unique_ptr<member>> members_;
};

/// Retries a request until it succeeds, and returns the reply's value.
std::string execute_with_retry(threaded_group& group, std::string leader, const std::string& operation,
                               int& next_mid, const std::string& value = "") {
  for (;;) {
    const auto mid = fmt::format("{}", next_mid++);
    group.send_request(operation == "put" ? put_message(leader, mid, "k", value)
                                          : get_message(leader, mid, "k"));
    auto reply = group.next_reply();
    while (field_of(reply, "MID") != mid) // skip replies to earlier requests
      reply = group.next_reply();
    if (field_of(reply, "type") == "ok")
      return field_of(reply, "value");
    leader = group.await_leader();
  }
}

} // namespace

TEST_CASE("threaded replicas: elect a leader, serve requests and fail over") {
  threaded_group group;
  int mid = 1;
  const auto first = group.await_leader();
  for (int i = 0; i < 50; ++i) {
    execute_with_retry(group, first, "put", mid, fmt::format("v{}", i));
    CHECK(execute_with_retry(group, first, "get", mid) == fmt::format("v{}", i));
  }
  const auto before = execute_with_retry(group, first, "get", mid);
  const auto leader = group.await_leader();
  group.isolate(leader);
  const auto second = group.await_leader();
  CHECK(second != leader);
  CHECK(execute_with_retry(group, second, "get", mid) == before);
  CHECK(group.fatal_errors().empty());
}

TEST_CASE("threaded replicas: concurrent requests get one reply each") {
  threaded_group group;
  const auto leader = group.await_leader();
  for (int i = 0; i < 300; ++i)
    group.send_request(put_message(leader, fmt::format("{}", i), fmt::format("k{}", i), "v"));
  std::set<std::string> replied;
  for (int i = 0; i < 300; ++i)
    replied.insert(field_of(group.next_reply(), "MID"));
  CHECK(replied.size() == 300);
  CHECK(group.fatal_errors().empty());
  // Every request was traced exactly once, regardless of the thread.
  std::set<std::uint64_t> ids;
  std::set<std::string> recorded;
  std::size_t messages = 0;
  for (const auto& record : group.stop_and_read_trace()) {
    ++messages;
    ids.insert(record.id);
    if (record.type == "client_request")
      recorded.insert(trace::parse(record.content)["id"]["MID"].text);
  }
  CHECK(ids.size() == messages);
  CHECK(recorded.size() == 300);
}

TEST_CASE("threaded replicas: shut down safely under load") {
  threaded_group group;
  const auto leader = group.await_leader();
  for (int i = 0; i < 300; ++i)
    group.send_request(put_message(leader, fmt::format("{}", i), fmt::format("k{}", i), "v"));
  group.next_reply();
}

TEST_CASE("threaded replicas: timers that outlive the actors do not use the recorder") {
  threaded_group group;
  group.await_leader();
  group.stop_and_read_trace();
  const auto id = group.take_trace_id();
  std::this_thread::sleep_for(1s); // longer than any election timeout
  CHECK(group.take_trace_id() == id + 1);
}

TEST_CASE("threaded replicas: failure to start a thread throws instead of hanging") {
  pthread_attr_t defaults;
  REQUIRE(pthread_getattr_default_np(&defaults) == 0);
  auto huge = defaults;
  REQUIRE(pthread_attr_setstacksize(&huge, std::size_t{1} << 46U) == 0);
  REQUIRE(pthread_setattr_default_np(&huge) == 0);
  CHECK_THROWS_WITH_AS(
      actors::threaded_system(2),
      doctest::Contains("cannot start a thread: Resource temporarily unavailable; CAF needs "),
      std::runtime_error);
  REQUIRE(pthread_setattr_default_np(&defaults) == 0);
}

} // namespace troupe::test::threaded_replica_test
