#pragma once
// A simulated cluster of job queues, whose nodes change their program.

#include "actors/node/problems.hpp"
#include "test/node/job_queue.hpp"
#include "testkit/cluster/api/doctest_printing.hpp"
#include "testkit/cluster/node/node_cluster.hpp"

namespace troupe::test::node_queues {

using namespace std::chrono_literals;
using enum queue_program;
using testkit::first_client;

/// It does not call `verify`, which reports every stop, and the wrong programs too.
struct queues : testkit::test_cluster {
  explicit queues(std::size_t count = 3, state_machine_factory make_state = job_queue::factory(original))
      : test_cluster({.replicas = count, .make_state = std::move(make_state)}) {
    run_for(1s);
  }
  void run(replica_id id, queue_program program, std::uint32_t version = 1) {
    restart(id, job_queue::factory(program), version);
  }
  void run_all(queue_program program, std::uint32_t version = 1) {
    for (const auto id : ids())
      shut_down(id);
    for (const auto id : ids())
      run(id, program, version);
  }
  replica_id follower(std::size_t nth = 0) {
    auto others = ids();
    std::erase(others, elect());
    return others.at(nth);
  }
  std::string execute_at(replica_id id, command cmd) {
    const auto& sent = request(submit(std::move(cmd), first_client, id));
    run_until([&] { return sent.outcome.has_value(); }, now() + 1min);
    return sent.reply ? *sent.reply->value : sent.problem;
  }
  bool becomes_ready(replica_id id, duration limit = 3s) {
    return run_until([&] { return status(id).phase == node_phase::ready; }, now() + limit);
  }
  bool has_stopped(replica_id id, std::string_view reason = actors::replies_differ) const {
    return status(id).phase == node_phase::stopped && status(id).problem.find(reason) != std::string::npos;
  }
  /// Checks that each of these nodes stops without having served.
  void check_refused(const std::vector<replica_id>& wrong, std::string_view reason = actors::replies_differ) {
    std::vector<testkit::request_number> sent;
    for (const auto id : wrong)
      if (status(id).phase != node_phase::stopped)
        for (const auto& cmd : {command{"PUSH", "early"}, command{"COUNT"}})
          sent.push_back(submit(cmd, first_client, id));
    const auto is_ready = [this](replica_id id) { return status(id).phase == node_phase::ready; };
    CHECK_FALSE(run_until([&] { return std::ranges::any_of(wrong, is_ready); }, now() + 8s));
    for (const auto id : wrong)
      CHECK_MESSAGE(has_stopped(id, reason), status(id).problem);
    for (const auto number : sent)
      CHECK_FALSE(request(number).reply);
  }
  void check_jobs(const std::string& count) {
    for (const auto id : ids())
      CHECK(execute_at(id, {"COUNT"}) == count);
  }
};

} // namespace troupe::test::node_queues
