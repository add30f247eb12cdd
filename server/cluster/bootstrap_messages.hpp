#pragma once
// What a node with an empty directory asks the nodes in `--initial-cluster`, and their answers (decision 32).

#include "protocol/fields.hpp"
#include "protocol/types.hpp"

#include <string>
#include <string_view>
#include <tuple>
#include <variant>
#include <vector>

namespace troupe::cluster {

/// Random and not 0. It is drawn once for an empty data directory, so a node that loses its disk gets
/// another.
using directory_id = std::uint64_t;

/// An entry of `--initial-cluster`.
struct listed_member {
  static constexpr std::string_view type_name = "listed_member";
  std::string name;
  std::string address; ///< `HOST:PEERPORT`
  bool operator==(const listed_member&) const = default;
  static constexpr auto fields() {
    return std::tuple{field{"name", &listed_member::name}, field{"address", &listed_member::address}};
  }
};

/// Asks for the receiver's state. The sender repeats it until it has an id.
struct bootstrap_request {
  static constexpr std::string_view type_name = "bootstrap_request";
  directory_id directory = 0;
  std::uint64_t epoch = 0;   ///< changes when the sender restarts or accepts a set
  std::uint32_t version = 0; ///< the highest command version that the sender supports
  /// If not empty, the sender also asks to join this cluster. Both are from an earlier `cluster_exists`.
  std::string join_cluster = {};
  replica_id last_id = no_replica;
  static constexpr auto fields() {
    return std::tuple{field{"directory", &bootstrap_request::directory},
                      field{"epoch", &bootstrap_request::epoch},
                      field{"version", &bootstrap_request::version},
                      field{"join_cluster", &bootstrap_request::join_cluster},
                      field{"last_id", &bootstrap_request::last_id}};
  }
};

/// The answer of a node that has no id yet.
struct directory_is_empty {
  static constexpr std::string_view type_name = "directory_is_empty";
  static constexpr std::uint8_t code = 1;
  std::string name;
  directory_id directory = 0;
  std::uint32_t version = 0;
  std::vector<listed_member> list;
  std::string accepted; ///< the cluster name of the set that it accepted last; empty if none
  static constexpr auto fields() {
    return std::tuple{
        field{"name", &directory_is_empty::name}, field{"directory", &directory_is_empty::directory},
        field{"version", &directory_is_empty::version}, field{"list", &directory_is_empty::list},
        field{"accepted", &directory_is_empty::accepted}};
  }
};

/// The answer of a node that belongs to a cluster, even if its data is damaged.
struct cluster_exists {
  static constexpr std::string_view type_name = "cluster_exists";
  static constexpr std::uint8_t code = 2;
  std::string cluster;
  replica_id new_id = no_replica;  ///< committed for the requester's directory, if any
  replica_id last_id = no_replica; ///< the highest id assigned so far; `no_replica` with a refusal
  std::string refusal = {};        ///< why the requester cannot join now, for the operator
  static constexpr auto fields() {
    return std::tuple{field{"cluster", &cluster_exists::cluster}, field{"new_id", &cluster_exists::new_id},
                      field{"last_id", &cluster_exists::last_id}, field{"refusal", &cluster_exists::refusal}};
  }
};

struct bootstrap_response {
  static constexpr std::string_view type_name = "bootstrap_response";
  static constexpr std::uint8_t code = 21;
  directory_id requester = 0; ///< these two are copied from the request
  std::uint64_t epoch = 0;
  std::variant<directory_is_empty, cluster_exists> answer;
  static constexpr auto fields() {
    return std::tuple{field{"requester", &bootstrap_response::requester},
                      field{"epoch", &bootstrap_response::epoch},
                      field{"answer", &bootstrap_response::answer}};
  }
};

/// A request from an authenticated node; see `cluster_link::respond_to_bootstrap`.
struct bootstrap_requested {
  static constexpr std::string_view type_name = "bootstrap_requested";
  listed_member sender; ///< its name and peer address; it need not be listed
  bootstrap_request request;
  static constexpr auto fields() {
    return std::tuple{field{"sender", &bootstrap_requested::sender},
                      field{"request", &bootstrap_requested::request}};
  }
};

} // namespace troupe::cluster
