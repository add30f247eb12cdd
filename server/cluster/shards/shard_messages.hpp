#pragma once
// Messages between the nodes of different shards. They may be lost, late or repeated.

#include "server/cluster/shards/shard_changes.hpp"

namespace troupe::cluster {

/// A node as its shard's leader sees it.
struct node_condition {
  static constexpr std::string_view type_name = "node_condition";
  shard_node node;
  bool is_leader = false;
  bool is_online = false; ///< reachable, not stalled and not loading
  log_index applied = {};
  std::uint16_t http_port = 0; ///< 0: disabled
  static constexpr auto fields() {
    return std::tuple{field{"node", &node_condition::node}, field{"is_leader", &node_condition::is_leader},
                      field{"is_online", &node_condition::is_online},
                      field{"applied", &node_condition::applied},
                      field{"http_port", &node_condition::http_port}};
  }
};

/// A leader sends this to all nodes of the other shards, on each change and twice per second. It describes
/// only applied state, so what it says has been committed, however old it is.
struct shard_status {
  static constexpr std::string_view type_name = "shard_status";
  static constexpr std::uint8_t code = 1;
  term_number term;
  log_index applied;
  shard_state state;
  std::vector<node_condition> nodes = {};
  std::uint64_t keys = 0;
  std::uint64_t used_memory = 0;  ///< bytes
  std::uint64_t maxmemory = 0;    ///< bytes; 0: unlimited
  std::uint64_t users_digest = 0; ///< equal if the same users have the same rules
  std::uint64_t functions_digest = 0;
  std::string write_refusal = {}; ///< why the shard refuses writes; empty if it accepts them
  static constexpr auto fields() {
    return std::tuple{field{"term", &shard_status::term},
                      field{"applied", &shard_status::applied},
                      field{"state", &shard_status::state},
                      field{"nodes", &shard_status::nodes},
                      field{"keys", &shard_status::keys},
                      field{"used_memory", &shard_status::used_memory},
                      field{"maxmemory", &shard_status::maxmemory},
                      field{"users_digest", &shard_status::users_digest},
                      field{"functions_digest", &shard_status::functions_digest},
                      field{"write_refusal", &shard_status::write_refusal}};
  }
};

/// CLUSTER MEET. Any node answers, once it has applied `add_shard` or that has failed.
struct meet_request {
  static constexpr std::string_view type_name = "meet_request";
  static constexpr std::uint8_t code = 2;
  std::uint64_t id = 0;
  shard_status sender;
  static constexpr auto fields() {
    return std::tuple{field{"id", &meet_request::id}, field{"sender", &meet_request::sender}};
  }
};

struct meet_response {
  static constexpr std::string_view type_name = "meet_response";
  static constexpr std::uint8_t code = 3;
  std::uint64_t id = 0;
  shard_status sender;
  std::string error = {}; ///< empty on success
  static constexpr auto fields() {
    return std::tuple{field{"id", &meet_response::id}, field{"sender", &meet_response::sender},
                      field{"error", &meet_response::error}};
  }
};

/// CLUSTER FORGET. The receiver's status shows when it has left.
struct leave_request {
  static constexpr std::string_view type_name = "leave_request";
  static constexpr std::uint8_t code = 4;
  std::uint64_t id = 0;
  std::uint64_t generation = 0;
  static constexpr auto fields() {
    return std::tuple{field{"id", &leave_request::id}, field{"generation", &leave_request::generation}};
  }
};

struct leave_refused {
  static constexpr std::string_view type_name = "leave_refused";
  static constexpr std::uint8_t code = 5;
  std::uint64_t id = 0;
  std::string reason;
  static constexpr auto fields() {
    return std::tuple{field{"id", &leave_refused::id}, field{"reason", &leave_refused::reason}};
  }
};

/// From the source's leader to the target's, whose status acknowledges it.
struct slot_chunk {
  static constexpr std::string_view type_name = "slot_chunk";
  static constexpr std::uint8_t code = 6;
  import_chunk chunk;
  static constexpr auto fields() { return std::tuple{field{"chunk", &slot_chunk::chunk}}; }
};

/// The target cannot take a chunk, so the source need not wait for its timeout.
struct move_refused {
  static constexpr std::string_view type_name = "move_refused";
  static constexpr std::uint8_t code = 7;
  move_id id;
  std::string reason;
  static constexpr auto fields() {
    return std::tuple{field{"id", &move_refused::id}, field{"reason", &move_refused::reason}};
  }
};

/// Never retransmitted.
struct forwarded_publications {
  static constexpr std::string_view type_name = "forwarded_publications";
  static constexpr std::uint8_t code = 8;
  std::vector<relay_publication> list;
  static constexpr auto fields() { return std::tuple{field{"list", &forwarded_publications::list}}; }
};

using shard_message = std::variant<shard_status, meet_request, meet_response, leave_request, leave_refused,
                                   slot_chunk, move_refused, forwarded_publications>;

/// Whether a decoded message may be used: its slots, tables and enumerators are in range.
bool is_valid(const shard_message& message);

/// A node of another shard. CLUSTER MEET knows only its address.
struct shard_contact {
  static constexpr std::string_view type_name = "shard_contact";
  std::string shard;   ///< if it is not empty, a node of any other shard refuses the message
  std::string node;    ///< likewise; with TLS, the certificate proves it
  std::string address; ///< its peer address, as HOST:PORT
  static constexpr auto fields() {
    return std::tuple{field{"shard", &shard_contact::shard}, field{"node", &shard_contact::node},
                      field{"address", &shard_contact::address}};
  }
};

/// From the router to the peer network.
struct to_shard {
  static constexpr std::string_view type_name = "to_shard";
  shard_contact to;
  shard_message message;
  static constexpr auto fields() {
    return std::tuple{field{"to", &to_shard::to}, field{"message", &to_shard::message}};
  }
};

/// From the link to the router. The message has passed `is_valid`.
struct from_shard {
  static constexpr std::string_view type_name = "from_shard";
  shard_contact from; ///< complete; its address is the advertised one, or else as this node sees it
  shard_message message;
  static constexpr auto fields() {
    return std::tuple{field{"from", &from_shard::from}, field{"message", &from_shard::message}};
  }
};

/// From the link to the router, so that CLUSTER MEET can say why it has failed. The link reports only
/// contacts without a node name.
struct shard_unreachable {
  static constexpr std::string_view type_name = "shard_unreachable";
  shard_contact to;
  std::string reason;
  static constexpr auto fields() {
    return std::tuple{field{"to", &shard_unreachable::to}, field{"reason", &shard_unreachable::reason}};
  }
};

} // namespace troupe::cluster
