#pragma once
// The requests and replies that nodes exchange for their callers. Each start of a node opens a session (Raft
// thesis 6.3), and numbers its writes within that.

#include "protocol/added_field.hpp"
#include "protocol/client_messages.hpp"
#include "protocol/cluster/bootstrap_messages.hpp"

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace troupe {

/// The limit on the size of a node's command, and on that of a reply.
inline constexpr std::size_t max_node_payload_bytes = 32 << 20;

/// The beginning of the reason why a read has failed, if the state machine has thrown. Its message follows.
inline constexpr std::string_view read_has_thrown = "the read has thrown: ";

// The administrative commands. They are numbered like writes, but the state machine does not see them.

/// Takes a name, and the last id that the caller knew. The leader appends the ids that it can reach.
inline constexpr std::string_view remove_member_command = "remove_member";
/// Each member answers it with a `state_hash`.
inline constexpr std::string_view compare_states_command = "compare_states";
/// The reply to one that has succeeded is this and a number: the id of the removed member, or the index of
/// the comparison. Any other reply says why it was refused.
inline constexpr std::string_view admin_success = "ok ";

/// Identifies one start of a node. It is random, and 0 means none.
using session_id = strong_uint<struct session_tag>;

/// The place of a write in its session.
struct write_sequence {
  session_id session;
  std::uint64_t number = 0;   ///< consecutive, from 1
  std::uint64_t answered = 0; ///< the node has the replies up to this number, so the replicas can free them
  encoding::added<1, bool> is_admin = {}; ///< no command of the application can set it
  bool operator==(const write_sequence&) const = default;
  TROUPE_FIELDS("write_sequence", session, number, answered, is_admin);
};

/// A read or a write. In its id, the client is the node that has submitted it.
struct node_request {
  request_id id;
  troupe::command command;
  std::optional<write_sequence> sequence = std::nullopt; ///< set for a write
  bool is_admin() const { return sequence && sequence->is_admin.value; }
  TROUPE_CODED_FIELDS("node_request", 4, id, command, sequence);
};

/// Replaces a node's session, unless that is another one than `replaces`. So a delayed request of an earlier
/// start cannot close the session of a later one. It is answered by `current_session`.
struct open_session {
  replica_id node;
  session_id session;
  session_id replaces;
  TROUPE_CODED_FIELDS("open_session", 5, node, session, replaces);
};

/// The session that the receiving node has in the sender's replicated state.
struct current_session {
  session_id session;
  TROUPE_CODED_FIELDS("current_session", 6, session);
};

/// A write was committed but not executed, because it was not its turn. The node must send it again.
struct write_skipped {
  request_id id;
  TROUPE_CODED_FIELDS("write_skipped", 7, id);
};

/// A write was committed but not executed, because a later start of its node has opened another session.
struct session_closed {
  request_id id;
  TROUPE_CODED_FIELDS("session_closed", 8, id);
};

/// The hash of the sender's state machine, where its log has this `compare_states_command`.
struct state_hash {
  request_id comparison;
  std::uint64_t value = 0;
  TROUPE_CODED_FIELDS("state_hash", 9, comparison, value);
};

/// From the leader: the receiver no longer has entries that it had acknowledged.
struct entries_lost {
  log_index acknowledged;
  TROUPE_CODED_FIELDS("entries_lost", 10, acknowledged);
};

/// The entry that makes an empty directory a member, in place of any member of its name. It has no effect
/// unless `last_id` and `replaces` are still current.
struct admit_member {
  std::string name;
  std::string address;
  cluster::directory_id directory = 0;
  replica_id last_id;
  session_id replaces; ///< the session of the member with this name
  TROUPE_FIELDS("admit_member", name, address, directory, last_id, replaces);
};

using node_message = std::variant<client_ok, node_request, client_redirect, client_fail, open_session,
                                  current_session, write_skipped, session_closed, state_hash, entries_lost>;

} // namespace troupe
