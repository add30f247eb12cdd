#include "server/app/monitoring/health_monitor.hpp"

#include "actors/disk/volume_space.hpp"
#include "server/resp/monitoring/readiness.hpp"
#include "server/resp/server_state.hpp"

#include <fmt/format.h>

namespace troupe::app {

using namespace std::chrono_literals;

namespace {

/// Twice the default limit of a script.
constexpr auto max_status_age = 10s;
/// The status is due every second. With an older one, the dashboard would show a health that nobody knows.
constexpr auto max_healthy_status_age = 3s;
/// Longer than an ordinary election.
constexpr auto min_logged_failure = 2s;

} // namespace

void health_monitor::set_waiting(std::string reason) {
  const std::lock_guard lock(mutex_);
  unready_reason_ = std::move(reason);
  set_unavailable(unready_reason_, resp::write_failure::not_serving);
  history_ = {};
  status_at_.reset();
  node_metrics_.clear();
  slow_syncs_ = 0;
  publish();
}

void health_monitor::set_draining() {
  const std::lock_guard lock(mutex_);
  is_draining_ = true;
  publish();
}

void health_monitor::on_status(resp::server_state& clients) {
  const auto& node = clients.node();
  const auto skew = std::chrono::milliseconds(host_.wall_clock().ms) - clients.unix_time();
  auto text = http_ ? resp::metrics(clients) : std::string();
  auto problems = resp::find_problems(clients);
  const std::lock_guard lock(mutex_);
  metrics_.problems = std::move(problems);
  if (http_)
    history_.record(clients, metrics_.problems, host_.wall_clock());
  unready_reason_ = resp::unready_reason(clients);
  status_at_ = clock::now();
  node_metrics_ = std::move(text);
  metrics_.clock_skew_seconds = std::chrono::duration<double>(skew).count();
  used_memory_ = node.get_stats().used_memory;
  if (!node.loading()) // the load logs its own progress
    check_replication(node.get_cluster_status());
  check_agreement(node.get_cluster_status());
  publish();
}

void health_monitor::check_environment(const credentials& files) {
  const auto space = disk::volume_space(data_dir_); // may block, so without the lock
  const std::lock_guard lock(mutex_);
  if (space) {
    metrics_.disk = resp::health_metrics::disk_space{space->available, space->capacity};
    check_disk_space();
  }
  metrics_.is_reload_successful = !files.has_failed();
  for (const auto& [role, validity] : files.validity()) {
    metrics_.certificate_expiry[role] = validity.end;
    check_expiry(role, validity);
  }
  const auto status_age = status_at_ ? clock::now() - *status_at_ : clock::duration::zero();
  if (status_age > max_healthy_status_age)
    set_unavailable(fmt::format("the node has been busy for {} s", status_age / 1s),
                    resp::write_failure::busy);
  if (status_age > max_status_age)
    unready_reason_ = fmt::format("the node has been busy for more than {} s", max_status_age.count());
  check_writes();
  publish();
}

void health_monitor::publish() {
  if (http_ == nullptr)
    return;
  const auto reason = is_draining_ ? "the node is shutting down" : unready_reason_;
  metrics_.is_ready = reason.empty();
  if (is_draining_)
    set_unavailable(reason, resp::write_failure::not_serving);
  http_->publish("/live.json", "application/json", history_.json(metrics_));
  http_->publish("/metrics", "text/plain; version=0.0.4; charset=utf-8",
                 node_metrics_ + resp::metrics(metrics_));
  http_->publish_probe("/readyz", reason);
}

void health_monitor::set_unavailable(const std::string& reason, resp::write_failure failure) {
  metrics_.problems = {{reason, failure, resp::health::unavailable}};
}

void health_monitor::check_writes() {
  using change = actors::flap_damper::change;
  const instant now{clock::now().time_since_epoch()};
  const auto& problems = metrics_.problems;
  if (problems.empty() || !problems.front().failure) {
    failing_since_.reset();
    if (failing_writes_.update(false, now) == change::ended)
      host_.log(actors::log_level::info, "writes succeed again");
    return;
  }
  // A node that starts, loads or stops logs its own progress.
  if (is_draining_ || problems.front().failure == resp::write_failure::not_serving) {
    failing_since_.reset();
    return;
  }
  failing_since_ = failing_since_.value_or(clock::now());
  if (clock::now() - *failing_since_ < min_logged_failure)
    return;
  // After "writes succeed again", the log must not stay silent about the next failure.
  const bool is_new = failing_writes_.update(true, now) == change::began;
  for (const auto& found : problems) {
    if (!found.failure)
      break;
    const auto topic = fmt::format("writes {}", static_cast<int>(*found.failure));
    if (is_new)
      muted_until_.erase(topic);
    warn(topic, 1min, "writes fail: " + found.text);
  }
}

void health_monitor::check_replication(const resp::cluster_status& status) {
  if (const auto total = resp::slow_syncs(status); std::exchange(slow_syncs_, total) < total)
    warn("sync", 1min,
         fmt::format("slow disk: a sync of the log took more than a second ({} since the start). "
                     "A pause or a shortage of CPU has the same effect",
                     total));
  for (const auto& member : status.members)
    if (const auto text = resp::condition_warning(status, member); !text.empty())
      warn(fmt::format("{} {}", to_string(member.id), member.condition.name()), 1min, text);
  for (const auto& [from, to] : status.broken_links) {
    const auto text = fmt::format("broken link: {1} receives nothing from {0}, although both are running. "
                                  "Check the log of {0}, DNS and the firewall",
                                  from, to);
    warn(text, 1min, text);
  }
}

void health_monitor::check_agreement(const resp::cluster_status& status) {
  const auto own_topology = resp::topology_name(status.topology);
  for (const auto& member : status.members) {
    if (!member.checksum_matches.value_or(true))
      warn("checksum of " + to_string(member.id), 10min,
           fmt::format("checksum mismatch: the data of {} differs from this node's at index {}", member.name,
                       status.checksum_index));
    if (const auto& topology = member.last_report.topology.value;
        member.condition.is_reachable() && !topology.empty() && topology != own_topology)
      warn("topology of " + to_string(member.id), 10min,
           fmt::format("topology mismatch: {} has --topology {}, but this node has {}", member.name, topology,
                       own_topology));
  }
}

/// The next snapshot can be as large as the data.
void health_monitor::check_disk_space() {
  constexpr std::uint64_t mebibyte = 1 << 20;
  constexpr std::uint64_t ample_bytes = 5'120 * mebibyte;
  const auto [available, total] = *metrics_.disk;
  if (available < std::max(std::min(total / 10, ample_bytes), used_memory_))
    warn("disk", 10min,
         fmt::format("low disk space: {} MB of {} MB are free in {}; only deletions work once a majority "
                     "lacks room for a snapshot",
                     available / mebibyte, total / mebibyte, data_dir_));
}

void health_monitor::check_expiry(const std::string& role, net::validity_period validity) {
  if (const auto text = net::describe_expiry(role, validity, host_.wall_clock().ms / 1'000); !text.empty())
    warn(text, 1h, text);
}

void health_monitor::warn(const std::string& topic, clock::duration interval, const std::string& text) {
  const auto now = clock::now();
  std::erase_if(muted_until_, [now](const auto& muted) { return muted.second <= now; });
  if (muted_until_.try_emplace(topic, now + interval).second)
    host_.log(actors::log_level::warning, text);
}

} // namespace troupe::app
