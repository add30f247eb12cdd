#pragma once
// What every chaos run keeps, with one cluster or with several: its log, its hash and its result.

#include "testkit/cluster/chaos/cluster_driver.hpp"
#include "testkit/course/history_hash.hpp"

namespace troupe::testkit::chaos {

class run_monitor {
 public:
  /// @param logger  may be null; must outlive this object
  run_monitor(std::function<instant()> clock, const event_logger& logger)
      : clock_(std::move(clock)), logger_(logger) {}

  bool is_logging() const { return logger_ != nullptr; }
  void log(const std::string& line) const;
  /// Logs lines that begin with `prefix`.
  note_logger notes(std::string prefix) const;

  /// Counts and logs the messages of these nodes, and logs what they log.
  void watch(node_driver& nodes, const std::string& prefix);
  void count_message(replica_id from, std::string_view bytes, delivery_status status);
  /// Logs and submits each request of the schedule at its time, counted from now.
  void schedule_requests(const auto& plan, cluster_controls& timers, const auto& submit) {
    for (const auto& request : plan.requests)
      timers.schedule_at(clock_() + request.at, [this, &plan, &request, submit] {
        if (logger_)
          log(describe_request(plan, request));
        submit(request);
      });
  }
  /// Adds the steps and the membership changes of a cluster to the result.
  void count_progress(cluster_controls& cluster);

  course::history_hash hash;
  run_result result;

 private:
  std::function<instant()> clock_;
  const event_logger& logger_;
};

} // namespace troupe::testkit::chaos
