#include "actors/node/supervisor/log_clock.hpp"

#include "actors/node/supervisor/node_view.hpp"

#include <fmt/format.h>

#include <utility>

namespace troupe::actors {

using cluster::cluster_clock;

cluster_clock::context log_clock::read(instant now) const {
  return {host_.boot_clock ? host_.boot_clock() : now, host_.wall_clock(), offset_,
          witnesses_.empty() ? voters_ : witnesses_};
}

void log_clock::choose_witnesses(const node_view& node, instant now) {
  const bool is_restored_voter = voters_.size() == 1 && node.restore != restore_kind::none;
  witnesses_ = is_restored_voter ? node.members.member_ids() : std::vector<replica_id>();
  if (std::exchange(awaits_witnesses_, is_restored_voter && node.holds_writes()) && !awaits_witnesses_) {
    clock_.become_leader(now); // the new members get the usual time to answer
    next_poll_ = now;
  }
}

std::optional<cluster::clock_request> log_clock::poll(wall_time last_timestamp, instant now) {
  clock_.observe(last_timestamp, read(now).now);
  if (now < next_poll_)
    return std::nullopt;
  next_poll_ = now + cluster_clock::poll_interval;
  adjust(now);
  update_lag(now);
  log_skew(now);
  return request(now);
}

cluster::clock_response log_clock::respond(const cluster::clock_request& request, instant now) const {
  return clock_.respond(request, read(now));
}

void log_clock::on_response(replica_id from, const cluster::clock_response& response, instant now) {
  const bool was_synchronized = clock_.is_synchronized();
  clock_.receive(from, from == leader_, response, read(now).now);
  // However slow the link is: the leader has dealt with the downtime, so this node must not add it again.
  if (from == leader_ && response.is_synchronized && clock_.origin())
    clock_.discard_downtime();
  if (!clock_.is_synchronized())
    adjust(now);
  else if (!was_synchronized)
    update_lag(now);
}

void log_clock::on_leader(replica_id leader, instant now) {
  if (std::exchange(leader_, leader) == leader || leader != host_.self)
    return;
  clock_.become_leader(read(now).now);
  adjust(now);
}

void log_clock::adjust(instant now) {
  if (leader_ != host_.self || awaits_witnesses_)
    return;
  const auto [downtime, offset] = clock_.adjust(read(now));
  offset_ = offset.value_or(offset_);
  if (downtime > cluster_clock::step_threshold)
    host_.log(log_level::info,
              fmt::format("advancing context.time by {:.1f} s, for which the cluster was down",
                          in_seconds(downtime)));
}

void log_clock::update_lag(instant now) {
  auto clocks = read(now);
  clocks.offset = {}; // it is not replicated, so a restart forgets it
  clock_.update_lag(clocks, host_.store_clock_lag);
}

bool log_clock::prepare_to_stamp(instant now) {
  if (clock_.is_synchronized() || awaits_witnesses_)
    return true;
  adjust(now);
  if (!clock_.is_synchronized() && leader_ == host_.self && clock_.is_ready(read(now))) {
    clock_.discard_downtime();
    update_lag(now);
    host_.log(log_level::warning, "no majority of the wall clocks agrees, so the time for which the cluster "
                                  "was down does not count in context.time");
  }
  return clock_.is_synchronized();
}

std::optional<std::chrono::microseconds> log_clock::take_origin(instant now) {
  auto origin = clock_.origin();
  if (origin && host_.boot_clock)
    *origin += std::chrono::floor<std::chrono::microseconds>(host_.boot_clock() - now);
  return std::exchange(published_, origin) == origin ? std::nullopt : origin;
}

void log_clock::log_skew(instant now) {
  constexpr auto tolerance = 2 * cluster_clock::step_threshold;
  if (log_skew_.update(std::chrono::abs(offset_) > tolerance, now) == flap_damper::change::began)
    host_.log(log_level::warning,
              fmt::format("the wall clocks of a majority are {} context.time, which runs on",
                          cluster::describe_skew(offset_)));
  auto report = clock_.skews(read(now));
  if (!report.majority_agrees)
    return;
  const auto skew = report.skews[host_.self];
  if (const auto change = own_skew_.update(std::chrono::abs(skew) > tolerance, now);
      change == flap_damper::change::began)
    host_.log(log_level::warning, fmt::format("this node's wall clock is {} the majority's, and is ignored",
                                              cluster::describe_skew(skew)));
  else if (change == flap_damper::change::ended)
    host_.log(log_level::info, "this node's wall clock agrees with the majority's again");
}

} // namespace troupe::actors
