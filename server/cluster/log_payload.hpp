// The typed contents of a server's log entries. Raft stores and replicates them as bytes.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <variant>
#include <vector>

#include "protocol/cluster/bootstrap_messages.hpp"
#include "protocol/command.hpp"
#include "protocol/fields.hpp"
#include "protocol/raft/entry_data.hpp"
#include "protocol/request_id.hpp"
#include "protocol/types.hpp"
#include "server/cluster/blocking_phase.hpp"
#include "server/cluster/disk_level.hpp"
#include "server/cluster/pop_id.hpp"
#include "server/cluster/script_effects.hpp"
#include "server/cluster/setting.hpp"
#include "server/cluster/shards/shard_changes.hpp"

namespace troupe::raft {
struct entry;
} // namespace troupe::raft

namespace troupe::cluster {

// ---- keyspace operations

/// One Redis command.
struct run_command {
  troupe::command command;
  blocking_phase phase = blocking_phase::non_blocking;
  cluster::caller caller = {};
  command_report report = command_report::none; ///< only for scripts
  TROUPE_CODED_FIELDS("run_command", 1, command, phase, caller, report);
};

/// EXEC: runs the commands atomically, or replies null if a watched key has another version.
struct run_transaction {
  struct watched_key {
    database_index database = 0;
    std::string key;
    std::uint64_t version = 0;
    TROUPE_FIELDS("watched_key", database, key, version);
  };
  struct queued_command {
    database_index database = 0;
    troupe::command command;
    /// Set by the leader for a command that runs Lua. `command` is then only its name.
    std::optional<script_effects> evaluated = std::nullopt;
    TROUPE_FIELDS("queued_command", database, command, evaluated);
  };
  std::vector<watched_key> watched;
  std::vector<queued_command> commands;
  std::vector<setting> settings = {}; ///< of the queued CONFIG SETs; they change after the commands have run
  cluster::caller caller = {};
  command_report report = command_report::none;
  TROUPE_CODED_FIELDS("run_transaction", 2, watched, commands, settings, caller, report);
};

/// A read that replies OK. Like every read, it waits until the node has applied all earlier writes.
struct read_barrier {
  TROUPE_CODED_FIELDS("read_barrier", 12);
};

/// A read that replies 1 if all these EVAL, EVALSHA and FCALL commands run code with the flag `no-writes`,
/// and otherwise 0.
struct check_no_writes {
  std::vector<troupe::command> scripts;
  TROUPE_CODED_FIELDS("check_no_writes", 13, scripts);
};

/// WATCH: replies with an array of the keys' versions.
struct watch_keys {
  troupe::command keys;
  /// False: a read, in which an absent key has version 0. True: a write that gives absent keys a version.
  bool assigns_versions = false;
  operation_origin origin = {};
  TROUPE_CODED_FIELDS("watch_keys", 3, keys, assigns_versions, origin);
};

/// A read that replies with a map of the settings that have been set.
struct get_settings {
  operation_origin origin = {};
  TROUPE_CODED_FIELDS("get_settings", 4, origin);
};

/// A read of the keys that a shard stores in one slot. It replies with their number for CLUSTER
/// COUNTKEYSINSLOT, and with an array for GETKEYSINSLOT.
struct read_slot {
  hash_slot slot = 0;
  std::optional<std::uint64_t> max_keys = std::nullopt; ///< set for GETKEYSINSLOT
  operation_origin origin = {};
  TROUPE_CODED_FIELDS("read_slot", 9, slot, max_keys, origin);
};

/// Changes all of these settings from the next entry on, or none if one is invalid.
struct change_settings {
  std::vector<setting> settings;
  bool only_if_unset = false; ///< for startup options: skips the settings that have ever been set
  operation_origin origin = {};
  TROUPE_CODED_FIELDS("change_settings", 5, settings, only_if_unset, origin);
};

/// Ends held pops (server/docs/design/clients.md). It replies OK, also if some have already ended.
struct settle_pops {
  static constexpr std::size_t max_count = 16'384; ///< of each list, so that the entry stays small

