#pragma once
// Parser internals. Each function consumes the tokens after a statement's keyword. The elements of a braced
// list are evaluated in order, so one list can read all operands.

#include "testkit/cluster/drills/parsed_drill.hpp"

#include <ranges>
#include <set>

namespace troupe::testkit::drills {

inline constexpr std::size_t max_replicas = 21;

struct source_position {
  std::string file_name; ///< file name as given by the user
  std::size_t line = 0;
};
[[noreturn]] void throw_error(const source_position& where, const std::string& what);

/// The tokens of one line. Consuming a missing or unexpected token throws parse_error.
///
/// A token is a word (letters, digits, `_` and `-`), a quoted string, `..`, or one of `: = [ ]`. Commas count
/// as whitespace, and `#` starts a comment.
class reader {
 public:
  reader(std::string_view line, source_position where, std::size_t replicas, replica_id leader = no_replica);

  bool done() const { return next_ == tokens_.size(); }
  const source_position& where() const { return where_; }
  [[noreturn]] void throw_error(const std::string& what) const { drills::throw_error(where_, what); }

  /// Consumes the next token if it is `word`.
  bool accept(std::string_view word);
  /// Like `accept`, but consumes nothing.
  bool next_is(std::string_view word) const;
  /// Consumes `word`, and returns this reader for what follows it.
  reader& require(std::string_view word);
  /// Throws if any token is left.
  void finish() const;

  /// Consumes any token. Here and below, `what` describes the expected token in error messages.
  std::string text(std::string_view what);
  /// Consumes an unquoted word.
  std::string word(std::string_view what);
  /// Consumes an integer in [min, max].
  std::uint64_t number(std::string_view what, std::uint64_t min, std::uint64_t max);
  bool next_is_number() const;
  /// `20 us`, `500 ms`, `2 s`, `1 min`; at most an hour.
  duration time(std::string_view what);
  /// Consumes one of `names` and returns its index.
  std::size_t one_of(const std::vector<std::string_view>& names, std::string_view what);

  // ---- the operands that several statements share

  /// Parses a replica number, from 1, or `leader`.
  replica_id replica();
  bool has_read_leader() const { return has_read_leader_; }
  /// Parses the rest of `first N rounds of`.
  void read_round_limit();
  /// Returns that N, or 0.
  std::uint64_t max_rounds() const { return max_rounds_; }
  /// Parses numbers, ranges such as `2..4`, or `all`. The result is non-empty, sorted and unique.
  std::vector<replica_id> replicas();
  std::vector<replica_id> all_replicas() const { return first_replicas(replicas_); }
  /// Parses `all` or a list of message types, followed by optional filters.
  message_filter read_filter();

 private:
  struct token {
    std::string text;
    bool is_quoted = false;
  };
  const token& take(std::string_view what);
  message_filter read_simple_filter();

  source_position where_;
  std::vector<token> tokens_;
  std::size_t next_ = 0;
  std::size_t replicas_;
  replica_id leader_; ///< `no_replica` until the statement runs
  bool has_read_leader_ = false;
  std::uint64_t max_rounds_ = 0;
};

/// The first word of a statement or an expectation, and the function that reads the rest.
struct keyword {
  std::string_view name;
  action (*read)(reader&);
};

/// The `name` of each row of a table.
std::vector<std::string_view> names_in(const auto& table) {
  return table | std::views::transform([](const auto& row) { return row.name; }) |
         std::ranges::to<std::vector>();
}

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
  bool parse_setup_line(const std::string& name, reader& in);
  void check_names(const statement& stmt);

  parsed_drill drill_;
  std::size_t line_ = 0;
  std::size_t bytes_ = 0;
  std::size_t start_line_ = 0;
  std::set<std::string> kept_names_;
  std::set<std::string> client_names_;
};

/// The setup keywords, for error messages.
std::vector<std::string_view> setup_keywords();
/// Parses a line between `start` and the first statement. Returns false if `name` is not a setup keyword.
bool read_setup_line(const std::string& name, reader& in, setup& config);
/// Throws parse_error if the initial state is invalid or impossible in Raft.
void check_setup(const setup& config, const std::string& file_name, std::size_t start_line);

/// Parses a client operation such as `puts x=1`.
command read_command(reader& in);
action read_expectation(reader& in);
action read_client(reader& in);

} // namespace troupe::testkit::drills
