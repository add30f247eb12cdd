// The typed contents of a server's log entries. Raft stores and replicates them as bytes.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <variant>
#include <vector>

#include "protocol/command.hpp"
#include "protocol/fields.hpp"
#include "protocol/raft/entry_data.hpp"
#include "protocol/request_id.hpp"
#include "protocol/types.hpp"
#include "server/cluster/blocking_phase.hpp"
#include "server/cluster/disk_level.hpp"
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
  static constexpr std::string_view type_name = "run_command";
  static constexpr std::uint8_t code = 1;
  troupe::command command;
  blocking_phase phase = blocking_phase::non_blocking;
  cluster::caller caller = {};
  command_report report = command_report::none; ///< only for scripts
  static constexpr auto fields() {
    return std::tuple{field{"command", &run_command::command}, field{"phase", &run_command::phase},
                      field{"caller", &run_command::caller}, field{"report", &run_command::report}};
  }
};

/// EXEC: runs the commands atomically, or replies null if a watched key has another version.
struct run_transaction {
  static constexpr std::string_view type_name = "run_transaction";
  static constexpr std::uint8_t code = 2;
  struct watched_key {
    static constexpr std::string_view type_name = "watched_key";
    database_index database = 0;
    std::string key;
    std::uint64_t version = 0;
    static constexpr auto fields() {
      return std::tuple{field{"database", &watched_key::database}, field{"key", &watched_key::key},
                        field{"version", &watched_key::version}};
    }
  };
  struct queued_command {
    static constexpr std::string_view type_name = "queued_command";
    database_index database = 0;
    troupe::command command;
    /// Set by the leader for a command that runs Lua. `command` is then only its name.
    std::optional<script_effects> evaluated = std::nullopt;
    static constexpr auto fields() {
      return std::tuple{field{"database", &queued_command::database},
                        field{"command", &queued_command::command},
                        field{"evaluated", &queued_command::evaluated}};
    }
  };
  std::vector<watched_key> watched;
  std::vector<queued_command> commands;
  std::vector<setting> settings = {}; ///< of the queued CONFIG SETs; they change after the commands have run
  cluster::caller caller = {};
  command_report report = command_report::none;
  static constexpr auto fields() {
    return std::tuple{field{"watched", &run_transaction::watched},
                      field{"commands", &run_transaction::commands},
                      field{"settings", &run_transaction::settings},
                      field{"caller", &run_transaction::caller}, field{"report", &run_transaction::report}};
  }
};

/// A read that replies OK. Like every read, it waits until the node has applied all earlier writes.
struct read_barrier {
  static constexpr std::string_view type_name = "read_barrier";
  static constexpr std::uint8_t code = 12;
  static constexpr auto fields() { return std::tuple{}; }
};

/// A read that replies 1 if all these EVAL, EVALSHA and FCALL commands run code with the flag `no-writes`,
/// and otherwise 0.
struct check_no_writes {
  static constexpr std::string_view type_name = "check_no_writes";
  static constexpr std::uint8_t code = 13;
  std::vector<troupe::command> scripts;
  static constexpr auto fields() { return std::tuple{field{"scripts", &check_no_writes::scripts}}; }
};

/// WATCH: replies with an array of the keys' versions.
struct watch_keys {
  static constexpr std::string_view type_name = "watch_keys";
  static constexpr std::uint8_t code = 3;
  troupe::command keys;
  /// False: a read, in which an absent key has version 0. True: a write that gives absent keys a version.
  bool assigns_versions = false;
  operation_origin origin = {};
  static constexpr auto fields() {
    return std::tuple{field{"keys", &watch_keys::keys},
                      field{"assigns_versions", &watch_keys::assigns_versions},
                      field{"origin", &watch_keys::origin}};
  }
};

/// A read that replies with a map of the settings that have been set.
struct get_settings {
  static constexpr std::string_view type_name = "get_settings";
  static constexpr std::uint8_t code = 4;
  operation_origin origin = {};
  static constexpr auto fields() { return std::tuple{field{"origin", &get_settings::origin}}; }
};

