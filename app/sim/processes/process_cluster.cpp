#include "app/sim/processes/process_cluster.hpp"

#include "app/sim/processes/clusters.hpp"
#include "protocol/random_source.hpp"

#include <poll.h>

namespace troupe::sim {

std::vector<std::vector<std::string>> id_arguments(const process_config& config) {
  constexpr std::uint64_t peer_order_stream = 301;
  std::vector<std::vector<std::string>> arguments(config.replicas);
  if (config.transport == process_transport::standard_io)
    return arguments;
  std::vector<std::string> ids;
  for (std::size_t i = 0; i < config.replicas; ++i)
    ids.push_back(to_string(replica_id{static_cast<std::uint16_t>(i)}));
  random_source rng(config.seed, peer_order_stream);
  for (std::size_t i = 0; i < config.replicas; ++i) {
    arguments[i].push_back(ids[i]);
    for (auto peers = ids; std::erase(peers, arguments[i].back()), !peers.empty();)
      arguments[i].push_back(rng.pick(peers));
  }
  return arguments;
}

bool is_readable(int fd) {
  pollfd entry{fd, POLLIN, 0};
  return fd >= 0 && poll(&entry, 1, 0) > 0;
}

std::unique_ptr<process_cluster> process_cluster::start(process_config config, process_listener& listener) {
  if (!config.environment)
    config.environment = [](replica_id) { return std::vector<std::string>(); };
  if (config.virtual_time)
    return start_virtual_cluster(std::move(config), listener);
  return start_real_cluster(std::move(config), listener);
}

} // namespace troupe::sim
