#include "app/sim/processes/process_cluster.hpp"

#include "app/sim/processes/clusters.hpp"
#include "protocol/random_source.hpp"

#include <array>
#include <cstddef>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sys/prctl.h>
#include <sys/syscall.h>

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

void keep_descendants_in_group() {
  std::array<sock_filter, 5> program{{{BPF_LD | BPF_W | BPF_ABS, 0, 0, offsetof(seccomp_data, nr)},
                                      {BPF_JMP | BPF_JEQ, 2, 0, SYS_setsid},
                                      {BPF_JMP | BPF_JEQ, 1, 0, SYS_setpgid},
                                      {BPF_RET, 0, 0, SECCOMP_RET_ALLOW},
                                      {BPF_RET, 0, 0, SECCOMP_RET_ERRNO}}}; // an errno of 0 is success
  const sock_fprog filter{program.size(), program.data()};
  prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
  syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_SPEC_ALLOW, &filter);
}

std::unique_ptr<process_cluster> process_cluster::start(process_config config, process_listener& listener) {
  if (!config.environment)
    config.environment = [](replica_id) { return std::vector<std::string>(); };
  if (config.virtual_time)
    return start_virtual_time_cluster(std::move(config), listener);
  return start_real_time_cluster(std::move(config), listener);
}

} // namespace troupe::sim
