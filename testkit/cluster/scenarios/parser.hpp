#pragma once
// Parser internals. Each function consumes the tokens after a statement's keyword.

#include "testkit/cluster/scenarios/story.hpp"

namespace troupe::script {

/// Parses the operands that several statements share.
class reader : public words {
 public:
  reader(std::string_view line, place where, std::size_t replicas)
      : words(line, std::move(where)), replicas_(replicas) {}

  /// Parses a replica number, from 1.
  replica_id replica();
  /// Parses numbers, ranges such as `2..4`, or `all`. The result is non-empty, sorted and unique.
  std::vector<replica_id> replicas();
  std::vector<replica_id> everybody() const;
  /// Parses `all` or a list of message types, followed by optional filters.
  script::selection selection();

 private:
  script::selection plain_selection();

  std::size_t replicas_;
};

/// The setup keywords, comma-separated, for error messages.
std::string setup_keywords();
/// Parses a line between `start` and the first statement. Returns false if `keyword` is not a setup keyword.
bool read_setup_line(const std::string& keyword, reader& r, setup& into);
/// Throws parse_error if the initial state is invalid or impossible in Raft.
void check_setup(const setup& s, const std::string& origin, std::size_t start_line);

/// Parses a client operation such as `puts x=1`.
command read_command(reader& r);
action read_expectation(reader& r);
action read_client(reader& r);

} // namespace troupe::script