  std::vector<pop_id> confirmed = {}; ///< their replies were sent, so their elements are dropped
  std::vector<pop_id> returned = {};  ///< their elements go back to their keys
  TROUPE_CODED_FIELDS("settle_pops", 14, confirmed, returned);
};

// ---- administrative operations

/// Makes the payload's session the member's current one, unless its session is no longer `replaces`.
struct open_session {
  replica_id member;
  std::string name;
  std::string replaces;
  std::uint32_t version = 0; ///< the highest cluster version that the member supports
  TROUPE_CODED_FIELDS("open_session", 16, member, name, replaces, version);
};

/// Adds a member, which replaces any member of the same name. It fails unless `last_id` and `replaces` are
/// still current, so a delayed request evicts no node that has joined or restarted meanwhile.
struct add_member {
  std::string name;
  std::string address;
  std::uint32_t version = 0;
  replica_id last_id;          ///< the last assigned id
  std::uint64_t directory = 0; ///< the `directory_id` of the node that joins
  std::string replaces = {};   ///< the session of the member with this name; empty if there is none
  TROUPE_CODED_FIELDS("add_member", 17, name, address, version, last_id, directory, replaces);
};

/// Assigns a new id to a member that has lost data. Idempotent.
struct replace_member {
  replica_id member;
  std::string address;
  TROUPE_CODED_FIELDS("replace_member", 18, member, address);
};

/// Changes a member's peer address.
struct update_address {
  replica_id member;
  std::string address;
  TROUPE_CODED_FIELDS("update_address", 19, member, address);
};

struct remove_member {
  std::string name;
  operation_origin origin = {};
  TROUPE_CODED_FIELDS("remove_member", 20, name, origin);
};

/// Asks the leader to transfer leadership to the named member.
struct request_transfer {
  std::string name;
  operation_origin origin = {};
  TROUPE_CODED_FIELDS("request_transfer", 21, name, origin);
};

/// Sets Unix time to log time plus `offset_ms`.
struct set_clock_offset {
  std::int64_t offset_ms = 0;
  TROUPE_CODED_FIELDS("set_clock_offset", 22, offset_ms);
};

/// Makes all nodes compute and exchange the checksum of their state as of this entry.
struct request_checksum {
  bool takes_snapshot = true; ///< false for the periodic comparison, which writes nothing to disk
  operation_origin origin = {};
  TROUPE_CODED_FIELDS("request_checksum", 23, takes_snapshot, origin);
};

/// Sets the members. It is never proposed: the founders of a cluster start with it in their logs.
struct found_cluster {
  std::vector<initial_member> members; ///< sorted by id
  TROUPE_CODED_FIELDS("found_cluster", 30, members);
};

using operation =
    std::variant<run_command, run_transaction, watch_keys, get_settings, change_settings, script_effects,
                 open_session, add_member, replace_member, update_address, remove_member, request_transfer,
                 set_clock_offset, request_checksum, read_barrier, check_no_writes, found_cluster,
                 change_shard, relay_publication, read_slot, settle_pops>;

/// Whether the operation applies to the cluster metadata instead of the keyspace.
template <class Operation>
inline constexpr bool is_administrative = Operation::code >= open_session::code;

template <class T, class... Candidates>
concept one_of_types = (std::is_same_v<T, Candidates> || ...);

/// The operations that no command submits. Every other one has a `caller` or an `origin`, or else
/// `store::authorize` does not compile. The two reads tell a client nothing, and the leader creates
/// `script_effects` for a caller that it has authorized at the same position of the log.
template <class Operation>
concept internal_operation =
    one_of_types<Operation, read_barrier, check_no_writes, script_effects, open_session, add_member,
                 replace_member, update_address, set_clock_offset, found_cluster, change_shard,
                 relay_publication, settle_pops>;

/// Null unless the operation has an `origin`.
const operation_origin* origin_of(const operation& op);

/// The position of a write in its session. Writes apply once and in sequence order, however often they are
/// retransmitted (thesis 6.3).
struct write_id {
  std::string session;        ///< identifies one incarnation of the originating node
  std::uint64_t sequence = 0; ///< from 1; 0: the operation is idempotent and is always applied
  /// The connection and its command on the originating node. They only label the write; see `trace_id`.
  std::uint64_t client = 0;
  std::uint64_t ticket = 0;
  TROUPE_FIELDS("write_id", session, sequence, client, ticket);
};

/// One write. An entry holds either one of these, or a batch of them.
struct log_payload {
  write_id id;
  database_index database = 0;
  cluster::operation operation;
  // See `write_class`. `tolerated` is part of the format, but the leader classifies writes itself.
  bool needs_trial = false;
  disk_level tolerated = disk_level::full;
  TROUPE_FIELDS("log_payload", id, needs_trial, tolerated, database, operation);
};

/// What the leader needs to know of an entry before it proposes it.
struct payload_header {
  write_id id; ///< of the first write; in a batch, without its client and ticket
  bool needs_trial = false;
  std::size_t writes = 1;
};

/// The bytes that Raft replicates for one write. docs/internals/log_format.md describes them.
raft::entry_data encode_payload(const log_payload& payload);

/// Encodes one write as `encode_payload` does, and several as a batch. A batch is valid if it has at most
/// `max_batch_writes` commands, transactions, errors, relayed publications or `settle_pops`. Precondition:
/// there is a write; those of a batch need no trial, and have consecutive sequence numbers in one session.
raft::entry_data encode_writes(std::span<const log_payload> writes);

/// Returns the writes of an entry, in order. There are none in Raft's own entries, and none if any part is
/// invalid. Every node skips such data.
std::vector<log_payload> decode_writes(const raft::entry_data& bytes);
std::vector<log_payload> decode_writes(const raft::entry& entry);

/// Returns nullopt unless the entry is a single valid write. That suffices to find administrative operations,
/// which are never part of a batch.
std::optional<log_payload> decode_payload(const raft::entry_data& bytes);
std::optional<log_payload> decode_payload(const raft::entry& entry);

/// Decodes only the start of an entry. Takes constant time.
std::optional<payload_header> decode_header(const raft::entry_data& bytes);

/// The approximate encoded size in bytes, for flow control.
std::size_t size_of(const operation& op);
std::size_t size_of(const script_effect& effect);

/// The id that connects an entry with its request and reply in traces and histories.
request_id trace_id(const write_id& id);

/// A summary for traces: the command itself, `EXEC`, `WATCH key...`, or the name of the operation.
troupe::command to_argv(const operation& op);

} // namespace troupe::cluster
