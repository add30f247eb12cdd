#include "server/replication/timekeeper.hpp"

#include <fmt/format.h>

namespace troupe::replication {

using cluster::describe_skew;
using std::chrono::milliseconds;

cluster_clock::context timekeeper::read_clocks() const {
  return {context_.read_clock(), context_.host.wall_clock(), context_.applied.cluster.unix_offset(),
          context_.applied.configuration.voters};
}

std::chrono::microseconds timekeeper::unix_origin() const {
  if (const auto origin = clock_.origin(); origin && clock_.is_synchronized())
    return *origin + context_.applied.cluster.unix_offset();
  const auto clocks = read_clocks();
  return clock_.unix_time(clocks) - std::chrono::floor<std::chrono::microseconds>(clocks.now.since_start);
}

void timekeeper::observe(wall_time timestamp) {
  clock_.observe(timestamp, context_.now());
  publish_origin();
}

void timekeeper::publish_origin() {
  if (const auto origin = clock_.origin(); origin && std::exchange(published_origin_, origin) != origin)
    context_.out.log_clock = {origin->count()};
}

void timekeeper::on_request(replica_id from, const cluster::clock_request& request) {
  context_.send(from, clock_.respond(request, read_clocks()));
}

void timekeeper::on_response(replica_id from, const cluster::clock_response& response) {
  clock_.receive(from, from == context_.soft_state.leader, response, context_.now());
  publish_origin();
}

void timekeeper::on_tick() {
  if (context_.now() >= next_poll_)
    poll_clocks();
  if (context_.now() >= expiry_deadline())
    leader_.request_timestamp();
}

instant timekeeper::next_deadline() const { return std::min(next_poll_, expiry_deadline()); }

instant timekeeper::expiry_deadline() const {
  if (!leader_.may_request_timestamp())
    return never;
  const milliseconds remaining(std::max<std::int64_t>(next_expiry_.ms - log_time().ms, 0));
  return remaining <= cluster_clock::poll_interval ? context_.now() + remaining : never;
}

void timekeeper::poll_clocks() {
  next_poll_ = context_.now() + cluster_clock::poll_interval;
  for (const auto& peer : context_.contacts())
    if (peer.id != context_.self())
      context_.send(peer.id, cluster::clock_request{context_.now()});
  if (leader_.is_ready())
    adjust_clock();
  if (!context_.is_catching_up) // until then, the offset may be an old one
    clock_.update_lag(read_clocks(), context_.host.store_clock_lag);
  log_clock_skew();
}

bool timekeeper::prepare_to_lead() {
  if (std::exchange(leader_term_, context_.soft_state.term) != context_.soft_state.term)
    clock_.become_leader(context_.now());
  adjust_clock();
  return clock_.is_ready(read_clocks());
}

void timekeeper::adjust_clock() {
  const auto adjustment = clock_.adjust(read_clocks());
  publish_origin();
  if (adjustment.downtime > cluster_clock::step_threshold)
    context_.host.log(actors::log_level::info,
                      fmt::format("advancing log time by {:.1f} s to account for downtime",
                                  in_seconds(adjustment.downtime)));
  if (!adjustment.offset)
    return;
  const auto clocks = context_.applied.configuration.voters.size() == 1
                          ? fmt::format("the clock of {} is", context_.config.self.name)
                          : "the clocks of a majority are";
  context_.host.log(
      actors::log_level::warning,
      fmt::format("clock skew: {} {} cluster time; adjusting cluster time and keeping remaining TTLs", clocks,
                  describe_skew(*adjustment.offset - context_.applied.cluster.unix_offset())));
  // Not retransmitted: if the entry is lost, the error persists and causes another proposal.
  leader_.propose_own(cluster::encode_payload(
      {{context_.config.session}, 0, cluster::set_clock_offset{adjustment.offset->count()}}));
}

void timekeeper::discard_downtime() {
  clock_.discard_downtime();
  clock_.update_lag(read_clocks(), context_.host.store_clock_lag);
  context_.host.log(actors::log_level::warning, "a TTL may be set before a majority of the clocks agrees; "
                                                "the downtime will not count against existing TTLs");
}

/// Logs once when a clock becomes skewed, and once when it recovers.
void timekeeper::log_clock_skew() {
  const auto report = clock_.skews(read_clocks());
  if (!report.majority_agrees && !context_.has_leader()) // other nodes may still be starting
    return;
  const auto* const reference =
      report.majority_agrees ? "the majority" : "cluster time, and no majority of the clocks agrees";
  for (const auto& [id, skew] : report.skews) {
    const auto* const member = context_.applied.cluster.find(id);
    if (member == nullptr || member->name.empty())
      continue;
    const auto magnitude = std::chrono::abs(skew);
    if (magnitude > 2 * cluster_clock::step_threshold && skewed_.insert(id).second)
      context_.host.log(
          actors::log_level::warning,
          fmt::format("clock skew: the clock of {} is {} {}", member->name, describe_skew(skew), reference));
    else if (report.majority_agrees && magnitude < cluster_clock::step_threshold && skewed_.erase(id) > 0)
      context_.host.log(actors::log_level::info,
                        fmt::format("the clock of {} agrees with the majority again", member->name));
  }
}

} // namespace troupe::replication
