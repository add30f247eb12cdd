#include "server/actors/router/timekeeper.hpp"

#include "server/store/dispatch/relative_ttl.hpp"

#include <fmt/format.h>

#include <cmath>

namespace troupe::actors {

namespace {

using cluster::cluster_clock;
using std::chrono::milliseconds;

std::string describe_skew(milliseconds skew) {
  return fmt::format("{:.1f} s {}", std::abs(in_seconds(skew)), skew.count() > 0 ? "ahead of" : "behind");
}

} // namespace

cluster_clock::context timekeeper::clock_context(instant at) const {
  return {at, context_.host.wall_clock(), context_.state.cluster().unix_offset(),
          context_.state.configuration().voters};
}

std::chrono::microseconds timekeeper::unix_origin() const {
  const auto now = context_.now();
  return clock_.unix_time(clock_context(now)) -
         std::chrono::floor<std::chrono::microseconds>(now.since_start);
}

void timekeeper::on_leader_changed() {
  is_leading_ = is_entry_requested_ = is_expiry_held_ = false;
  offset_proposal_.reset();
  if (context_.has_leader())
    poll_clocks();
}

void timekeeper::on_message(replica_id from, const cluster::clock_request& request) {
  output.push(to_router{from, clock_.respond(request, clock_context(context_.now()))});
}

void timekeeper::on_message(replica_id from, const cluster::clock_response& response) {
  clock_.receive(from, from == context_.soft_state.leader, response, context_.now());
}

void timekeeper::on_tick() {
  if (context_.now() >= next_poll_)
    poll_clocks();
}

void timekeeper::poll_clocks() {
  next_poll_ = context_.now() + cluster_clock::poll_interval;
  for (const auto& peer : context_.contacts())
    if (peer.id != context_.self())
      output.push(to_router{peer.id, cluster::clock_request{context_.now()}});
  if (is_leading_)
    adjust_clock();
  log_clock_skew();
}

bool timekeeper::prepare_to_lead() {
  if (std::exchange(leader_term_, context_.soft_state.term) != context_.soft_state.term)
    clock_.become_leader(context_.now());
  adjust_clock();
  return is_leading_ = clock_.is_ready(clock_context(context_.now()));
}

void timekeeper::adjust_clock() {
  const auto adjustment = clock_.adjust(clock_context(context_.now()));
  if (adjustment.downtime > cluster_clock::step_threshold)
    context_.host.log(log_level::info, fmt::format("advancing log time by {:.1f} s to account for downtime",
                                                   in_seconds(adjustment.downtime)));
  if (!adjustment.offset)
    return;
  const auto clocks = context_.state.configuration().voters.size() == 1
                          ? fmt::format("the clock of {} is", context_.setup.self.name)
                          : "the clocks of a majority are";
  context_.host.log(
      log_level::warning,
      fmt::format("clock skew: {} {} cluster time; adjusting cluster time and keeping remaining TTLs", clocks,
                  describe_skew(*adjustment.offset - context_.state.cluster().unix_offset())));
  // Not retransmitted: if the entry is lost, the error persists and causes another proposal.
  const auto& session = context_.setup.session;
  offset_proposal_ =
      cluster::encode_payload({{session}, 0, cluster::set_clock_offset{adjustment.offset->count()}});
}

void timekeeper::before_proposal(const raft::entry_data& write) {
  if (clock_.is_synchronized())
    return;
  const auto may_set_ttl = [](const auto& next) { return store::may_set_relative_ttl(next.operation); };
  if (std::ranges::any_of(cluster::decode_writes(write), may_set_ttl)) {
    clock_.discard_downtime();
    context_.host.log(log_level::warning, "a TTL may be set before a majority of the clocks agrees; "
                                          "the downtime will not count against existing TTLs");
  }
}

/// Logs once when a clock becomes skewed, and once when it recovers.
void timekeeper::log_clock_skew() {
  const auto report = clock_.skews(clock_context(context_.now()));
  if (!report.majority_agrees && !context_.has_leader()) // other nodes may still be starting
    return;
  const auto* const reference =
      report.majority_agrees ? "the majority" : "cluster time, and no majority of the clocks agrees";
  for (const auto& [id, skew] : report.skews) {
    const auto* const member = context_.state.cluster().find(id);
    if (member == nullptr || member->name.empty())
      continue;
    const auto magnitude = std::chrono::abs(skew);
    if (magnitude > 2 * cluster_clock::step_threshold && skewed_.insert(id).second)
      context_.host.log(log_level::warning, fmt::format("clock skew: the clock of {} is {} {}", member->name,
                                                        describe_skew(skew), reference));
    else if (report.majority_agrees && magnitude < cluster_clock::step_threshold && skewed_.erase(id) > 0)
      context_.host.log(log_level::info,
                        fmt::format("the clock of {} agrees with the majority again", member->name));
  }
}

std::optional<set_log_clock> timekeeper::take_clock_update() {
  const auto origin = clock_.origin();
  if (!origin || std::exchange(published_origin_, origin) == origin)
    return std::nullopt;
  return set_log_clock{origin->count()};
}

std::optional<milliseconds> timekeeper::time_to_expiry() const {
  if (!is_leading_ || is_entry_requested_ || is_expiry_held_)
    return std::nullopt;
  return milliseconds(context_.state.keyspace().next_expiry().ms - log_time().ms);
}

bool timekeeper::take_expiry_request() {
  const auto remaining = time_to_expiry();
  if (!remaining || remaining->count() > 0)
    return false;
  return is_entry_requested_ = true;
}

instant timekeeper::next_deadline() const {
  const auto remaining = time_to_expiry();
  return remaining && *remaining <= cluster_clock::poll_interval
             ? std::min(next_poll_, context_.now() + *remaining)
             : next_poll_;
}

} // namespace troupe::actors
