#include "testkit/cluster/simulation/virtual_network.hpp"

#include "testkit/cluster/api/usage_checks.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <ranges>

namespace troupe::testkit {

namespace {

using node_set = std::set<replica_id>;

std::string names_of(const node_set& nodes, const virtual_network::node_namer& name_of) {
  return fmt::to_string(fmt::join(nodes | std::views::transform(name_of), " "));
}

/// Covers the links with few phrases, such as `0000 0001 to 0002`. Those that have most links come first.
void add_phrases(std::vector<std::string>& phrases, std::map<replica_id, node_set> links, bool is_symmetric,
                 const virtual_network::node_namer& name_of) {
  while (!links.empty()) {
    const auto targets =
        std::ranges::max_element(links, {}, [](const auto& from) { return from.second.size(); })->second;
    node_set sources;
    for (const auto& [from, to] : links)
      if (to == targets)
        sources.insert(from);
    phrases.push_back(fmt::format("{} {} {}", names_of(sources, name_of), is_symmetric ? "from" : "to",
                                  names_of(targets, name_of)));
    for (auto& [from, to] : links)
      if (sources.contains(from))
        to.clear();
      else if (is_symmetric)
        std::erase_if(to, [&](replica_id id) { return sources.contains(id); });
    std::erase_if(links, [](const auto& from) { return from.second.empty(); });
  }
}

std::string describe_quality(const link_quality& link) {
  const link_quality usual;
  const auto in_ms = [](duration time) { return 1e3 * in_seconds(time); };
  std::vector<std::string> parts;
  if (link.loss > 0)
    parts.push_back(fmt::format("{:.3g} % loss", 100 * link.loss));
  if (link.duplicate > 0)
    parts.push_back(fmt::format("{:.3g} % duplicates", 100 * link.duplicate));
  if (link.spike_probability > 0)
    parts.push_back(fmt::format("{:.3g} % spikes of up to {:.1f} ms", 100 * link.spike_probability,
                                in_ms(link.max_spike)));
  if (link.bandwidth > 0)
    parts.push_back(fmt::format("{} bytes/s", link.bandwidth));
  if (link.delay + link.jitter > usual.delay + usual.jitter)
    parts.push_back(fmt::format("{:.2f} to {:.2f} ms", in_ms(link.delay), in_ms(link.delay + link.jitter)));
  return fmt::format("{}", fmt::join(parts, ", "));
}

} // namespace

std::string virtual_network::describe_cuts(const node_namer& name_of) const {
  std::vector<std::string> phrases;
  for (const bool is_symmetric : {true, false}) {
    std::map<replica_id, node_set> cut;
    for (const auto& [from, to] : links.cuts_)
      if (from != to && links.cuts_.contains({to, from}) == is_symmetric)
        cut[from].insert(to);
    add_phrases(phrases, std::move(cut), is_symmetric, name_of);
  }
  return fmt::format("{}", fmt::join(phrases, "; "));
}

std::string virtual_network::describe_qualities(const node_namer& name_of) const {
  std::map<std::string, std::map<replica_id, node_set>> by_quality;
  for (const auto& [link, params] : links.overrides_)
    if (link.first != link.second)
      by_quality[describe_quality(params)][link.first].insert(link.second);
  std::vector<std::string> phrases;
  for (const auto& [text, affected] : by_quality) {
    add_phrases(phrases, affected, false, name_of);
    phrases.back() += ": " + (text.empty() ? "intact" : text);
  }
  for (const auto& [name, params] :
       {std::pair{"replicas", links.quality_}, {"clients", links.client_quality_}})
    if (const auto text = describe_quality(params); !text.empty())
      phrases.push_back(fmt::format("{}: {}", name, text));
  return fmt::format("{}", fmt::join(phrases, "; "));
}

std::string_view to_string(delivery_status status) {
  constexpr std::string_view names[] = {"sent", "lost", "duplicated", "partitioned", "held"};
  return names[std::to_underlying(status)];
}

void virtual_network::isolate(const std::vector<replica_id>& inside,
                              const std::vector<replica_id>& replicas) {
  for (const auto id : inside)
    check_replica(id, replicas.size());
  links.partition(inside, replicas, "isolate");
  links.isolated_.insert(inside.begin(), inside.end());
}

void virtual_network::add_replica() {
  const replica_id added{static_cast<std::uint16_t>(links.replicas_++)};
  if (!links.isolated_.empty())
    links.cut({added}, std::vector(links.isolated_.begin(), links.isolated_.end()));
}

virtual_network::transit virtual_network::send(replica_id from, replica_id to, std::string_view bytes,
                                               instant now) {
  ++sent_;
  if (links.is_cut(from, to))
    return {delivery_status::partitioned};
  const auto params = links.quality(from, to);
  if (rng_.bernoulli(params.loss))
    return {delivery_status::lost};
  if (links.holds(from, to)) {
    links.held_.push_back({sent_, from, to, std::string(bytes)});
    return {delivery_status::held};
  }
  const bool duplicated = rng_.bernoulli(params.duplicate);
  const auto arrival = arrival_time({from, to}, params, bytes.size(), now);
  if (!duplicated)
    return {delivery_status::sent, arrival};
  return {delivery_status::duplicated, arrival, arrival_time({from, to}, params, bytes.size(), now)};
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
