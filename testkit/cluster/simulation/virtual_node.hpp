#pragma once
// One simulated machine of a virtual_cluster, and the interface to the program that runs on it.

#include "actors/actor_group.hpp"
#include "actors/disk/memory_storage.hpp"
#include "testkit/cluster/simulation/fiber.hpp"
#include "testkit/cluster/simulation/virtual_clock.hpp"
#include "testkit/cluster/simulation/virtual_disk.hpp"

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <vector>

namespace troupe::testkit {

/// The groups of actors that a server may run on separate threads.
enum class node_thread {
  clients, ///< the client network actor
  router,  ///< in a `troupe::node`, its applier
  raft,    ///< with the log store and the peer network actor
};

/// One incarnation of a course replica or a server.
class node_process {
 public:
  virtual ~node_process() = default;
  /// Null while the process runs without Raft, as a server does until it has joined its cluster.
  virtual actors::actor_group* actors() = 0;
  /// Hashes the applied state. Precondition: `actors` is not null.
  virtual std::uint64_t checksum() const = 0;
  /// Handles the input that arrived while the process was paused or stalled.
  virtual void read_queued_input() = 0;
  /// Called whenever no actor of the cluster is runnable.
  virtual void on_idle() = 0;
  /// Called at a clean stop, after the log has been closed.
  virtual void on_shut_down() {}
};

/// What survives a crash, and its injected faults.
struct node_storage {
  actors::memory_storage durable; ///< with a disk: the model of what the disk must contain
  std::optional<virtual_disk> disk;
  std::vector<raft::storage_write> unsynced; ///< writes since the last sync
  bool was_full = false;                     ///< the last sync did not fit
  /// Fault injection when there is no disk.
  enum class write_fault { none, next_fails, has_failed } fault = write_fault::none;
  std::uint64_t disk_count = 0;      ///< disks created so far
  std::function<void()> undo_damage; ///< set while the disk has injected damage
  duration latency{0};
  bool flush_scheduled = false;
};

struct virtual_node {
  struct countdown {
    std::size_t steps;
    std::function<void()> callback;
  };

  replica_id id;     ///< names the machine, and never changes
  replica_id member; ///< the id in Raft; `no_replica` until a server has joined
  node_storage storage;
  virtual_clock clock;
  bool clock_jumped = false; ///< after a jump, armed timers may fire too late
  instant next_tick = never; ///< the last tick that was scheduled to make up for that
  std::chrono::milliseconds wall_clock_skew{0};

  std::unique_ptr<node_process> process; ///< null while the node is down
  std::uint64_t incarnation = 0;         ///< number of starts
  /// False from the moment of a crash. The actors still have to exit, but must have no more effect.
  bool is_alive = false;
  bool paused = false;
  std::set<node_thread> stalled;
  std::vector<countdown> countdowns;
  std::optional<std::string> last_rejection; ///< why the Raft core last rejected an input
  /// Holds the router while it is in the middle of a message; see `virtual_cluster::keep_router_busy`.
  std::unique_ptr<fiber> busy_router;

  /// Null if the node is down, is being started, or runs without Raft.
  actors::actor_group* actors() const { return process ? process->actors() : nullptr; }
  /// Whether the state machine may lack committed entries although no actor is runnable.
  bool is_router_held() const { return busy_router || is_suspended(node_thread::router); }
  bool is_suspended(node_thread thread) const { return paused || stalled.contains(thread); }
};

} // namespace troupe::testkit