/// A read of the keys that a shard stores in one slot. It replies with their number for CLUSTER
/// COUNTKEYSINSLOT, and with an array for GETKEYSINSLOT.
struct read_slot {
  static constexpr std::string_view type_name = "read_slot";
  static constexpr std::uint8_t code = 9;
  hash_slot slot = 0;
  std::optional<std::uint64_t> max_keys = std::nullopt; ///< set for GETKEYSINSLOT
  operation_origin origin = {};
  static constexpr auto fields() {
    return std::tuple{field{"slot", &read_slot::slot}, field{"max_keys", &read_slot::max_keys},
                      field{"origin", &read_slot::origin}};
  }
};

/// Changes all of these settings from the next entry on, or none if one is invalid.
struct change_settings {
  static constexpr std::string_view type_name = "change_settings";
  static constexpr std::uint8_t code = 5;
  std::vector<setting> settings;
  bool only_if_unset = false; ///< for startup options: skips the settings that have ever been set
  operation_origin origin = {};
  static constexpr auto fields() {
    return std::tuple{field{"settings", &change_settings::settings},
                      field{"only_if_unset", &change_settings::only_if_unset},
                      field{"origin", &change_settings::origin}};
  }
};

// ---- administrative operations

/// Makes the payload's session the member's current one, unless its session is no longer `replaces`.
struct open_session {
  static constexpr std::string_view type_name = "open_session";
  static constexpr std::uint8_t code = 16;
  replica_id member;
  std::string name;
  std::string replaces;
  std::uint32_t version = 0; ///< the highest command version that the member supports
  static constexpr auto fields() {
    return std::tuple{field{"member", &open_session::member}, field{"name", &open_session::name},
                      field{"replaces", &open_session::replaces}, field{"version", &open_session::version}};
  }
};

/// Adds a member, which replaces any member of the same name. It fails unless `last_id` and `replaces` are
/// still current, so a delayed request evicts no node that has joined or restarted meanwhile.
struct add_member {
  static constexpr std::string_view type_name = "add_member";
  static constexpr std::uint8_t code = 17;
  std::string name;
  std::string address;
  std::uint32_t version = 0;
  replica_id last_id;          ///< the last assigned id
  std::uint64_t directory = 0; ///< the `directory_id` of the node that joins
  std::string replaces = {};   ///< the session of the member with this name; empty if there is none
  static constexpr auto fields() {
    return std::tuple{field{"name", &add_member::name},           field{"address", &add_member::address},
                      field{"version", &add_member::version},     field{"last_id", &add_member::last_id},
                      field{"directory", &add_member::directory}, field{"replaces", &add_member::replaces}};
  }
};

/// Assigns a new id to a member that has lost data. Idempotent.
struct replace_member {
  static constexpr std::string_view type_name = "replace_member";
  static constexpr std::uint8_t code = 18;
  replica_id member;
  std::string address;
  static constexpr auto fields() {
    return std::tuple{field{"member", &replace_member::member}, field{"address", &replace_member::address}};
  }
};

/// Changes a member's peer address.
struct update_address {
  static constexpr std::string_view type_name = "update_address";
  static constexpr std::uint8_t code = 19;
  replica_id member;
  std::string address;
  static constexpr auto fields() {
    return std::tuple{field{"member", &update_address::member}, field{"address", &update_address::address}};
  }
};

struct remove_member {
  static constexpr std::string_view type_name = "remove_member";
  static constexpr std::uint8_t code = 20;
  std::string name;
  operation_origin origin = {};
  static constexpr auto fields() {
    return std::tuple{field{"name", &remove_member::name}, field{"origin", &remove_member::origin}};
  }
};

/// Asks the leader to transfer leadership to the named member.
struct request_transfer {
  static constexpr std::string_view type_name = "request_transfer";
  static constexpr std::uint8_t code = 21;
  std::string name;
  operation_origin origin = {};
  static constexpr auto fields() {
    return std::tuple{field{"name", &request_transfer::name}, field{"origin", &request_transfer::origin}};
  }
};

/// Sets Unix time to log time plus `offset_ms`.
struct set_clock_offset {
  static constexpr std::string_view type_name = "set_clock_offset";
  static constexpr std::uint8_t code = 22;
  std::int64_t offset_ms = 0;
  static constexpr auto fields() { return std::tuple{field{"offset_ms", &set_clock_offset::offset_ms}}; }
};

