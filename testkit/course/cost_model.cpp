#include "testkit/course/cost_model.hpp"

#include <algorithm>

namespace troupe::course {

duration delay_model::sample_latency() {
  const auto max_jitter = static_cast<std::uint64_t>(costs_.jitter.count());
  return costs_.latency + duration(static_cast<duration::rep>(rng_.below(max_jitter + 1)));
}

instant delay_model::to_simulator(replica_id from, instant sent) {
  auto& last = out_.at(from.value);
  return last = std::max(last, sent + sample_latency());
}

instant delay_model::to_replica(replica_id to, instant sent) {
  auto& [start, end] = in_.at(to.value);
  if (sent > start) {
    start = std::max(end, sent + sample_latency());
    end = start;
  }
  end = end + costs_.replica_cost; // each message delays the next batch
  return start + costs_.replica_cost;
}

} // namespace troupe::course
