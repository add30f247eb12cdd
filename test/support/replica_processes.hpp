#pragma once
// Runs replicas as child processes. This process acts as their network and their clients.

#include "actors/json/simulator_codec.hpp"
#include "app/sim/system/child_process.hpp"
#include "app/sim/system/udp_socket.hpp"

#include <functional>
#include <map>
#include <string>
#include <vector>

namespace troupe::test {

class replica_processes {
 public:
  struct config {
    std::string executable;
    std::uint16_t replicas = 3;
    std::string data{}; ///< the parent of the data directories; empty keeps the logs in memory
    std::vector<std::string> options{}; ///< extra arguments for troupe-replica
  };
  using reply_sink = std::function<void(const json::envelope&)>;

  /// Starts all replicas. The watchdog must outlive them.
  replica_processes(config setup, const sim::watchdog& watchdog);

  /// Precondition: the replica is not running.
  void start(replica_id id);
  /// Sends SIGKILL to all of these replicas before it waits for any.
  void kill(const std::vector<replica_id>& victims);
  /// The running replicas that have sent a message, which reveals their port.
  std::vector<replica_id> connected() const;
  pid_t process_of(replica_id id) const { return processes_.at(id).id(); }
  /// Throws std::runtime_error if a replica has exited by itself.
  void require_no_exit() const;

  /// Precondition: `header.replica` is connected.
  void send_request(const json::request_header& header, const command& request);
  /// Waits up to `wait_ms` for messages. Forwards peer messages, and passes replies to `on_reply`. Throws
  /// std::runtime_error for a malformed message.
  void poll(int wait_ms, const reply_sink& on_reply);

 private:
  bool is_replica(replica_id id) const { return id.value < setup_.replicas; }

  config setup_;
  const sim::watchdog& watchdog_;
  sim::udp_socket socket_;
  std::map<replica_id, sim::child_process> processes_;
  std::map<replica_id, std::uint16_t> ports_;
};

} // namespace troupe::test