/// Makes all nodes compute and exchange the checksum of their state as of this entry.
struct request_checksum {
  static constexpr std::string_view type_name = "request_checksum";
  static constexpr std::uint8_t code = 23;
  bool takes_snapshot = true; ///< false for the periodic comparison, which writes nothing to disk
  operation_origin origin = {};
  static constexpr auto fields() {
    return std::tuple{field{"takes_snapshot", &request_checksum::takes_snapshot},
                      field{"origin", &request_checksum::origin}};
  }
};

struct initial_member {
  static constexpr std::string_view type_name = "initial_member";
  replica_id id;
  std::string name;
  std::string address;
  std::uint32_t version = 0; ///< the highest command version that the member supports
  static constexpr auto fields() {
    return std::tuple{field{"id", &initial_member::id}, field{"name", &initial_member::name},
                      field{"address", &initial_member::address}, field{"version", &initial_member::version}};
  }
};

/// Sets the members. It is never proposed: the founders of a cluster start with it in their logs.
struct found_cluster {
  static constexpr std::string_view type_name = "found_cluster";
  static constexpr std::uint8_t code = 30;
  std::vector<initial_member> members; ///< sorted by id
  static constexpr auto fields() { return std::tuple{field{"members", &found_cluster::members}}; }
};

using operation =
    std::variant<run_command, run_transaction, watch_keys, get_settings, change_settings, script_effects,
                 open_session, add_member, replace_member, update_address, remove_member, request_transfer,
                 set_clock_offset, request_checksum, read_barrier, check_no_writes, found_cluster,
                 change_shard, relay_publication, read_slot>;

/// Whether the operation applies to the cluster metadata instead of the keyspace.
template <class Operation>
inline constexpr bool is_administrative = Operation::code >= open_session::code;

template <class T, class... Candidates>
concept one_of_types = (std::is_same_v<T, Candidates> || ...);

/// The operations that no command submits. Every other one has a `caller` or an `origin`, or else
/// `store::authorize` does not compile. The two reads tell a client nothing, and the leader creates
/// `script_effects` for a caller that it has authorized at the same position of the log.
template <class Operation>
concept internal_operation = one_of_types<Operation, read_barrier, check_no_writes, script_effects,
                                          open_session, add_member, replace_member, update_address,
                                          set_clock_offset, found_cluster, change_shard, relay_publication>;

/// Null unless the operation has an `origin`.
const operation_origin* origin_of(const operation& op);

/// The position of a write in its session. Writes apply once and in sequence order, however often they are
/// retransmitted (thesis 6.3).
struct write_id {
  static constexpr std::string_view type_name = "write_id";
  std::string session;        ///< identifies one incarnation of the originating node
  std::uint64_t sequence = 0; ///< from 1; 0: the operation is idempotent and is always applied
  /// The connection and its command on the originating node. They only label the write; see `trace_id`.
  std::uint64_t client = 0;
  std::uint64_t ticket = 0;
  static constexpr auto fields() {
    return std::tuple{field{"session", &write_id::session}, field{"sequence", &write_id::sequence},
                      field{"client", &write_id::client}, field{"ticket", &write_id::ticket}};
  }
};

/// One write. An entry holds either one of these, or a batch of them.
struct log_payload {
  static constexpr std::string_view type_name = "log_payload";
  write_id id;
  database_index database = 0;
  cluster::operation operation;
  // See `write_class`.
  bool needs_trial = false;
  disk_level tolerated = disk_level::exhausted;
  static constexpr auto fields() {
    return std::tuple{field{"id", &log_payload::id}, field{"needs_trial", &log_payload::needs_trial},
                      field{"tolerated", &log_payload::tolerated}, field{"database", &log_payload::database},
                      field{"operation", &log_payload::operation}};
  }
};

/// What the leader needs to know of an entry before it proposes it.
struct payload_header {
  write_id id; ///< of the first write; in a batch, without its client and ticket
  bool needs_trial = false;
  disk_level tolerated = disk_level::ok; ///< by every write; some writes of a batch may tolerate more
  std::size_t writes = 1;
};

/// The bytes that Raft replicates for one write. docs/internals/log_format.md describes them.
raft::entry_data encode_payload(const log_payload& payload);

/// Encodes one write as `encode_payload` does, and several as a batch. A batch is valid if it has at most
/// `max_batch_writes` commands, transactions, errors or relayed publications. Precondition: there is a write;
/// those of a batch need no trial, and have consecutive sequence numbers in one session.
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
