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

#include "troupe/actors/node/log_function.hpp"
#include "troupe/actors/node/metrics.hpp"
#include "troupe/actors/node/types.hpp"
#include "troupe/actors/state/key_value_store.hpp"
#include "troupe/protocol/small_state_machine.hpp"

#include <chrono>
#include <expected>
#include <filesystem>
#include <functional>
#include <future>
#include <map>
#include <memory>
#include <optional>
#include <ranges>
#include <stdexcept>
#include <string>
#include <utility>

namespace troupe {

/// The addresses of members, by name. It is built like a map, but throws `std::invalid_argument` if the list
/// repeats a name.
struct member_addresses : std::map<std::string, std::string> {
  member_addresses() = default;
  member_addresses(map addresses) : map(std::move(addresses)) {}
  member_addresses(std::initializer_list<value_type> list, key_compare = {}, const allocator_type& = {})
      : member_addresses(list.begin(), list.end()) {}
  template <class Iterator>
  requires requires(Iterator next) { value_type(*next); }
  member_addresses(Iterator first, Iterator last, key_compare = {}, const allocator_type& = {}) {
    for (; first != last; ++first)
      add_new(value_type(*first));
  }
  template <std::ranges::input_range Range>
  requires std::constructible_from<value_type, std::ranges::range_reference_t<Range>>
  member_addresses(std::from_range_t, Range&& members, key_compare = {}, const allocator_type& = {}) {
    for (auto&& member : members)
      add_new(value_type(member));
  }

 private:
  void add_new(value_type member) {
    if (!insert(std::move(member)).second)
      throw std::invalid_argument("node_options.initial_cluster: lists a name twice");
  }
};

/// The configuration of a `node`. The first five fields are required. A name consists of 1 to 64 letters,
/// digits, dots, hyphens and underscores. A duration is at most a day.
struct node_options {
  /// The name of your program. A node refuses the peers and the directories of any other. It must stay the
  /// same when you upgrade.
  std::string application;
  /// Creates the state machine in its initial state, as for `test_cluster` and `run_chaos`. It is called more
  /// than once, and on several threads. `actors::make_key_value_store` gives a map of strings.
  state_machine_factory make_state{};
  /// The name of this node, which must be a key of `initial_cluster`.
  std::string name;
  /// The `HOST:PORT` of each member, by its name; 1 to 21 of them. If all have empty directories and the same
  /// list, they found a cluster. Otherwise an empty directory joins the cluster of any listed node, in place
  /// of a silent member of its name. The list may change between starts, except for this node's own address.
  /// A host name is resolved whenever a node connects.
  member_addresses initial_cluster;
  /// The directory for the log and the snapshots. It is created if necessary, and belongs to this node alone.
  std::filesystem::path data;
  /// The version of your program, from 1. Raise it when `apply` or the snapshot's format changes. The
  /// cluster's version follows once all members run it, and `apply` gets that in `context.version`. From then
  /// on, a node with a lower version stops. A new cluster begins at the lowest version of its founders.
  std::uint32_t version = 1;
  /// Names the code of the state machine. Unless a node and all voters have the same one and the same
  /// `version`, it answers only what a majority has computed too, which takes longer. The default is a hash
  /// of the executable. If that is static, or the class is in a shared library, every start counts as another
  /// program. Set this if `apply` depends on a setting or on a library that you change, and change it with
  /// them.
  std::string program{};

  /// A directory with `ca.pem`, and with `NAME.pem` and `NAME.key` for this node. The common name in that
  /// certificate must be the node's name. Without `NAME.pem`, the node takes cert-manager's `ca.crt`,
  /// `tls.crt` and `tls.key`. It reads the files again within seconds of a change. Required unless all
  /// members are on loopback.
  std::filesystem::path peer_certs{};
  /// The `IP:PORT` to listen at. The default is this node's address in `initial_cluster`, or its port on all
  /// interfaces if that address has a host name. `[::]:PORT` serves both IPv4 and IPv6.
  std::string listen{};

