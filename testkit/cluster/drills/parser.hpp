#pragma once
// Parser internals. Each function consumes the tokens after a statement's keyword.

#include "testkit/cluster/drills/parsed_drill.hpp"

namespace troupe::testkit::drills {

/// Parses the operands that several statements share.
class reader : public token_stream {
 public:
  reader(std::string_view line, source_position where, std::size_t replicas)
      : token_stream(line, std::move(where)), replicas_(replicas) {}

  /// Parses a replica number, from 1.
  replica_id replica();
  /// Parses numbers, ranges such as `2..4`, or `all`. The result is non-empty, sorted and unique.
  std::vector<replica_id> replicas();
  std::vector<replica_id> all_replicas() const;
  /// Parses `all` or a list of message types, followed by optional filters.
  drills::message_filter read_filter();

 private:
  drills::message_filter read_simple_filter();

  std::size_t replicas_;
};

/// The setup keywords, comma-separated, for error messages.
std::string setup_keywords();
/// Parses a line between `start` and the first statement. Returns false if `keyword` is not a setup keyword.
bool read_setup_line(const std::string& keyword, reader& in, setup& config);
/// Throws parse_error if the initial state is invalid or impossible in Raft.
void check_setup(const setup& config, const std::string& file_name, std::size_t start_line);

/// Parses a client operation such as `puts x=1`.
command read_command(reader& in);
action read_expectation(reader& in);
action read_client(reader& in);

} // namespace troupe::testkit::drills
