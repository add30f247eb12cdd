#pragma once
// What the implementations of `shard_task` share.

#include "server/router/shards/shard_tasks.hpp"

namespace troupe::router::shard_tasks {

using cluster::typed_reply;
using maybe_reply = std::optional<typed_reply>;

/// How long a command waits for the next status of another shard.
inline constexpr duration status_wait_timeout = std::chrono::seconds(1);
/// How long a command waits for an election, or for the end of the previous move.
inline constexpr duration shard_wait_timeout = std::chrono::seconds(3);
inline constexpr duration retransmit_interval = std::chrono::milliseconds(500);

/// Why a command cannot proceed. The command fails with `error` if it is still blocked `timeout` after its
/// start.
struct blocker {
  std::string error;
  duration timeout{0};
};

/// What all tasks share: a timeout, and at most one entry at a time.
class basic_task : public shard_task {
 public:
  void on_reply(typed_reply reply) override {
    has_entry_ = true;
    entry_reply_ = std::move(reply);
  }

 protected:
  explicit basic_task(shard_task_context context)
      : context_(std::move(context)), started_at_(context_.node.now()) {}

  void propose(cluster::shard_change change) {
    has_entry_ = true;
    context_.proposer.propose(std::move(change), context_.to_task);
  }
  void send(cluster::to_shard message) const { context_.node.out.to_shards.push_back(std::move(message)); }
  const cluster::shard_state& state() const { return *context_.monitor.state(); }
  instant now() const { return context_.node.now(); }
  duration age() const { return now() - started_at_; }
  /// Returns nullopt until the timeout has expired.
  maybe_reply fail_after_timeout(const blocker& found) const {
    const auto extension =
        found.timeout == duration::zero() ? duration::zero() : context_.node.timeout_extension;
    return now() < started_at_ + found.timeout + extension ? maybe_reply() : typed_reply::error(found.error);
  }
  /// Returns true once per `retransmit_interval`, because a request to another shard may be lost.
  bool should_send_now() {
    if (now() < next_request_at_)
      return false;
    next_request_at_ = now() + retransmit_interval;
    return true;
  }

  const shard_task_context& context() const { return context_; }

  bool has_entry_ = false;  ///< it has proposed one, or has a reply in its place
  maybe_reply entry_reply_; ///< empty until that has ended

 private:
  shard_task_context context_;
  instant started_at_;
  instant next_request_at_;
};

/// A command that is a single entry.
class entry_task final : public basic_task {
 public:
  entry_task(const shard_task_context& task_context, cluster::shard_change change)
      : basic_task(task_context), change_(std::move(change)) {}
  /// For a command that needs no entry after all.
  entry_task(const shard_task_context& task_context, typed_reply reply) : basic_task(task_context) {
    on_reply(std::move(reply));
  }

  maybe_reply advance() override {
    if (!has_entry_)
      propose(std::move(change_));
    return entry_reply_;
  }

 private:
  cluster::shard_change change_;
};

/// CLUSTER FORGET in all its forms. The arguments are those of `make_shard_task`.
std::unique_ptr<shard_task> make_forget_task(const shard_task_context& context,
                                             const resp::shard_commands::forget& command, std::uint64_t id);

} // namespace troupe::router::shard_tasks
