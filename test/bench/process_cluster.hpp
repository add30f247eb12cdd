#pragma once
// Runs replicas as child processes. This process acts as their network and their clients.

#include "actors/json/simulator_codec.hpp"
#include "app/sim/child_process.hpp"
#include "app/sim/udp_socket.hpp"

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

namespace troupe::bench {

/// The path of the troupe-replica next to this executable.
std::string default_replica_path();

struct process_cluster_config {
  std::string executable;
  std::uint16_t replicas = 3;
  std::string log_level = "error";
  std::string data{};                 ///< the parent of the data directories; empty keeps the logs in memory
  std::vector<std::string> options{}; ///< extra arguments for troupe-replica
};

class process_cluster {
 public:
  using reply_sink = std::function<void(const json::envelope&)>;
  using peer_message_sink = std::function<void(const json::envelope&)>;
  using line_sink = std::function<void(replica_id, const std::string&)>;

  process_cluster(const process_cluster_config& setup, const sim::watchdog& watchdog);

  /// Whether every replica has sent a message, which reveals its port.
  bool all_connected() const;
  /// The leader named in the last reply, or `no_replica`.
  replica_id leader() const { return leader_; }
  /// The replica at `number` modulo the cluster size.
  replica_id pick(std::size_t number) const;

  void send_request(const json::request_header& header, const command& request);
  /// Waits up to `wait_ms` for messages. Forwards peer messages, and passes replies to `on_reply`.
  void poll(int wait_ms, const reply_sink& on_reply);

  /// Calls `sink` for every peer message, once per recipient.
  void on_peer_message(peer_message_sink sink) { peer_message_sink_ = std::move(sink); }
  /// Partitions a replica from its peers. `no_replica` heals the partition.
  void isolate(replica_id id) { isolated_ = id; }

  pid_t process_of(replica_id id) const { return processes_.at(id)->id(); }
  /// Sends SIGKILL.
  void kill(replica_id id);
  /// Reports the lines that the replicas have printed since the last call.
  void read_output(const line_sink& on_line);

 private:
  void forward(const json::envelope& envelope, std::string_view bytes);

  sim::udp_socket socket_;
  std::map<replica_id, std::unique_ptr<sim::child_process>> processes_;
  std::map<replica_id, std::uint16_t> ports_; ///< 0: not known yet
  replica_id leader_ = no_replica;
  replica_id isolated_ = no_replica;
  peer_message_sink peer_message_sink_;
};

} // namespace troupe::bench
