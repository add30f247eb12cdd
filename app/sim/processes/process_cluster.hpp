#pragma once
// The replica processes of one run, on real or on virtual time. This layer moves bytes and signals, and knows
// nothing about the messages.

#include "app/sim/system/child_process.hpp"
#include "app/sim/system/watchdog.hpp"
#include "protocol/types.hpp"
#include "testkit/course/run_log.hpp"

#include <chrono>
#include <functional>
#include <memory>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::sim {

/// The course's three transports, and Maelstrom's: no arguments, and one message per line on standard input
/// and output.
enum class process_transport { datagram, stream, seqpacket, standard_io };

struct process_config {
  std::string program; ///< absolute path of the executable
  process_transport transport = process_transport::datagram;
  std::size_t replicas = 0; ///< their ids are 0000, 0001, ...
  std::uint64_t seed = 0;   ///< orders the peers in the arguments; on virtual time, determines everything
  bool virtual_time = false;
  const watchdog& guard;
  int stop_fd = -1; ///< becomes readable when all runs must stop
  /// Changes to a replica's inherited environment: `NAME=value` sets, `NAME` unsets.
  std::function<std::vector<std::string>(replica_id)> environment;
  /// On virtual time, the CPU time after which a replica that never waits counts as hung.
  duration max_computation = std::chrono::seconds(3);
};

/// Is told what the processes do, on the thread that calls the cluster. A callback may call `now`, `send`
/// and `learn_address`.
class process_listener {
 public:
  virtual ~process_listener() = default;
  /// The replica has connected to its Unix socket or, with `standard_io`, has been started.
  virtual void on_connected(replica_id replica) = 0;
  /// One message without its framing. It can be any bytes.
  virtual void on_message(replica_id replica, std::string_view bytes) = 0;
  /// One printable line of the replica's own output.
  virtual void on_output(replica_id replica, output_stream stream, const std::string& line) = 0;
  /// The replica has ended or disconnected without being told to. Its last output comes before this call.
  virtual void on_exit(replica_id replica, const std::string& reason) = 0;
  /// A message was dropped because the replica's socket buffer is full.
  virtual void on_send_blocked(replica_id replica) = 0;
  /// The run cannot go on, because the replica does not read, does not exit, or never waits.
  virtual void on_hang(replica_id replica, course::replica_error kind, const std::string& reason) = 0;
};

/// The program cannot run on virtual time. `what()` gives the reason as a clause, such as "it is a Go
/// program, which bypasses the C library".
struct needs_real_time : std::runtime_error {
  using std::runtime_error::runtime_error;
};

/// On virtual time, the same configuration and the same calls cause the same callbacks at the same times.
/// Clusters on different threads do not affect each other. No process outlives its cluster.
class process_cluster {
 public:
  enum class wake_up {
    idle,       ///< the deadline has come, or nothing happened that would wake the course's simulator
    activity,   ///< the listener was told of something that would wake it
    interrupted ///< `stop_fd` is readable
  };

  /// Starts all replicas, without calling the listener yet. Throws std::runtime_error if that fails.
  static std::unique_ptr<process_cluster> start(process_config config, process_listener& listener);
  virtual ~process_cluster() = default;

  /// The system's monotonic clock, or the virtual clock, which starts at one second.
  virtual instant now() const = 0;
  /// Lets the replicas run until there is something to report, or until the deadline. Throws needs_real_time.
  virtual wake_up run_until(instant deadline) = 0;

  /// How often the replicas have woken up without getting or sending a message; 0 on real time.
  virtual std::uint64_t idle_turns() const { return 0; }

  /// Frames and sends a message. Does nothing if the replica is not running.
  /// @param give_up  when to report `on_hang` if the transport blocks its sender
  virtual void send(replica_id to, std::string message, instant give_up) = 0;
  /// Uses the source address of the replica's last datagram for all further sends.
  virtual void learn_address(replica_id replica) = 0;

  /// Ends a replica with SIGTERM, or with SIGKILL if `force` is set. Only on real time does it wait for that.
  virtual void kill(replica_id replica, bool force) = 0;
  /// Starts a killed replica again, with the same arguments and the files that it has written.
  virtual void restart(replica_id replica) = 0;
  virtual void pause(replica_id replica) = 0;
  virtual void resume(replica_id replica) = 0;
  /// Ends all replicas, and reports their remaining output.
  virtual void stop() = 0;
};

} // namespace troupe::sim
