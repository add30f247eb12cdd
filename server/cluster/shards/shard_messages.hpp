#pragma once
// Messages between the nodes of different shards. They may be lost, late or repeated.

#include "protocol/added_field.hpp"
#include "server/cluster/shards/shard_changes.hpp"

namespace troupe::cluster {

/// A node as its shard's leader sees it.
struct reported_node {
  shard_node node;
  bool is_leader = false;
  bool is_online = false; ///< see `member_condition::serves_clients`
  log_index applied = {};
  std::uint16_t http_port = 0; ///< 0: disabled
  TROUPE_FIELDS("reported_node", node, is_leader, is_online, applied, http_port);
};

/// A leader sends this to all nodes of the other shards, on each change and twice per second. It describes
/// only applied state, so what it says has been committed, however old it is.
struct shard_status {
  term_number term;
  log_index applied;
  shard_state state;
  std::vector<reported_node> nodes = {};
  std::uint64_t keys = 0;
  std::uint64_t used_memory = 0;  ///< bytes
  std::uint64_t maxmemory = 0;    ///< bytes; 0: unlimited
  std::uint64_t users_digest = 0; ///< equal if the same users have the same rules
  std::uint64_t functions_digest = 0;
  std::string write_refusal = {};                 ///< why the shard refuses writes; empty if it accepts them
  encoding::added<1, std::uint32_t> version = {}; ///< the shard's cluster version
  encoding::added<2, bool> is_importing = {};     ///< an entry of an incoming move waits to be applied
  encoding::added<3, recovery_record> recovery = {}; ///< that of `state`, which travels without it
  encoding::added<4, std::vector<std::string>> heard_shards = {}; ///< whose statuses reach any of its nodes
  TROUPE_CODED_FIELDS("shard_status", 1, term, applied, state, nodes, keys, used_memory, maxmemory,
                      users_digest, functions_digest, write_refusal, version, is_importing, recovery,
                      heard_shards);
};

template <class Member>
inline constexpr bool is_added_field = false;
template <std::uint8_t Tag, class T>
inline constexpr bool is_added_field<encoding::added<Tag, T>> = true;

/// A status that does not end its frame, and therefore travels without its added fields.
struct nested_status : shard_status {
  template <class Self, class Visit>
  static constexpr void fields(Visit&& visit) {
    shard_status::fields<shard_status>([&]<class Member>(const char* name, Member shard_status::*member) {
      if constexpr (!is_added_field<Member>)
        visit(name, static_cast<Member Self::*>(member));
    });
  }
};

/// CLUSTER MEET. Any node answers, once it has applied `add_shard` or that has failed.
struct meet_request {
  std::uint64_t id = 0;
  shard_status sender;
  TROUPE_CODED_FIELDS("meet_request", 2, id, sender);
};

struct meet_response {
  std::uint64_t id = 0;
  nested_status sender;
  std::string error = {}; ///< empty on success
  TROUPE_CODED_FIELDS("meet_response", 3, id, sender, error);
};

/// CLUSTER FORGET. The receiver's status shows when it has left.
struct leave_request {
  std::uint64_t id = 0;
  std::uint64_t generation = 0;
  TROUPE_CODED_FIELDS("leave_request", 4, id, generation);
};

struct leave_refused {
  std::uint64_t id = 0;
  std::string reason;
  TROUPE_CODED_FIELDS("leave_refused", 5, id, reason);
};

/// From the source's leader to the target's, whose status acknowledges it.
struct slot_chunk {
  import_chunk chunk;
  TROUPE_CODED_FIELDS("slot_chunk", 6, chunk);
};

/// The target cannot take a chunk, so the source need not wait for its timeout.
struct move_refused {
  move_id id;
  std::string reason;
  TROUPE_CODED_FIELDS("move_refused", 7, id, reason);
};

/// Never retransmitted.
struct forwarded_publications {
  std::vector<relay_publication> list;
  TROUPE_CODED_FIELDS("forwarded_publications", 8, list);
};

using shard_message = std::variant<shard_status, meet_request, meet_response, leave_request, leave_refused,
                                   slot_chunk, move_refused, forwarded_publications>;

/// Whether a decoded message may be used: its slots, tables and enumerators are in range.
bool is_valid(const shard_message& message);

/// A node of another shard. CLUSTER MEET knows only its address.
struct shard_contact {
  std::string shard;   ///< if it is not empty, a node of any other shard refuses the message
  std::string node;    ///< likewise; with TLS, the certificate proves it
  std::string address; ///< its peer address, as HOST:PORT
  TROUPE_FIELDS("shard_contact", shard, node, address);
};

/// From the router to the peer network.
struct to_shard {
  shard_contact to;
  shard_message message;
  TROUPE_FIELDS("to_shard", to, message);
};

/// From the link to the router. The message has passed `is_valid`.
struct from_shard {
  shard_contact from; ///< complete; its address is the advertised one, or else as this node sees it
  shard_message message;
  TROUPE_FIELDS("from_shard", from, message);
};

/// From the link to the router, so that CLUSTER MEET can say why it has failed, and CLUSTER FORGET FORCE can
/// tell that a node is stopped. The link reports only contacts without a node name.
struct shard_unreachable {
  shard_contact to;
  std::string reason;
  bool may_be_running = false; ///< it has accepted the connection and is silent, or it was not even tried
  TROUPE_FIELDS("shard_unreachable", to, reason, may_be_running);
};

} // namespace troupe::cluster
