#pragma once
// A cluster of servers for Redis clients on virtual time. The protocol, the actors and the state are the real
// ones; sockets never split anything, disks forget what was not synced, and the calendar jumps as it is told.

#include "actors/trace/recorder.hpp"
#include "protocol/cluster/comparison.hpp"
#include "protocol/raft/invariants.hpp"
#include "store/command_info.hpp"
#include "store/random_source.hpp"
#include "testkit/check/replay/replay.hpp"

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace troupe {

class virtual_servers {
 public:
  struct setup {
    std::uint64_t seed = 1;
    std::uint16_t servers = 1; ///< with ids from 1 on
    duration sync_takes = std::chrono::milliseconds(1);
    duration longest_way = std::chrono::microseconds(200); ///< of a message from one server to another
    std::size_t snapshot_after_bytes = 4 << 10;            ///< of the log
    std::uint64_t max_memory = 0;                          ///< of the data; 0: no limit
    std::size_t answered_at_once_bytes = SIZE_MAX;         ///< see server_router_options
    std::uint32_t version = kv::newest_version;            ///< of the commands, that programs know at first
    trace::recorder* recorder = nullptr;                   ///< takes down what happens; null: nobody does
  };

  static constexpr replica_id first{1};

  explicit virtual_servers(setup s);
  ~virtual_servers();
  virtual_servers(const virtual_servers&) = delete;
  virtual_servers& operator=(const virtual_servers&) = delete;

  // ---- processes, and what is between them

  /// All that do not run, but for those that were removed or have lost their disks.
  void start();
  void start(replica_id id);
  /// One that the others have let in, with an empty disk.
  void add(replica_id id, std::string name);
  /// From its next start on it runs a program of this version.
  void update(replica_id id, std::uint32_t version = kv::newest_version) { programs_[id] = version; }
  std::string name_of(replica_id id) const { return names_.at(id); }
  /// Ends one at this moment: its connections are gone, and what was not synced is lost.
  /// @param survivors  so many entries stay all the same: a disk may have written more than it has told
  void kill(replica_id id = first, std::size_t survivors = 0);
  /// The same, and nothing is left on its disk: it can come back only as somebody else.
  void lose(replica_id id);
  /// Who has ended by itself since the last time, having been removed.
  std::vector<replica_id> take_removed() { return std::exchange(removed_, {}); }
  bool runs(replica_id id) const;
  /// All members run and vote, and know each other's names.
  bool is_complete(std::size_t members) const;
  std::vector<replica_id> running() const;
  /// What its state was like when all were to compare theirs.
  const nodes::state_digest& compared(replica_id id) const;
  /// How often any was started.
  std::uint64_t lives() const { return lives_; }
  /// Of several, one that has begun anew may lead with a clock that is behind, until it has got an entry in
  /// time.
  bool keeps_time() const { return setup_.servers == 1 || lives_ == setup_.servers; }
  /// Another number says that time may have jumped: where one leads whose clock is behind, the next one does
  /// not wait for it.
  std::size_t era() const { return keeps_time() ? 0 : leaders(); }
  /// From now on nothing gets from one to the other.
  void cut(replica_id from, replica_id to) { cuts_.emplace(from, to); }
  void mend() { cuts_.clear(); }
  /// How long this server's syncs take, from the next one on.
  void set_sync_latency(replica_id id, duration latency);
  /// The longest one-way delay of messages that are sent from now on; positive.
  void set_network_latency(duration latency) { setup_.longest_way = latency; }

  // ---- clients. Precondition: their server runs

  using client_number = std::uint64_t;
  client_number connect(replica_id to = first);
  void send(client_number c, std::string_view bytes);
  /// Its connection ends with the server's process.
  bool is_connected(client_number c) const { return clients_.contains(c); }
  /// What has arrived for this client since the last time.
  std::string read(client_number c);
  /// Whoever owns its socket would go on reading.
  bool wants_input(client_number c) const;
  /// All that the server keeps for this client.
  std::size_t held_bytes(client_number c) const;
  /// The data of this client's server has come to the limit.
  bool is_full(client_number c) const;

  // ---- time

  instant now() const { return now_; }
  void run_for(duration d);
  /// As if somebody set the machines' date.
  void turn_calendar(std::chrono::milliseconds by) { calendar_ += by; }
  /// Sets how far one machine's wall clock is ahead of `date`. The skew survives restarts.
  void set_clock_skew(replica_id id, std::chrono::milliseconds skew) { clock_skews_[id] = skew; }
  /// What a wall clock without skew shows.
  wall_time date() const {
    return {(calendar_ + std::chrono::floor<std::chrono::milliseconds>(now_.since_start)).count()};
  }
  /// How often `run_for` has stopped for a timer, a message or a disk.
  std::uint64_t wakeups() const { return wakeups_; }
  /// The warnings that all nodes have logged, one per line.
  const std::string& warning_log() const { return warning_log_; }

  // ---- judges

  /// Compares all that clients were answered with the committed log, and the servers' states with each other.
  /// Returns the rules that were broken since the start, in words.
  std::vector<std::string> verify() const;
  std::size_t committed() const { return observer_.committed().size(); }
  std::size_t requests() const { return seen_.size(); }
  /// Who leads, in the eyes of a majority; nobody, if they differ.
  std::optional<replica_id> leading() const;
  /// How often somebody was elected.
  std::size_t leaders() const { return observer_.leaders().size(); }

 private:
  class server;
  class slow_disk;
  struct parcel;

  server& server_of(client_number c) const { return *servers_.at(clients_.at(c)); }
  std::vector<replica_id> founders() const;
  void post(parcel p);
  void deliver();
  void settle();
  wall_time wall_clock(replica_id id) { return {date().ms + clock_skews_[id].count()}; }

  setup setup_;
  random_source random_;
  instant now_;
  std::chrono::milliseconds calendar_{1'700'000'000'000};
  std::map<replica_id, std::chrono::milliseconds> clock_skews_;
  std::uint64_t wakeups_ = 0;
  std::string warning_log_;
  std::map<replica_id, std::unique_ptr<slow_disk>> disks_;
  std::map<replica_id, std::unique_ptr<server>> servers_; ///< that run
  std::map<replica_id, std::string> names_;
  std::map<replica_id, std::uint64_t> lives_of_;
  std::map<replica_id, std::uint32_t> programs_; ///< the newest version of the commands that each knows
  std::set<replica_id> ending_;                  ///< have been told that they are members no longer
  std::vector<replica_id> removed_;
  std::uint64_t lives_ = 0;
  std::map<client_number, replica_id> clients_; ///< where each is connected
  client_number last_client_ = 0;

  std::multimap<instant, parcel> on_their_way_;
  std::map<std::pair<replica_id, replica_id>, instant> last_arrival_;
  std::set<std::pair<replica_id, replica_id>> cuts_;

  raft::observer observer_;
  std::vector<std::string> violations_;
  std::vector<replay::observation> seen_;
  std::map<request_id, std::size_t> places_; ///< in `seen_`
  std::int64_t events_ = 0;                  ///< orders what was asked and answered in one moment
};

} // namespace troupe
