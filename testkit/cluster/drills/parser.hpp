#pragma once
// Parser internals. Each function consumes the tokens after a statement's keyword.

#include "testkit/cluster/drills/parsed_drill.hpp"

#include <set>

namespace troupe::testkit::drills {

/// Parses the operands that several statements share.
class reader : public token_stream {
 public:
  reader(std::string_view line, source_position where, std::size_t replicas, replica_id leader = no_replica)
      : token_stream(line, std::move(where)), replicas_(replicas), leader_(leader) {}

  /// Parses a replica number, from 1, or `leader`.
  replica_id replica();
  bool has_read_leader() const { return has_read_leader_; }
  /// Parses the rest of `first N rounds of`.
  void read_round_limit();
  /// Returns that N, or 0.
  std::uint64_t max_rounds() const { return max_rounds_; }
  /// Parses numbers, ranges such as `2..4`, or `all`. The result is non-empty, sorted and unique.
  std::vector<replica_id> replicas();
  std::vector<replica_id> all_replicas() const;
  /// Parses `all` or a list of message types, followed by optional filters.
  drills::message_filter read_filter();

 private:
  drills::message_filter read_simple_filter();

  std::size_t replicas_;
  replica_id leader_; ///< `no_replica` until the statement runs
  bool has_read_leader_ = false;
  std::uint64_t max_rounds_ = 0;
};

/// Builds a drill line by line. The functions throw parse_error, after which the parser is unusable.
class parser {
 public:
  explicit parser(const std::string& file_name) { drill_.file_name = file_name; }

  void parse_line(std::string_view line);
  /// Checks that the setup is complete and possible.
  void check_setup() const;
  const parsed_drill& drill() const { return drill_; }

 private:
  source_position location() const { return {drill_.file_name, std::max<std::size_t>(line_, 1)}; }
  void parse_title(std::string_view line);
  void check_text(std::string_view line) const;
  void start(reader& in);
  bool parse_setup_line(const std::string& keyword, reader& in);
  void check_names(const statement& stmt);

  parsed_drill drill_;
  std::size_t line_ = 0;
  std::size_t bytes_ = 0;
  std::size_t start_line_ = 0;
  std::set<std::string> kept_names_;
  std::set<std::string> client_names_;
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