  /// After this long, a request is answered with `unknown` or `no_effect`. A short one also limits the writes
  /// in flight, and a long one lets more of them wait.
  std::chrono::milliseconds timeout{10'000};
  /// Further requests are refused while the unanswered ones take this much memory. While the replies that
  /// wait for their callbacks take more, no further request is begun.
  std::size_t max_pending_bytes = 64 << 20;
  /// How long one call of the state machine or of a callback may take. A longer one shows in `status`. Three
  /// seconds later, a leader steps down even if no other node is fit to lead.
  std::chrono::milliseconds max_call_time{10'000};
  /// A snapshot replaces the log once that has grown by this much, and by the size of the last snapshot. It
  /// comes earlier if the commands since the last one have taken seconds to execute.
  std::size_t snapshot_after_bytes = 8 << 20;

  /// Records every message of the actors in this file, for `troupe-trace`. If it exists, a number is appended
  /// to its name. The default is `PREFIX.ID` if the environment variable `TROUPE_TRACE` is `PREFIX`.
  /// If the file fails or cannot keep up, tracing stops, and the log says so.
  std::filesystem::path trace{};
  /// Keeps the latest records of the trace in this much memory, for `save_trace`: 0, or 64 KiB to 256 MiB.
  std::size_t trace_buffer_bytes = 0;
  /// Receives each line of the node's log, without a newline. It takes a `std::string_view`, or a
  /// `log_level` and that. It has a thread of its own, so it can run at the same time as another callback.
  /// While it blocks, the node goes on, and drops lines beyond 10,000.
  log_function on_log{};
  /// Receives the status at the start and after each change, in order, except when only indexes have changed.
  /// Changes that happen while it waits or runs are merged into one call. The last call has the phase
  /// `stopped`, also if the node is destroyed. The first can come before the constructor has returned.
  std::function<void(const node_status&)> on_status{};
  /// Called once if the node cannot go on, or has been removed, with the reason, unless its destructor has
  /// begun. It may destroy the node, and create a new one on the same directory. It can be called before the
  /// constructor has returned, so guard the node's pointer with a mutex, and see `~node`.
  std::function<void(std::string_view)> on_stop{};
};

/// One replica, which runs on threads of its own. All functions are thread-safe.
///
/// A node is a guest in your process: it installs no signal handler, prints nothing, and never ends the
/// process. If the disk fails, or the state machine throws in `apply`, `save` or while it loads its state,
/// the node stops, and `status` says why, with the call, the index and the command. It also stops if `apply`
/// returns other replies than a majority's, or than before a restart. If the process runs out of file
/// descriptors, the node waits until it has some again.
///
/// Your code runs on these threads. Those of the node block all signals but faults.
///
/// - The state machine's thread: its calls, `make_state` for a snapshot, and the functions of `with_state`.
/// - The callbacks' thread: `on_reply`, `on_status` and `on_stop`.
/// - The log's thread: `on_log`.
/// - The caller's thread: `make_state` in the constructor, and the state machine's destructor in the node's.
///   In `submit`, `is_read` of a second state machine, and `on_reply` after a refusal.
///
/// Callbacks may call any function of the node. An exception from one is logged, and has no other effect.
/// Your code must not end or cancel a thread of the node.
///
/// A child process inherits the signal mask of a callback, so give it an empty one
/// (`POSIX_SPAWN_SETSIGMASK`). It inherits none of the node's descriptors across `exec`. A child that only
/// forks must not use the node, and keeps the port and the directory in use until it ends.
///
/// The best way to end is to destroy the node. The program may also return from `main`, or call `exit` once
/// on any thread, while a node runs. In a signal handler, call `_exit`, which is as safe as a crash. Troupe
/// destroys nothing that the node needs, but your own global objects must outlive a node that uses them:
/// define a global node after them, in the same file.
///
/// So that TLS keeps working, linking the node turns off OpenSSL's cleanup at exit
/// (`OPENSSL_INIT_NO_ATEXIT`). If a shared library has initialized OpenSSL earlier, as when your node is in a
/// plugin, destroy the node before `exit`. Do not call `OPENSSL_cleanup` while a node exists.
class node {
 public:
  /// Opens the directory and the port, and starts. Does not wait for the other members.
  /// @throws std::invalid_argument if an option is invalid
  /// @throws std::runtime_error if the directory, the port, a certificate or the folder of the trace is
  ///   unusable
  explicit node(node_options options);
  /// Gives pending requests up to a second, and then hands over the leadership within another. Answers the
  /// remaining writes with `unknown`, and waits for the current call of the state machine and for all
  /// callbacks. What those last callbacks submit is answered with `no_effect`. So that endless retries end,
  /// what they submit after a second of that is dropped. If `on_log` blocks for longer than `max_call_time`,
  /// it is left behind.
  ///
  /// Outside of a callback, do not hold a mutex here that a callback takes, or both wait for ever. Move the
  /// node out of its pointer under that mutex, and destroy it after unlocking.
  ///
  /// In one of the node's callbacks, it frees the port and the directory too, and the callbacks that are due
  /// follow when that one has returned. In a call of the state machine, it waits only a second for the
  /// callbacks, and the directory is freed soon after that call. In a forked child, it does nothing.
  ~node();
  node(const node&) = delete;
  node& operator=(const node&) = delete;

  /// Executes a command, whether or not this node leads. Does not block.
  ///
  /// A write is executed at most once, and the writes of this node in the order of their submission. It is
  /// answered when this node has executed it. If the cluster cannot do that in time, it is refused. A read
  /// is executed on this node, and is linearizable. It may miss a write that has not been answered yet, and
  /// may see one that is submitted later. A command and a reply may each have up to 32 MiB.
  ///
  /// @param on_reply  called once. If the node refuses the command at once, because it is empty or too large,
  ///   too many are pending or the node has stopped, that happens on the caller's thread
  void submit(command cmd, std::move_only_function<void(reply)> on_reply);
  /// The same, with a choice. A stale read needs no leader: it runs on this node's current state, however old
  /// that is, and gets the log time of its last entry. A write with `freshness::stale` is refused at once.
  void submit(command cmd, freshness wanted, std::move_only_function<void(reply)> on_reply);
  /// The same, with a future that never holds an exception. A callback may wait for it.
  std::future<reply> submit(command cmd, freshness wanted = freshness::linearizable);

  /// Executes a range of writes in order, at the cluster's pace, and blocks until all are answered. Use it
  /// for a bulk load. It takes one command at a time, so the range may be lazy, and of any length. It ends at
  /// the first write that has no effect, or whose outcome stays unknown. No write is executed unless all
  /// earlier ones are.
  ///
  /// An exception from the range or from `on_reply` is passed on, and the writes that are pending go on.
  /// @param on_reply  gets the reply to each command that was taken, in order, on the caller's thread
  template <std::ranges::input_range Commands>
  stream_result submit_stream(Commands&& commands, const std::function<void(reply)>& on_reply = {}) {
    return run_stream(source_of(commands), on_reply, nullptr);
  }

  /// Removes a member, which may be the leader or this node. That member stops by itself. Does not block.
  ///
  /// The outcome is `ok` once the quorum no longer needs the member. It is `no_effect` if there is no such
  /// member, if it is the last, or if the leader could not reach a majority of the remaining voters. After
  /// `unknown`, leave the member running until it stops by itself.
  std::future<reply> remove_member(std::string_view name);
  /// Makes every member hash its state machine at the same index of the log. Does not block. It finds a state
  /// machine that is not deterministic. The members keep serving while they hash, and the result waits
  /// for up to `timeout` for those that have not answered.
  std::future<state_comparison> compare_states();

  /// Makes another member the leader. Does not block. Requests wait meanwhile, and do not fail.
  ///
  /// The outcome is `ok` once this node knows the new leader, or if the named member leads already. It is
  /// `no_effect` if that member is unknown, a learner, out of reach or not fit to lead. After `unknown`, the
  /// leader may still change.
  /// @param to  a member's name. By default, the leader chooses a fit voter
  std::future<reply> transfer_leadership(std::string_view to = {});

  /// Runs a function on this node's state machine, like a read. Does not block. The function must not change
  /// the state, or keep a reference to it. The node executes nothing else meanwhile.
  ///
  /// The outcome is `ok` when it has returned. It is `no_effect` if it has thrown, or has not begun within
  /// `timeout`. Once the future is ready, the function is not running, and never will.
  std::future<reply> with_state(state_function function, freshness wanted = freshness::linearizable);
  /// Writes the state to a new file, while the cluster serves. Does not block. The file has every write that
  /// was acknowledged before this call, on any node. `load_backup` reads it.
  ///
  /// The outcome is `ok` once the file is complete and synced. After `no_effect`, no file has been created:
  /// the path exists, the disk is full, no quorum has answered within `timeout`, or another backup is in
  /// progress. If the process is killed, `FILE.unfinished-*` remains.
  std::future<reply> backup(const std::filesystem::path& file);
  /// Replaces this node's log with a snapshot, up to the last entry that it knows to be committed. Does not
  /// block, and needs no leader. This node never executes those entries again.
  ///
  /// The outcome is `ok` once that is on the disk. It is `no_effect` if the snapshot does not fit, or if the
  /// state machine cannot load it. After `timeout` it is `unknown`, and the node goes on with the snapshot.
  std::future<reply> snapshot();
  /// Writes the trace buffer to a new file, for `troupe-trace`. Blocks until that is written. It works after
  /// the node has stopped, too.
  /// @throws std::runtime_error if `trace_buffer_bytes` is 0, the node has not joined a cluster yet, or the
  ///   file exists or cannot be written
  void save_trace(const std::filesystem::path& file);

  /// Blocks until the node's phase is `ready`, and returns true. Returns false after the timeout, or as soon
  /// as the node has stopped; `status` then says why. Requests need not wait for this.
  bool wait_until_ready(std::chrono::milliseconds timeout = std::chrono::seconds(30)) const;
  /// Returns the phase, the leader, the indexes, the members and any problem. Does not block.
  node_status status() const;
  /// Returns the status together with counters and histograms, for `to_prometheus`. Does not block.
  node_metrics metrics() const;

  /// Returns a function that submits like `submit`, and that may outlive the node. It then refuses all
  /// commands, on the caller's thread, and ends a chain of callbacks as the destructor does.
  std::function<void(command, std::move_only_function<void(reply)>)> submitter() const;

 protected:
  using command_source = std::move_only_function<std::optional<command>()>;
  /// Refuses a command of a stream before it is submitted.
  using stream_check = std::function<std::expected<void, std::string>(const command&)>;

  /// It advances the range only when it is asked for a further command.
  static command_source source_of(auto& commands) {
    return [&commands, next = std::ranges::begin(commands),
            is_first = true]() mutable -> std::optional<command> {
      if (!std::exchange(is_first, false))
        ++next;
      if (next == std::ranges::end(commands))
        return std::nullopt;
      return command(*next);
    };
  }
  stream_result run_stream(command_source next, const std::function<void(reply)>& on_reply,
                           const stream_check& check);

 private:
  friend struct node_internals;
  class process;
  std::shared_ptr<process> process_;
};

/// Reads the state out of the directory of a node that has been destroyed, without changing it, for when a
/// majority is lost.
///
/// It loads the snapshot and executes the whole log. The result can therefore include writes that were never
/// acknowledged. It lacks acknowledged ones that this node had not got. If the replies differ from the
/// acknowledged ones, it loads all the same, and sets `problem`, for which `restore` refuses it.
/// @throws std::runtime_error if the directory is in use, damaged, or not that of this application, or if the
///   state machine throws. That exception is then nested, for `std::rethrow_if_nested`
loaded_state load_directory(const std::filesystem::path& data, std::string_view application,
                            const state_machine_factory& make_state);

/// Reads a file that `node::backup` has written, of this or an earlier version.
/// @throws std::runtime_error if it is unreadable, truncated, damaged or not of this application, or if the
///   state machine throws. That exception is then nested
loaded_state load_backup(const std::filesystem::path& file, std::string_view application,
                         const state_machine_factory& make_state);

/// Writes the directory of the first member of a new cluster, which has this state. Then create a `node` with
/// the same options, and start the other members with empty directories. Writes wait until two of them have
/// joined, or the one if there is no other.
///
/// Call it once, for exactly one member, after the old cluster has stopped. No member of that cluster can
/// take part in the new one. The index and the term continue from those of `state`, and the time does not go
/// back. If the call fails or is interrupted, it leaves the directory empty, or such that no node starts on
/// it. Repeat it before you start any member, because members with empty directories found a cluster without
/// the data.
/// @throws std::invalid_argument if an option is invalid, if `version` is below the state's, if `make_state`
///   cannot load the state, or if that has a `problem`. Clear it to accept a replay that differs
/// @throws std::runtime_error if the directory is not empty, or cannot be written
void restore(const node_options& options, loaded_state state);

} // namespace troupe
