#pragma once
// What a `troupe::node` tells its caller.

#include "troupe/protocol/state_machine.hpp"

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace troupe {

/// What has become of a command.
enum class outcome {
  ok,        ///< it was executed, once
  no_effect, ///< it was not executed and never will be, or it is a read that got no answer
  unknown ///< a write may have been executed, or may still be: once, and before any later write of its node
};

/// Returns the enumerator's name.
constexpr std::string_view to_string(outcome result) {
  return result == outcome::ok ? "ok" : result == outcome::no_effect ? "no_effect" : "unknown";
}

struct reply {
  troupe::outcome outcome = outcome::unknown;
  std::string value; ///< with `ok`, the state machine's reply; otherwise one sentence that says why not
  /// The message id under which a trace shows the request. Empty if the node has refused it at once.
  std::string mid{};
  /// With `ok`, the log index of a write, or that of the last entry that a read or `with_state` has seen.
  /// Otherwise 0, and also for a write whose reply this node has taken from the leader's snapshot.
  std::uint64_t index = 0;
};

enum class node_phase {
  founding, ///< its directory is empty, and it waits for all other members
  joining,  ///< its directory is empty, and it has found a cluster, which has not admitted it yet
  waiting,  ///< it reaches no leader, or has not replayed and checked its log. Requests wait for that
  ready,    ///< it knows the leader, and passes requests on to it
  stopped   ///< it has failed or was removed, and refuses all requests. It still holds its directory
};

/// Returns the enumerator's name.
constexpr std::string_view to_string(node_phase phase) {
  constexpr std::string_view names[] = {"founding", "joining", "waiting", "ready", "stopped"};
  return names[static_cast<std::size_t>(phase)];
}

enum class node_role {
  voter,   ///< it counts towards the quorum
  learner, ///< it gets the log and serves requests, but does not vote
  leaving  ///< it has been removed, and votes until the quorum no longer needs it
};

/// Returns the enumerator's name.
constexpr std::string_view to_string(node_role role) {
  return role == node_role::voter ? "voter" : role == node_role::learner ? "learner" : "leaving";
}

struct member_status {
  std::string address;
  node_role role = node_role::voter;
  /// Whether this node has working connections with the member, and has heard from it within two seconds.
  bool is_reachable = false;
  std::uint64_t applied_index = 0; ///< as the member has last reported it to this node; 0 if it has not
  std::uint32_t version = 0;       ///< its `node_options::version`, likewise
  bool operator==(const member_status&) const = default;
};

struct node_status {
  node_phase phase = node_phase::founding;
  std::string leader; ///< its name; empty if this node knows none
  /// By name, as of the last entry that this node has applied. Empty until it belongs to a cluster.
  std::map<std::string, member_status> members;
  /// Why the node is not ready. A node that is ready can have a problem too, such as a full disk.
  std::string problem;
  /// The latest term of Raft that this node knows. `leader` is the leader of that term.
  std::uint64_t term = 0;
  /// How far this node knows the log to be committed, how far its state machine has executed it, and how much
  /// of it a snapshot has replaced. All indexes are sampled five times per second.
  std::uint64_t commit_index = 0;
  std::uint64_t applied_index = 0;
  std::uint64_t snapshot_index = 0;
  /// The cluster's version, as of the last entry that this node has applied. 0 until it belongs to a cluster.
  std::uint32_t version = 0;
  bool operator==(const node_status&) const = default;
};

/// The result of `node::compare_states`. The lists of names are sorted.
struct state_comparison {
  std::uint64_t index = 0; ///< of the log, at which the members have hashed their states
  std::map<std::string, std::uint64_t> hashes{}; ///< by name, of the members that have answered
  /// The members whose hash is not that of most. If no hash has a majority of the answers, these are all.
  std::vector<std::string> differing{};
  std::vector<std::string> unanswered{};
  std::string problem{}; ///< why nothing was compared, as when there is no quorum

  /// Whether all members have answered, with the same hash.
  bool all_agree() const { return problem.empty() && differing.empty() && unanswered.empty(); }
};

/// The result of `node::submit_stream`. To go on after a failure, find out how many of the unknown writes
/// were executed, and begin a new stream behind those.
struct stream_result {
  std::size_t executed = 0; ///< so many writes at the beginning of the stream were executed
  std::size_t unknown = 0;  ///< of so many after those, the first ones may be. No later one ever is
  std::string problem{};    ///< why the stream has ended early; empty if all its writes were executed
};

/// The argument of `node::with_state`. It gets the state machine, and the index of the last entry in it.
using state_function = std::function<void(const state_machine&, log_index)>;

/// Which state a read, or `node::with_state`, may see.
enum class freshness {
  linearizable, ///< it has every write that was acknowledged before the call
  stale         ///< it is this node's current one, however old. That needs no leader
};

/// The result of `load_backup` and `load_directory`, and the argument of `restore`.
struct loaded_state {
  std::unique_ptr<state_machine> state; ///< from `make_state`
  /// The position of the last entry. Of several directories, the one with the highest term is the most
  /// complete, and among those the one with the highest index.
  std::uint64_t term = 0;
  std::uint64_t index = 0;
  wall_time time{};          ///< the `context.time` of that entry
  std::uint32_t version = 1; ///< likewise `context.version`
  /// From `load_directory`: where the replies differ from the acknowledged ones. Empty if they do not.
  std::string problem{};
};

} // namespace troupe
