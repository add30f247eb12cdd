#include "testkit/cluster/virtual_network.hpp"

#include "testkit/cluster/usage_checks.hpp"

#include <algorithm>

namespace troupe::testkit {

std::string_view to_string(delivery_status status) {
  switch (status) {
  case delivery_status::sent:
    return "sent";
  case delivery_status::lost:
    return "lost";
  case delivery_status::duplicated:
    return "duplicated";
  case delivery_status::partitioned:
    return "partitioned";
  case delivery_status::held:
    return "held";
  }
  return "?";
}

void virtual_network::isolate(const std::vector<replica_id>& inside,
                              const std::vector<replica_id>& replicas) {
  for (const auto id : inside)
    check_replica(id, replicas.size());
  partition(inside, replicas, "isolate");
}

void virtual_network::send(replica_id from, replica_id to, std::string_view bytes, instant now) {
  ++sent_;
  current_arrival_ = never;
  if (is_cut(from, to))
    return notify(from, to, bytes, delivery_status::partitioned);
  const auto params = quality(from, to);
  if (rng_.bernoulli(params.loss))
    return notify(from, to, bytes, delivery_status::lost);
  if (holds(from, to)) {
    held_.push_back({sent_, from, to, std::string(bytes)});
    return notify(from, to, bytes, delivery_status::held);
  }
  const bool duplicated = rng_.bernoulli(params.duplicate);
  const auto first = arrival_time({from, to}, params, bytes.size(), now);
  const auto second = duplicated ? arrival_time({from, to}, params, bytes.size(), now) : never;
  current_arrival_ = std::min(first, second);
  notify(from, to, bytes, duplicated ? delivery_status::duplicated : delivery_status::sent);
  deliver_(from, to, std::string(bytes), first);
  if (duplicated)
    deliver_(from, to, std::string(bytes), second);
}

instant virtual_network::arrival_time(direction link, const link_quality& params, std::size_t bytes,
                                      instant now) {
  auto when = now;
  if (params.bandwidth > 0) {
    const duration transmission_time(static_cast<std::int64_t>(bytes * 1'000'000'000u / params.bandwidth));
    auto& busy_until = busy_until_[link];
    when = busy_until = std::min(std::max(busy_until, now), instant{max_virtual_time}) + transmission_time;
  }
  const auto random_up_to = [&](duration limit) {
    return limit <= duration::zero() ? duration::zero()
                                     : duration(rng_.below(static_cast<std::uint64_t>(limit.count())));
  };
  when = when + params.delay + random_up_to(params.jitter);
  return rng_.bernoulli(params.spike_probability) ? when + random_up_to(params.max_spike) : when;
}

} // namespace troupe::testkit
