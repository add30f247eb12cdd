#include "testkit/cluster/virtual_network.hpp"

#include "protocol/invariant.hpp"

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

const link_quality& virtual_network::quality(replica_id from, replica_id to) const {
  const auto found = links_.find({from, to});
  if (found != links_.end() && found->second.quality_override)
    return *found->second.quality_override;
  return is_client(from) || is_client(to) ? client_quality_ : quality_;
}

void virtual_network::cut(replica_id a, replica_id b) {
  cut_one_way(a, b);
  cut_one_way(b, a);
}

void virtual_network::cut(const std::vector<replica_id>& inside, const std::vector<replica_id>& outside) {
  for (auto a : inside)
    for (auto b : outside)
      if (std::find(inside.begin(), inside.end(), b) == inside.end())
        cut(a, b);
}

void virtual_network::send(replica_id from, replica_id to, std::string_view bytes, instant now) {
  ++sent_;
  current_arrival_ = never;
  if (is_cut(from, to))
    return notify(from, to, bytes, delivery_status::partitioned);
  const auto& params = quality(from, to);
  if (rng_.bernoulli(params.loss))
    return notify(from, to, bytes, delivery_status::lost);
  if (is_client(from) || is_client(to) ? holding_clients_ : holding_) {
    held_.push_back({sent_, from, to, std::string(bytes)});
    return notify(from, to, bytes, delivery_status::held);
  }
  auto& state = links_[{from, to}];
  const bool duplicated = rng_.bernoulli(params.duplicate);
  const auto first = arrival_time(state, params, bytes.size(), now);
  const auto second = duplicated ? arrival_time(state, params, bytes.size(), now) : never;
  current_arrival_ = std::min(first, second);
  notify(from, to, bytes, duplicated ? delivery_status::duplicated : delivery_status::sent);
  deliver_(from, to, std::string(bytes), first);
  if (duplicated)
    deliver_(from, to, std::string(bytes), second);
}

instant virtual_network::arrival_time(link& state, const link_quality& params, std::size_t bytes,
                                      instant now) {
  auto when = now;
  if (params.bandwidth > 0) {
    const duration transmission_time(static_cast<std::int64_t>(bytes * 1'000'000'000u / params.bandwidth));
    state.busy_until = std::max(state.busy_until, now) + transmission_time;
    when = state.busy_until;
  }
  const auto random_up_to = [&](duration limit) {
    return limit <= duration::zero() ? duration::zero()
                                     : duration(rng_.below(static_cast<std::uint64_t>(limit.count())));
  };
  when = when + params.delay + random_up_to(params.jitter);
  return rng_.bernoulli(params.spike_probability) ? when + random_up_to(params.max_spike) : when;
}

virtual_network::held_message virtual_network::take(std::uint64_t number) {
  const auto found = std::find_if(held_.begin(), held_.end(),
                                  [&](const auto& candidate) { return candidate.number == number; });
  require(found != held_.end(), "message {} is not held", number);
  auto message = std::move(*found);
  held_.erase(found);
  return message;
}

} // namespace troupe::testkit
