#pragma once
// Reads trace files (docs/internals/trace_format.md) and merges the files of one run into a timeline.

#include "actors/trace/decisions.hpp"
#include "protocol/command.hpp"
#include "testkit/trace/symbol.hpp"
#include "testkit/trace/value.hpp"

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <span>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::trace {

enum class event_kind {
  message, ///< one of Troupe's actors has handled a message
  network, ///< a message was delivered or dropped
  note,    ///< any other event, such as a crash or fault
  actor,   ///< one of the user's own actors has started, handled a message, or failed
};

/// One line of a trace. Times are in nanoseconds.
struct trace_record {
  event_kind kind = event_kind::note;
  std::uint32_t file = 0;
  std::uint32_t line = 0;  ///< in the file as it was written; 0 if the timeline has derived the record
  std::uint32_t depth = 0; ///< message records: the mailbox depth
  std::uint64_t id = 0;
  std::uint64_t cause = 0; ///< 0 if unknown
  /// When a message was enqueued. In an `unknown` note that the timeline has derived, when the process was
  /// last known to run. Otherwise the same as `begin`.
  std::int64_t sent = 0;
  std::int64_t begin = 0; ///< when handling started or the event occurred
  std::int64_t end = 0;   ///< when handling ended, or a network's message arrived
  symbol event;        ///< `message`, `network`, `actor`, or a note, such as start, crash, fault or violation
  symbol replica;      ///< the replica that handled the message, or that the note refers to
  symbol from;         ///< an actor; in network records, a replica or client
  symbol from_replica; ///< actor records: where the sender lives, if it is a user's actor
  symbol to;
  symbol type;
  symbol outcome; ///< network records: see network_event::outcome. Actor records: their field `kind`
  symbol mid;     ///< network and actor records: the request's message id
  symbol key;     ///< network records: the requested key
  symbol text;    ///< notes and actor records
  symbol content; ///< message records: the fields, as compact JSON
  symbol raft;    ///< changed fields of the Raft state, as compact JSON; empty if none
  std::uint64_t lamport = 0;
  /// What the Raft core has decided. Empty in a trace of a program that did not record that yet.
  std::span<const raft::decision> decisions;
  /// Owns the symbols and the decisions. Records that were read together share it.
  std::shared_ptr<const void> storage;

  /// Returns a symbol for one of this record's fields, and adds its text to the `storage`.
  symbol keep(std::string_view field);
  /// Whether `replica` has no known role from here on: it has crashed or exited, or its trace ends.
  bool ends_role() const { return event == "crash" || event == "exit" || event == "unknown"; }
};

/// Returns a sentence for each of the record's decisions.
std::vector<std::string> describe_decisions(const trace_record& record, const replica_namer& name = nullptr);

/// The client requests in a message to the router, each with `id` and `command`. A server's requests also
/// have `database` and `operation`.
std::vector<value> requests_in(const trace_record& record);
/// The requests in the payload of a log entry, each with `id` and `command`. A server's batch has several.
std::span<const value> logged_requests(const value& payload);
/// A key that identifies a peer message in both the sender's and the receiver's trace.
std::string message_key(const std::string& from, const value& message);
/// The replies to clients in this message, each with `type` and `id`. A `client_ok` has `result`, unless it
/// was lost. A server's replies also have the `bytes` from which `result` is taken.
std::vector<value> replies_in(const trace_record& record);
/// The last index that a router gets in this record, in entries or in a snapshot; otherwise 0.
std::uint64_t last_index_in(const trace_record& record);
/// Reads an array of strings.
command read_command(const value& args);

/// A parsed trace file. See `header` in recorder.hpp for the metadata.
struct recording {
  std::string path;
  std::string mode;
  std::string program;
  std::string scenario;
  std::string replica;
  std::string command;
  std::uint64_t seed = 0;
  std::int64_t start_time = 0; ///< start of the run or process, in ns
  std::uint64_t replicas = 0;
  std::vector<std::string> members; ///< cluster members including this replica; empty if unknown
  std::string clock;                ///< identifies the clock; equal values mean comparable times
  std::int64_t date_ms = 0;         ///< the Unix time at `start_time`; 0 if unknown
  std::vector<trace_record> records;
  /// Location and cause of the error that stopped parsing; empty if there was none.
  std::string parse_error;
  /// Where lines are first missing, repeated or out of order between two records; empty if nowhere.
  std::string gap;
  bool has_line_numbers = false; ///< without them, `gap` is always empty
  bool complete = false;         ///< the file has an `end` record

  /// The time of the last record, or `start_time`. A timeline takes the records of its files.
  std::int64_t end_time() const;
};

/// The input is not a valid trace. `what()` is a one-line message.
struct read_error : std::runtime_error {
  using std::runtime_error::runtime_error;
};

/// Parses up to the first corrupt line. Throws read_error if the header is missing or its version is
/// unsupported.
recording read(std::string_view text, std::string path = {});

/// Reads the next bytes of a file into the buffer, and returns their number. Fewer than fit mean the end.
using byte_source = std::function<std::size_t(std::span<char> buffer)>;

/// Parses the lines after the header on all cores, and passes their records on in order, a block at a time.
/// Stops at the first corrupt line, or when `consume` returns false. Sets all that the file's header
/// does not, except for its `records`.
void read_blocks(const byte_source& source, recording& file,
                 const std::function<bool(std::vector<trace_record>&)>& consume);
/// The same, but adds the records to the file's.
/// @param expected_bytes  0 if unknown
void read_records(const byte_source& source, recording& file, std::size_t expected_bytes);

/// Parses a single record, for streaming. Throws read_error.
trace_record read_line(std::string_view line);

/// Returns an error if the files cannot belong to the same run, otherwise an empty string. A virtual-time run
/// has one file. A real run has one cluster and at most one simulator, which starts first.
std::string check_same_run(const std::vector<recording>& files);

/// Divides the files of replica processes into runs, in the order in which those began. Files of one clock
/// belong together if their lifetimes overlap. Files of different clocks do if they are of different members
/// of one cluster, and of about the same date. Files that include a simulator's stay together.
std::vector<std::vector<recording>> group_into_runs(std::vector<recording> files);

/// Lists the files that replicas have written with `TROUPE_TRACE=prefix`: PREFIX.ID and PREFIX.ID.NUMBER,
/// sorted.
std::vector<std::string> replica_trace_paths(const std::string& prefix);

/// Returns the records that replica processes cannot write themselves, without ids: `unknown` for a file
/// that ends before its run does and shows no exit, and, without a simulator's file, a `network` record for
/// each peer message that is known not to have arrived. The times and ids of the files must be comparable.
std::vector<trace_record> derive_records(const std::vector<recording>& files);

/// Converts all timestamps to one clock, which is the first file's unless that has stepped. The messages
/// between the machines give the offsets and rates. Without messages in both directions, the dates must do.
void align_clocks(std::vector<recording>& files);

/// Lists the cluster members that have no file, such as `0000, 0002`. Empty if all have one.
std::string missing_members(const std::vector<recording>& files);

/// All records of one run in order, with their causal links.
class timeline {
 public:
  /// Merges the files by time, adds what `derive_records` finds, and matches sends to receives across
  /// processes by message content.
  explicit timeline(std::vector<recording> files);

  const std::vector<recording>& files() const { return files_; }
  const std::vector<trace_record>& records() const { return records_; }
  /// The earliest start time of all files, in ns.
  std::int64_t start_time() const;
  /// The names that the trace gives to replicas, by their ids.
  const std::map<std::string, std::string>& member_names() const { return names_; }
  /// Whether any replica has recorded its own messages. Foreign replicas do not.
  bool has_actors() const { return has_actors_; }
  /// Whether the replicas are instances of `troupe::node`.
  bool has_nodes() const { return has_nodes_; }
  /// Whether there are `actor` records. Each precedes its effects, unlike in the file.
  bool has_user_actors() const { return has_user_actors_; }
  const trace_record* find(std::uint64_t id) const;
  const trace_record* cause_of(const trace_record& record) const { return find(record.cause); }
  /// The direct effects, in chronological order.
  std::vector<const trace_record*> effects_of(const trace_record& record) const;
  /// The causal chain from the earliest known cause to the record itself.
  std::vector<const trace_record*> path_to(const trace_record& record) const;

 private:
  void merge_records();
  void move_actors_before_effects();
  void index_records();
  void link_processes();
  void link_nodes();
  void index_effects();
  std::size_t slot_of(std::uint64_t id) const;
  trace_record* find_mutable(std::uint64_t id);

  std::vector<recording> files_;
  std::vector<trace_record> records_;
  std::map<std::string, std::string> names_;
  bool has_actors_ = false;
  bool has_nodes_ = false;
  bool has_user_actors_ = false;
  std::vector<std::uint32_t> by_id_; ///< a hash table of positions plus one, with open addressing
  /// The positions of all effects, ordered by those of their causes, and where each cause's effects begin.
  std::vector<std::uint32_t> effects_, first_effect_;
};

/// Calls the function for each committed entry, with the first record in which a router gets it. Entries that
/// were in a snapshot are missing.
void for_each_commit(const timeline& run,
                     const std::function<void(const trace_record&, const value& entry)>& function);

} // namespace troupe::trace
