#include "server/tools/background_load.hpp"

#include "server/sim/amplifying_requests.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstring>

namespace troupe::tools {

namespace {

using namespace std::chrono_literals;
using load_clock = std::chrono::steady_clock;

constexpr std::size_t ballast_value_bytes = 128 << 10;
/// The values are pipelined, because each round trip may wait for a slow request of another client.
constexpr std::size_t values_per_batch = 8;
constexpr std::size_t overwritten_ballast_keys = 32;
/// How long the cluster stays at its limit before the load makes room.
constexpr auto time_at_limit = 8s;

bool is_at_limit(const std::optional<net::resp_reply>& reply) {
  return reply && reply->is_error() && (reply->text.starts_with("OOM") || reply->text.starts_with("NOSPACE"));
}

std::string kind_of(const std::optional<net::resp_reply>& reply) {
  if (!reply)
    return "no reply";
  if (!reply->is_error())
    return "ok";
  constexpr std::string_view exceeds = "ERR request exceeds ";
  const auto& text = reply->text;
  if (text.starts_with(exceeds))
    return text.substr(exceeds.size(), text.find(' ', exceeds.size()) - exceeds.size());
  return is_at_limit(reply) ? text.substr(0, text.find(' ')) : "other errors";
}

/// Random bytes do not compress, so they take their full size in the log and in snapshots.
std::string ballast_value(random_source& rng) {
  std::string value(ballast_value_bytes, '\0');
  for (std::size_t at = 0; at < value.size(); at += sizeof(std::uint64_t)) {
    const auto word = rng.below(UINT64_MAX);
    std::memcpy(&value[at], &word, sizeof word);
  }
  return value;
}

} // namespace

background_load::background_load(target_cluster servers, const load_options& options)
    : servers_(std::move(servers)), options_(options) {
  servers_.database = database;
  if (options_.ballast_mb_per_s > 0)
    threads_.emplace_back([this](const std::stop_token& stop) { send_ballast(stop); });
  for (std::size_t client = 0; client < static_cast<std::size_t>(options_.hostile_clients); ++client)
    threads_.emplace_back(
        [this, client](const std::stop_token& stop) { send_hostile_requests(stop, client); });
}

std::string background_load::stop() {
  if (threads_.empty())
    return "";
  for (auto& thread : threads_)
    thread.request_stop();
  threads_.clear();
  auto summary =
      fmt::format("Background load: {} MB of ballast, {} flushes. Replies:", ballast_bytes_ >> 20, flushes_);
  for (const auto& [kind, number] : replies_)
    summary += fmt::format(" {} {},", number, kind);
  summary.back() = '.';
  return summary + '\n';
}

void background_load::send_ballast(const std::stop_token& stop) {
  const auto interval = std::chrono::duration_cast<load_clock::duration>(std::chrono::duration<double>(
      values_per_batch * ballast_value_bytes / (options_.ballast_mb_per_s * (1 << 20))));
  const bool accumulates = options_.hostile_clients > 0;
  failover_client conn(servers_, 0);
  random_source rng(options_.seed, 0);
  auto send_time = load_clock::now();
  auto reset_time = accumulates ? send_time : load_clock::time_point::max();
  for (std::size_t n = 0; !stop.stop_requested();) {
    if (!conn.ensure_connected())
      continue;
    if (load_clock::now() >= reset_time && reset_database(conn))
      reset_time = load_clock::time_point::max();
    std::vector<std::vector<std::string>> batch;
    for (; batch.size() < values_per_batch; ++n)
      batch.push_back({"SET", fmt::format("ballast:{}", accumulates ? n : n % overwritten_ballast_keys),
                       ballast_value(rng)});
    for (const auto& reply : conn.execute_all(batch).value_or(std::vector<net::resp_reply>())) {
      count(reply);
      if (!reply.is_error())
        ballast_bytes_ += ballast_value_bytes;
      else if (!is_at_limit(reply))
        conn.disconnect();
      else if (accumulates)
        reset_time = std::min(reset_time, load_clock::now() + time_at_limit);
    }
    // The rate is kept across short outages.
    send_time = std::max(send_time + interval, load_clock::now() - 3s);
    std::this_thread::sleep_until(send_time);
  }
}

/// Returns false unless the population is complete. Disk space may return only some time after the flush.
bool background_load::reset_database(failover_client& conn) {
  if (outcome_of(conn.execute({"FLUSHDB"})) != outcome::ok ||
      outcome_of(conn.execute({"SET", "ballast:probe", "1"})) != outcome::ok)
    return false;
  ++flushes_;
  const auto replies = conn.execute_all(testkit::amplifying_requests(options_.seed).population());
  return replies && std::ranges::none_of(*replies, is_at_limit);
}

void background_load::send_hostile_requests(const std::stop_token& stop, std::size_t client) {
  testkit::amplifying_requests requests(options_.seed + client);
  requests.stay_in_database();
  failover_client conn(servers_, client + 1);
  while (!stop.stop_requested()) {
    if (!conn.ensure_connected())
      continue;
    auto commands = requests.next();
    if (commands.size() > 1) {
      commands.insert(commands.begin(), std::vector<std::string>{"MULTI"});
      commands.push_back({"EXEC"});
    }
    const auto began = load_clock::now();
    auto replies = conn.execute_all(commands, net::max_data_reply_bytes);
    std::optional<net::resp_reply> last_reply;
    if (replies)
      last_reply = std::move(replies->back());
    count(last_reply);
    // Slow requests would otherwise keep the leader so busy that the data never reaches a limit.
    const auto resume_time = load_clock::now() + (load_clock::now() - began) * 2 * options_.hostile_clients;
    while (load_clock::now() < resume_time && !stop.stop_requested())
      std::this_thread::sleep_for(2ms);
  }
}

void background_load::count(const std::optional<net::resp_reply>& reply) {
  const std::lock_guard lock(mutex_);
  ++replies_[kind_of(reply)];
}

} // namespace troupe::tools
