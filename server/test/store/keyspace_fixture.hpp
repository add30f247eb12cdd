#pragma once
// A test fixture that runs commands against a keyspace and checks the replies.

#include "server/store/keyspace.hpp"
#include "server/store/limits/counted_heap.hpp"

#include <string>
#include <string_view>

namespace troupe::test {

/// Formats a reply on one line: `OK`, `7`, `"text"`, `nil`, `[1 "a"]`, `{"member"}`, `ERR ...`. Sets and maps
/// are sorted, because their order is unspecified.
/// @param is_unordered  also sort a top-level array
std::string format_reply(std::string_view reply, bool is_unordered = false);

/// Splits a line into arguments. Double quotes preserve spaces and allow empty arguments.
std::vector<std::string> split_args(std::string_view line);

troupe::command to_command(const std::vector<std::string>& args);
inline troupe::command to_command(std::string_view line) { return to_command(split_args(line)); }

/// A transaction in database 0 that watches no keys.
cluster::run_transaction multi(const std::vector<std::string>& lines);

inline cluster::change_settings set_limit(std::string name, std::uint64_t value) {
  return cluster::by_node(cluster::change_settings{{{std::move(name), std::to_string(value)}}});
}

class keyspace_fixture {
 public:
  keyspace_fixture() { state.set_gauges({store::counted_heap::bytes}); }

  store::keyspace state;
  wall_time now{1'000'000};
  store::output_options options;
  log_index last_index{0};
  cluster::operation last_logged; ///< the last write, after evaluation

  /// Executes a read, or applies a write as the next log entry. Tries it first if it is not cheap, as a
  /// leader does.
  store::result submit(const cluster::operation& op, cluster::database_index database = 0);
  /// Returns the raw reply.
  std::string execute(const std::vector<std::string>& args, cluster::database_index database = 0) {
    return submit(cluster::run_command{to_command(args)}, database).reply;
  }
  /// These return the formatted reply.
  std::string run(std::string_view line, cluster::database_index database = 0) {
    return format_reply(execute(split_args(line), database));
  }
  std::string run(const cluster::operation& op) { return format_reply(submit(op).reply); }

  /// Runs a transcript and checks each reply. A line is `GET key -> "value"`, `wait 100` in milliseconds, or
  /// `select 3`. The transcript starts in database 0.
  void check_transcript(std::string_view lines);
  /// Returns a complete serialized snapshot.
  std::string snapshot() { return serialize(state); }
};

} // namespace troupe::test
