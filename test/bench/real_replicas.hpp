#pragma once
// Runs replicas as child processes. This process acts as their network and their clients.

#include "actors/network/json/simulator_codec.hpp"
#include "app/sim/child_process.hpp"
#include "app/sim/udp_socket.hpp"

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

namespace troupe::bench {

/// The path of the troupe-replica next to this executable.
std::string replica_beside_this();

struct real_setup {
  std::string executable;
  std::uint16_t replicas = 3;
  std::string log_level = "error";
  std::string data{};                 ///< the parent of the data directories; empty keeps the logs in memory
  std::vector<std::string> options{}; ///< extra arguments for troupe-replica
};

class real_replicas {
 public:
  using answer_sink = std::function<void(const wire::envelope&)>;
  using passage_sink = std::function<void(const wire::envelope&)>;
  using line_sink = std::function<void(replica_id, const std::string&)>;

  real_replicas(const real_setup& setup, const sim::watchdog& guard);

  /// Whether every replica has sent a message, which reveals its port.
  bool are_there() const;
  /// The leader named in the last reply, or `no_replica`.
  replica_id leader() const { return leader_; }
  /// The replica at `number` modulo the cluster size.
  replica_id pick(std::size_t number) const;

  void ask(const wire::request_header& header, const command& c);
  /// Waits up to `wait_ms` for messages. Forwards peer messages, and passes replies to `on_reply`.
  void turn(int wait_ms, const answer_sink& take);

  /// Calls `sink` for every peer message, once per recipient.
  void watch(passage_sink sink) { watching_ = std::move(sink); }
  /// Partitions a replica from its peers. `no_replica` heals the partition.
  void cut_off(replica_id id) { cut_off_ = id; }

  pid_t process_of(replica_id id) const { return processes_.at(id)->id(); }
  /// Sends SIGKILL.
  void kill(replica_id id);
  /// Reports the lines that the replicas have printed since the last call.
  void read_output(const line_sink& take);

 private:
  void pass_on(const wire::envelope& e, std::string_view bytes);

  sim::udp_socket socket_;
  std::map<replica_id, std::unique_ptr<sim::child_process>> processes_;
  std::map<replica_id, std::uint16_t> ports_; ///< 0: not known yet
  replica_id leader_ = nobody;
  replica_id cut_off_ = nobody;
  passage_sink watching_;
};

} // namespace troupe::bench
