#pragma once
// A state machine with a job that only the leader does, and with a watcher. journal.cpp runs it, and
// docs/operating-a-node.md explains it.

#include <troupe/node.hpp>
#include <troupe/state_machine.hpp>

#include <optional>
#include <vector>

/// Follows the journal of one node. Its functions run on the state machine's thread, and must not block.
struct journal_watcher {
  std::function<void(const std::string& line)> on_line;
  std::function<void(const std::vector<std::string>& lines)> on_all;
};

struct add_line {
  std::string line;
  TROUPE_FIELDS("add_line", line);
};
struct add_as_leader {
  std::string line;
  std::uint64_t term = 0;
  TROUPE_FIELDS("add_as_leader", line, term);
};
struct count_lines {
  TROUPE_FIELDS("count_lines");
};

enum class job_result { added, deposed };
TROUPE_ENUM(job_result, added, deposed);

struct journal {
  using commands = troupe::commands<add_line, add_as_leader, count_lines>;
  std::vector<std::string> lines;
  troupe::local<journal_watcher> watcher;
  TROUPE_FIELDS("journal", lines, watcher);

  void apply(const add_line& cmd) {
    lines.push_back(cmd.line);
    if (watcher->on_line)
      watcher->on_line(cmd.line);
  }
  job_result apply(const add_as_leader& cmd, const troupe::apply_context& context) {
    if (cmd.term != context.term.value)
      return job_result::deposed;
    apply(add_line{cmd.line});
    return job_result::added;
  }
  std::uint64_t read(const count_lines&) const { return lines.size(); }

  void on_snapshot_loaded(troupe::log_index) const {
    if (watcher->on_all)
      watcher->on_all(lines);
  }
};

/// Returns the command of the leader's job, unless another node leads.
inline std::optional<add_as_leader> job_of(const std::string& name, const troupe::node_status& status) {
  if (status.leader != name)
    return std::nullopt;
  return add_as_leader{name + " leads", status.term};
}
