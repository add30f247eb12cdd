#pragma once
// What the Redis protocol needs from the rest of the server.

#include "protocol/cluster/report.hpp"
#include "protocol/command.hpp"
#include "protocol/histogram.hpp"
#include "store/listener.hpp"

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::redis {

class connection;

/// Since 1970 (UTC). Whoever owns the sockets derives it from a clock that never jumps back.
using time_of_day = std::chrono::microseconds;

inline constexpr std::size_t databases = 16;

/// A command for the state, `.in 3 GET key` for example.
struct request {
  std::uint64_t ticket; ///< names the answer; counts up on each connection
  troupe::command command;
  bool writes; ///< it has to go through the log
};

/// What INFO and ROLE tell about the server, and only others know.
struct facts {
  struct database {
    std::uint64_t keys = 0;
    std::uint64_t expires = 0; ///< keys that end by time
    std::uint64_t mean_time_to_live_ms = 0;
  };
  std::string_view version{}; ///< of this program
  std::array<database, databases> keyspace{};
  std::uint64_t scripts = 0; ///< that EVALSHA finds
  std::uint64_t used_memory = 0;
  std::uint64_t peak_memory = 0;
  std::uint64_t resident_memory = 0;
  std::uint64_t expired_keys = 0; ///< since the start
  std::uint64_t keyspace_hits = 0;
  std::uint64_t keyspace_misses = 0;
  double cpu_seconds_system = 0;
  double cpu_seconds_user = 0;
};

/// The servers that are one store, as this one sees them.
struct cluster_facts {
  struct member {
    std::string id;
    std::string name;
    std::string address; ///< of its port for other servers; empty: not known
    std::string host;    ///< where this server hears it; empty: nowhere
    std::string role;    ///< `votes`, `learns`, `joins`
    bool leads = false;
    bool is_heard = false;   ///< by this server, or it is this server
    bool is_stalled = false; ///< it responds, but lags and has made no progress for several seconds
    /// Entries that another server has applied and this one has not, as far as is known.
    std::uint64_t behind = 0;
    std::optional<bool> has_same_data{}; ///< as this server, when they compared it last; nothing: not known
    nodes::report said;                  ///< the latest
    nodes::traffic traffic;
  };
  std::string name;    ///< nobody else's
  std::string id;      ///< of this server
  std::string last_id; ///< that a server was given
  std::vector<member> members;
  std::uint64_t term = 0;
  std::uint64_t applied = 0;  ///< the last entry of the log in this server's state
  std::uint64_t compared = 0; ///< the entry behind which servers have compared their data last

  // How long this server has taken since its start:
  histogram writes{};   ///< from a write's arrival until it had taken effect here
  histogram applying{}; ///< to apply what was committed together
  histogram syncs{};    ///< to make a batch of the log durable
};

/// Implemented by whoever owns the sockets.
class surroundings {
 public:
  virtual ~surroundings() = default;

  /// Hands in a command for the state. Its answer comes back by `from.answer`, at any time and in any order,
  /// or never if the connection is gone by then. Commands of one connection take effect in their order.
  virtual void submit(connection& from, request r) = 0;

  /// Records what all servers do for so long. `from` gets the answer to this ticket when there are files to
  /// read.
  virtual void record(connection& from, std::uint64_t ticket, std::chrono::seconds length) = 0;

  /// Something changed about this connection that none of its own calls has caused: there is output, or it is
  /// over, or it wants input again. It must not be destroyed in here.
  virtual void wake(connection& c) = 0;

  virtual facts describe() = 0;
  virtual cluster_facts cluster() = 0;
  /// The Unix time that the cluster agrees on; cheap. Empty if there is no cluster behind the protocol.
  virtual std::optional<time_of_day> cluster_time() { return std::nullopt; }
  /// How much memory the data takes; cheap.
  virtual std::uint64_t used_memory() = 0;
  /// What a key holds, as far as this server has applied the log; cheap.
  virtual kv::holding held_by(int database, std::string_view key) = 0;
};

} // namespace troupe::redis
