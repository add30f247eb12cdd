#include "protocol/cluster/cluster_clock.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

namespace troupe::cluster {

namespace {

using namespace std::chrono_literals;
using std::chrono::ceil;
using std::chrono::floor;
using std::chrono::microseconds;
using std::chrono::milliseconds;

/// Wall clocks agree if they differ by at most this much.
constexpr auto agreement_window = 5s;
/// Bounds both the round trip of a sample and how long it is used.
constexpr auto max_sample_age = 2s;
/// The longest round trip of a response that may synchronize log time after a restart. A slower one is too
/// imprecise.
constexpr auto max_synchronizing_round_trip = 250ms;
/// How long cluster time must differ from the majority's time before the offset changes.
constexpr auto step_delay = 3s;
/// The largest correction per poll. Equals the wall clock's resolution, so smaller errors are ignored.
constexpr auto slew_per_poll = 1ms;
/// How long a restarted leader waits for a majority's clocks to agree.
constexpr auto agreement_timeout = 1s;
// How long a restarted leader delays clients at most, even without clock responses.
constexpr auto startup_timeout = 3s;
/// The pause after a lag could not be stored.
constexpr auto store_retry_interval = 10s;
/// The latest time that a clock reading may have, so that arithmetic on it cannot overflow.
constexpr milliseconds max_time = std::chrono::years(50'000);

microseconds monotonic(instant time) { return floor<microseconds>(time.since_start); }

microseconds origin_of(wall_time reading, instant at) {
  return std::clamp(milliseconds(reading.ms), 0ms, max_time) - monotonic(at);
}

std::size_t majority_of(const std::vector<replica_id>& voters) { return voters.size() / 2 + 1; }

} // namespace

microseconds cluster_clock::interval::nearest_to(microseconds value) const {
  return std::clamp(value, low, high);
}

// ---- log time

wall_time cluster_clock::log_time(instant now) const {
  return {origin_ ? floor<milliseconds>(*origin_ + monotonic(now)).count() : 0};
}

void cluster_clock::raise_origin(microseconds at_least) {
  origin_ = std::max(origin_.value_or(at_least), at_least);
}

void cluster_clock::observe(wall_time timestamp, instant now) {
  if (timestamp != wall_time{})
    raise_origin(origin_of(timestamp, now));
}

clock_response cluster_clock::respond(const clock_request& request, const context& local) const {
  return {.sent = request.sent,
          .wall_clock = own_wall_clock(local),
          .log_time_us = origin_ ? (*origin_ + monotonic(local.now)).count() : 0,
          .is_synchronized = is_synchronized_};
}

void cluster_clock::receive(replica_id from, bool from_leader, const clock_response& response, instant now) {
  const microseconds peer_time(response.log_time_us);
  if (response.sent > now || response.sent < now - max_sample_age || peer_time < 0us || peer_time > max_time)
    return;
  // The peer read its clocks at some moment of the round trip.
  samples_[from] = {{origin_of(response.wall_clock, now), origin_of(response.wall_clock, response.sent)},
                    now,
                    response.is_synchronized};
  if (peer_time == 0us)
    return;
  const interval log_origin{peer_time - monotonic(now), peer_time - monotonic(response.sent)};
  if (from_leader && response.is_synchronized)
    origin_ = log_origin.nearest_to(origin_.value_or(log_origin.low));
  else if (!is_synchronized_)
    raise_origin(log_origin.low);
  is_synchronized_ |= response.is_synchronized && now - response.sent <= max_synchronizing_round_trip;
}

// ---- wall clocks

wall_time cluster_clock::own_wall_clock(const context& local) const {
  return {local.wall_clock.ms - (is_synchronized_ ? 0 : lag_.count())};
}

/// The origins of this node's wall clock and of the recently sampled ones. A peer's clock counts as equal to
/// the local one unless the sample proves otherwise, so that network delay does not look like skew.
std::map<replica_id, microseconds> cluster_clock::wall_origins(const context& local, peers counted) const {
  const auto own = origin_of(own_wall_clock(local), local.now);
  std::map<replica_id, microseconds> origins{{self_, own}};
  for (const auto& [id, latest] : samples_)
    if (local.now - latest.received <= max_sample_age && (counted == peers::all || latest.is_synchronized))
      origins.emplace(id, latest.wall_origin.nearest_to(own));
  return origins;
}

std::vector<microseconds> cluster_clock::sorted_voter_origins(const context& local, peers counted) const {
  std::vector<microseconds> origins;
  for (const auto& [id, wall_origin] : wall_origins(local, counted))
    if (std::find(local.voters.begin(), local.voters.end(), id) != local.voters.end())
      origins.push_back(wall_origin);
  std::sort(origins.begin(), origins.end());
  return origins;
}

bool cluster_clock::has_quorum(const context& local) const {
  return sorted_voter_origins(local).size() >= majority_of(local.voters);
}

microseconds cluster_clock::cluster_origin(const context& local) const {
  return origin_ ? *origin_ + local.offset : origin_of(local.wall_clock, local.now);
}

/// Empty unless a majority agrees. Otherwise the time nearest to cluster time that no majority is ahead of or
/// behind: the median, if all of an odd number of voters respond.
std::optional<microseconds> cluster_clock::agreed_origin(const context& local, peers counted) const {
  const auto origins = sorted_voter_origins(local, counted);
  const auto majority = majority_of(local.voters);
  for (std::size_t first = 0; first + majority <= origins.size(); ++first)
    if (origins[first + majority - 1] - origins[first] <= agreement_window)
      return std::clamp(cluster_origin(local), origins[origins.size() - majority], origins[majority - 1]);
  return std::nullopt;
}

/// Where the time of a new cluster begins. Without a majority that is the earliest clock, because log time
/// can never go back.
microseconds cluster_clock::founding_origin(const context& local) const {
  const auto origins = sorted_voter_origins(local);
  return agreed_origin(local).value_or(origins.empty() ? cluster_origin(local) : origins.front());
}

microseconds cluster_clock::unix_time(const context& local) const {
  if (is_synchronized_)
    return cluster_origin(local) + monotonic(local.now);
  if (has_quorum(local))
    return agreed_origin(local).value_or(cluster_origin(local)) + monotonic(local.now);
  return milliseconds(local.wall_clock.ms);
}

cluster_clock::skew_report cluster_clock::skews(const context& local) const {
  if (!has_quorum(local))
    return {};
  const auto agreed = agreed_origin(local);
  skew_report report{.majority_agrees = agreed.has_value()};
  for (const auto& [id, wall_origin] : wall_origins(local))
    report.skews[id] = floor<milliseconds>(wall_origin - agreed.value_or(cluster_origin(local)));
  return report;
}

// ---- the lag

/// Measures the lag by the majority's time if there is one, so that a wrong clock of this node plays no part.
/// A wall clock that is behind gives no lag: if it is corrected while the node is down, the correction would
/// count as downtime. Without a majority, the earliest clock that is not behind stands in for it.
void cluster_clock::update_lag(const context& local,
                               const std::function<std::optional<bool>(milliseconds)>& store) {
  if (!is_synchronized_)
    end_disagreement(local);
  if (!is_synchronized_ || !store || local.now < next_store_ || !has_quorum(local))
    return;
  auto fallback = origin_of(local.wall_clock, local.now);
  if (const auto earliest = cluster_origin(local) - step_threshold; fallback < earliest) {
    const auto origins = sorted_voter_origins(local, peers::synchronized);
    if (const auto found = std::ranges::lower_bound(origins, earliest); found != origins.end())
      fallback = *found;
  }
  const auto wall_origin = agreed_origin(local, peers::synchronized).value_or(fallback);
  const auto lag = std::max(floor<milliseconds>(wall_origin - cluster_origin(local)), 0ms);
  if (!storing_ && std::chrono::abs(lag - lag_) <= step_threshold)
    return;
  const auto attempted = storing_.value_or(lag);
  storing_.reset();
  if (const auto has_succeeded = store(attempted); !has_succeeded)
    storing_ = attempted;
  else if (*has_succeeded)
    lag_ = attempted;
  else
    next_store_ = local.now + store_retry_interval;
}

/// Gives up the downtime if this node has a lag, and the clocks have disagreed for a while. The lag may be
/// the only reason for that, and no correction of a wall clock would then end it.
void cluster_clock::end_disagreement(const context& local) {
  if (lag_ <= step_threshold || !origin_ || !has_quorum(local) || agreed_origin(local))
    return disagreeing_since_.reset();
  disagreeing_since_ = disagreeing_since_.value_or(local.now);
  if (local.now - *disagreeing_since_ >= startup_timeout)
    discard_downtime();
}

// ---- as leader

void cluster_clock::become_leader(instant now) {
  leader_since_ = now;
  skewed_since_.reset();
  startup_offset_.reset();
}

bool cluster_clock::is_ready(const context& local) const {
  const auto waited = local.now - leader_since_;
  if (waited >= startup_timeout)
    return true;
  if (is_synchronized_)
    return startup_offset_.value_or(local.offset) == local.offset;
  return waited >= agreement_timeout && has_quorum(local);
}

cluster_clock::adjustment cluster_clock::adjust(const context& local) {
  const auto agreed = agreed_origin(local);
  if (!origin_ && (agreed || is_ready(local))) { // a new cluster has no downtime and no keys to lose
    origin_ = founding_origin(local);
    is_synchronized_ = true;
  }
  const auto error = agreed ? *agreed - cluster_origin(local) : 0us;
  if (agreed && !is_synchronized_)
    return synchronize(error, local);
  if (std::chrono::abs(error) <= step_threshold) {
    skewed_since_.reset();
    slew(error, local.now);
    return {};
  }
  skewed_since_ = skewed_since_.value_or(local.now);
  if (local.now - *skewed_since_ < step_delay)
    return {};
  skewed_since_.reset();
  return {.offset = local.offset + ceil<milliseconds>(error)};
}

/// Corrects the time once after a restart. If the clocks are ahead of the log, the difference is downtime,
/// and advances log time. If they are far behind, they were reset, and the offset changes instead.
cluster_clock::adjustment cluster_clock::synchronize(microseconds error, const context& local) {
  is_synchronized_ = true;
  const auto downtime = std::max(error, 0us);
  origin_ = origin_.value_or(0us) + downtime;
  if (error < -step_threshold)
    startup_offset_ = local.offset + ceil<milliseconds>(error);
  return {floor<milliseconds>(downtime), startup_offset_};
}

/// Corrects drift in log time itself, because a new offset would change the EXPIRETIME of every key.
void cluster_clock::slew(microseconds error, instant now) {
  if (!origin_ || std::chrono::abs(error) <= slew_per_poll || now < next_slew_)
    return;
  *origin_ += error > 0us ? slew_per_poll : -slew_per_poll;
  next_slew_ = now + poll_interval / 2; // tolerates jitter between polls
}

std::string describe_skew(milliseconds skew) {
  return fmt::format("{:.1f} s {}", std::abs(in_seconds(skew)), skew.count() > 0 ? "ahead of" : "behind");
}

} // namespace troupe::cluster
