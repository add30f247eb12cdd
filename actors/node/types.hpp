#pragma once
// What a `troupe::node` tells its caller.

#include <map>
#include <string>
#include <string_view>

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
};

enum class node_phase {
  founding, ///< its directory is empty, and it waits for all other members
  waiting,  ///< it knows no leader, or has just started. Requests wait until their timeout
  ready,    ///< it knows the leader, and passes requests on to it
  stopped   ///< it has failed, and refuses all requests. It holds its directory until it is destroyed
};

/// Returns the enumerator's name.
constexpr std::string_view to_string(node_phase phase) {
  constexpr std::string_view names[] = {"founding", "waiting", "ready", "stopped"};
  return names[static_cast<std::size_t>(phase)];
}

struct node_status {
  node_phase phase = node_phase::founding;
  std::string leader;                         ///< its name; empty if this node knows none
  std::map<std::string, std::string> members; ///< the address of each name
  /// Why the node is not ready. A node that is ready can have a problem too, such as a full disk.
  std::string problem;
  bool operator==(const node_status&) const = default;
};

} // namespace troupe
