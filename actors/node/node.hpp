#pragma once
// A member of a real, durable cluster that replicates your state machine. See docs/node.md.
//
//   troupe::node node({.application = "bank",
//                      .make_state = [] { return std::make_unique<bank>(); },
//                      .name = "a",
//                      .initial_cluster = {{"a", "127.0.0.1:7101"}, {"b", "127.0.0.1:7102"},
//                                          {"c", "127.0.0.1:7103"}},
//                      .data = "data/a"});
//   const troupe::reply result = node.submit({"DEPOSIT", "ann", "10"}).get();

#include "actors/node/types.hpp"
#include "actors/state/key_value_store.hpp"
#include "protocol/small_state_machine.hpp"

#include <chrono>
#include <filesystem>
#include <functional>
#include <future>
#include <map>
#include <memory>
#include <string>

namespace troupe {

/// The configuration of a `node`. The first five fields are required. A name consists of 1 to 64 letters,
/// digits, dots, hyphens and underscores. A duration is at most a day.
struct node_options {
  /// The name of your program. A node refuses the peers and the directories of any other. It is not a
  /// version: it must stay the same when you upgrade.
  std::string application;
  /// Creates the state machine in its initial state, as for `test_cluster` and `run_chaos`. It is called more
  /// than once, and on several threads. `actors::make_key_value_store` gives a map of strings.
  state_machine_factory make_state;
  /// The name of this node, which must be a key of `initial_cluster`.
  std::string name;
  /// The `HOST:PORT` of each member, by its name; 1 to 21 of them. If all have empty directories and the same
  /// list, they found a cluster. Otherwise an empty directory joins the cluster of any listed node, in place
  /// of a silent member of its name. The list may change between starts, except for this node's own address.
  /// A host name is resolved whenever a node connects.
  std::map<std::string, std::string> initial_cluster;
  /// The directory for the log and the snapshots. It is created if necessary, and belongs to this node alone.
  std::filesystem::path data;

  /// A directory with `ca.pem`, and with `NAME.pem` and `NAME.key` for this node. The common name in that
  /// certificate must be the node's name. Required unless all members are on loopback.
  std::filesystem::path peer_certs{};
  /// The `IP:PORT` to listen at. The default is this node's address in `initial_cluster`, or its port on all
  /// IPv4 interfaces if that address has a host name.
  std::string listen{};

  /// After this long, a request is answered with `unknown` or `no_effect`.
  std::chrono::milliseconds timeout{10'000};
  /// Further requests are refused while the unanswered ones take this much memory. While the replies that
  /// wait for their callbacks take more, no further request is sent to the leader.
  std::size_t max_pending_bytes = 64 << 20;
  /// How long one call of the state machine or of a callback may take. A longer one shows in `status`. If the
  /// state machine keeps a committed write waiting for three seconds longer than this, the node gives up its
  /// leadership.
  std::chrono::milliseconds max_call_time{10'000};
  /// A snapshot replaces the log once that has grown by this much, and by the size of the last snapshot.
  std::size_t snapshot_after_bytes = 8 << 20;

  /// Records every message of the actors in this file, for `troupe-trace`. If it exists, a number is appended
  /// to its name. The default is `PREFIX.ID` if the environment variable `TROUPE_TRACE` is `PREFIX`.
  std::filesystem::path trace{};
  /// Receives each line of the node's log, without a newline. Serious ones begin with `warning:` or
  /// `error:`.
  std::function<void(std::string_view)> on_log{};
  /// Called once if the node cannot go on, or has been removed, with the reason. It is not called when the
  /// node is destroyed.
  std::function<void(std::string_view)> on_stop{};
};

/// One replica, which runs on threads of its own. All functions are thread-safe.
///
/// A node is a guest in your process: it installs no signal handler, prints nothing, and never ends the
/// process. If the disk fails, or the state machine throws in anything but a read, the node stops, and
/// `status` says why.
///
/// The callbacks of a node run one at a time, on a thread that does nothing else. They may call `submit` and
/// `status`. An exception from one is logged, and has no other effect.
class node {
 public:
  /// Opens the directory and the port, and starts. Does not wait for the other members.
  /// @throws std::invalid_argument if an option is invalid
  /// @throws std::runtime_error if the directory, the port, a certificate or the trace file is unusable
  explicit node(node_options options);
  /// Gives pending requests up to a second, and then hands over the leadership within another. Answers the
  /// remaining writes with `unknown`, and waits until the state machine and all callbacks have returned.
  /// What those last callbacks submit is dropped. In one of its own callbacks it returns at once, and all
  /// this happens in the background.
  ~node();
  node(const node&) = delete;
  node& operator=(const node&) = delete;

  /// Executes a command, whether or not this node leads. Does not block.
  ///
  /// A write is executed at most once, and the writes of this node in the order of their submission. A read
  /// is linearizable, but may overtake a write that has not been answered yet. A command and a reply may each
  /// have up to 32 MiB.
  ///
  /// @param on_reply  called once. If the node refuses the command at once, because it is empty or too large,
  ///   too many are pending or the node has stopped, that happens on the caller's thread
  void submit(command cmd, std::function<void(reply)> on_reply);
  /// The same, with a future that never holds an exception. A callback may wait for it.
  std::future<reply> submit(command cmd);

  /// Removes a member, which may be the leader or this node. That member stops by itself. Does not block.
  ///
  /// The outcome is `ok` once the quorum no longer needs the member. It is `no_effect` if there is no such
  /// member, if it is the last, or if the leader could not reach a majority of the remaining voters. After
  /// `unknown`, leave the member running until it stops by itself.
  std::future<reply> remove_member(std::string_view name);
  /// Makes every member hash its state machine at the same index of the log. Does not block. It finds a state
  /// machine that is not deterministic. Each member executes no command while it hashes, and the result waits
  /// for up to `timeout` for those that have not answered.
  std::future<state_comparison> compare_states();

  /// Blocks until the node's phase is `ready`, and returns true. Returns false after the timeout, or as soon
  /// as the node has stopped; `status` then says why. Requests need not wait for this.
  bool wait_until_ready(std::chrono::milliseconds timeout = std::chrono::seconds(30)) const;
  /// Returns the phase, the leader, the members and any problem. Does not block.
  node_status status() const;

  /// Returns a function that submits like `submit`, and that may outlive the node. It then refuses all
  /// commands.
  std::function<void(command, std::function<void(reply)>)> submitter() const;

 private:
  class process;
  std::shared_ptr<process> process_;
};

/// Reads the state out of a stopped node's directory, without changing it, for when a majority is lost.
///
/// It loads the snapshot and executes the whole log. The result can therefore include writes that were never
/// acknowledged. It lacks acknowledged ones that this node had not got.
/// @throws std::runtime_error if the directory is in use, damaged, or not that of this application, and
///   whatever the state machine throws
loaded_state load_directory(const std::filesystem::path& data, std::string_view application,
                            const state_machine_factory& make_state);

} // namespace troupe
