#pragma once
// What a node with an empty directory asks the nodes in its list of initial members, and their answers.

#include "protocol/cluster/host_case.hpp"
#include "protocol/fields.hpp"
#include "protocol/types.hpp"

#include <string>
#include <string_view>
#include <variant>
#include <vector>

namespace troupe::cluster {

/// Random and not 0. It is drawn once for an empty data directory, so a node that loses its disk gets
/// another.
using directory_id = std::uint64_t;

/// An entry of the list of initial members.
struct listed_member {
  std::string name;
  std::string address; ///< `HOST:PEERPORT`
  bool operator==(const listed_member& other) const {
    return name == other.name && is_same_host(address, other.address);
  }
  TROUPE_FIELDS("listed_member", name, address);
};

/// A founder of a cluster.
struct initial_member {
  replica_id id;
  std::string name;
  std::string address;
  std::uint32_t version = 0; ///< the highest cluster version that the member supports
  TROUPE_FIELDS("initial_member", id, name, address, version);
};

/// Asks for the receiver's state. The sender repeats it until it has an id.
struct bootstrap_request {
  directory_id directory = 0;
  std::uint64_t epoch = 0;   ///< changes when the sender restarts or accepts a set
  std::uint32_t version = 0; ///< the highest cluster version that the sender supports
  /// If not empty, the sender also asks to join this cluster. Both are from an earlier `cluster_exists`.
  std::string join_cluster = {};
  replica_id last_id = no_replica;
  TROUPE_FIELDS("bootstrap_request", directory, epoch, version, join_cluster, last_id);
};

/// The answer of a node that has no id yet.
struct directory_is_empty {
  std::string name;
  directory_id directory = 0;
  std::uint32_t version = 0;
  std::vector<listed_member> list;
  std::string accepted; ///< the cluster name of the set that it accepted last; empty if none
  TROUPE_CODED_FIELDS("directory_is_empty", 1, name, directory, version, list, accepted);
};

/// The answer of a node that belongs to a cluster, even if its data is damaged.
struct cluster_exists {
  std::string cluster;
  replica_id new_id = no_replica;  ///< committed for the requester's directory, if any
  replica_id last_id = no_replica; ///< the highest id assigned so far; `no_replica` with a refusal
  std::string refusal = {};        ///< why the requester cannot join now, for the operator
  TROUPE_CODED_FIELDS("cluster_exists", 2, cluster, new_id, last_id, refusal);
};

struct bootstrap_response {
  directory_id requester = 0; ///< these two are copied from the request
  std::uint64_t epoch = 0;
  std::variant<directory_is_empty, cluster_exists> answer;
  TROUPE_CODED_FIELDS("bootstrap_response", 21, requester, epoch, answer);
};

/// A request from an authenticated node.
struct bootstrap_requested {
  listed_member sender; ///< its name and peer address; it need not be listed
  bootstrap_request request;
  TROUPE_FIELDS("bootstrap_requested", sender, request);
};

} // namespace troupe::cluster
