#pragma once
// A state machine with a job that only the leader does, and with a watcher. journal.cpp runs it, and
// docs/operating-a-node.md explains it.

#include <actors/node/types.hpp>
#include <protocol/small_state_machine.hpp>

#include <optional>
#include <vector>

/// Follows the journal of one node. Its functions run on the state machine's thread, and must not block.
struct journal_watcher {
  std::function<void(const std::string& line)> on_line;
  std::function<void(const std::vector<std::string>& lines)> on_all;
};

/// ADD line, ADD_AS_LEADER line term, COUNT.
class journal : public troupe::small_state_machine<journal> {
 public:
  /// @param watcher  one for all state machines of a node; it is no part of the replicated state
  explicit journal(std::shared_ptr<journal_watcher> watcher) : watcher_(std::move(watcher)) {}

  bool is_read(const troupe::command& cmd) const override { return cmd[0] == "COUNT"; }
  std::string read(const troupe::command&, troupe::wall_time) override {
    return std::to_string(lines_.size());
  }
  std::string apply(const troupe::command& cmd, const troupe::apply_context& context) override {
    const bool is_job = cmd[0] == "ADD_AS_LEADER" && cmd.size() == 3;
    if (!is_job && (cmd[0] != "ADD" || cmd.size() != 2))
      return "unknown command";
    if (is_job && cmd[2] != std::to_string(context.term.value))
      return "deposed";
    lines_.emplace_back(cmd[1]);
    if (watcher_->on_line)
      watcher_->on_line(lines_.back());
    return "added";
  }
  void on_snapshot_loaded(troupe::log_index) override {
    if (watcher_->on_all)
      watcher_->on_all(lines_);
  }
  const std::vector<std::string>& lines() const { return lines_; }

  void save(std::string& out) const {
    for (const auto& line : lines_)
      troupe::write_text(out, line);
  }
  void load(troupe::snapshot_parser& in) {
    lines_.clear();
    while (in.has_input() && !in.stopped())
      lines_.emplace_back(in.text());
  }

 private:
  std::vector<std::string> lines_;
  std::shared_ptr<journal_watcher> watcher_;
};

/// Returns the command of the leader's job, unless another node leads.
inline std::optional<troupe::command> job_of(const std::string& name, const troupe::node_status& status) {
  if (status.leader != name)
    return std::nullopt;
  return troupe::command{"ADD_AS_LEADER", name + " leads", std::to_string(status.term)};
}
