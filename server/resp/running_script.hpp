#pragma once
// The router cannot receive messages while it runs a script. It shares this object with the two network
// actors, so that they can report the script and kill it. See server/docs/design/scripts.md.

#include "server/cluster/messages.hpp"
#include "server/store/execution/authorization.hpp"

#include <atomic>
#include <mutex>
#include <optional>

namespace troupe::store {
class script_frontend;
} // namespace troupe::store

namespace troupe::actors {

/// How long a script runs before it lets the other actors run.
inline constexpr duration script_yield_interval = std::chrono::milliseconds(5);

/// Its functions are thread-safe. A script is published only after it has run for a few milliseconds.
class running_script {
 public:
  struct description {
    cluster::script_kind kind;
    troupe::command command;
    instant started_at;
    /// No read barrier can pass while the script runs, and no later entry is applied, so these decide who may
    /// kill it.
    store::user_table_ptr users;
  };

  // ---- for the router

  void publish(description script) {
    const std::lock_guard lock(mutex_);
    script_ = std::move(script);
    is_running_ = true;
  }
  void clear() {
    const std::lock_guard lock(mutex_);
    script_.reset();
    is_running_ = is_killed_ = false;
  }
  /// Makes later attempts to kill the script fail. Returns whether an earlier one has succeeded.
  bool withdraw() {
    const std::lock_guard lock(mutex_);
    script_.reset();
    is_running_ = false;
    return is_killed_;
  }
  bool is_killed() const { return is_killed_; }
  /// @param value  changes every few milliseconds while Lua runs; 0: it does not run
  void set_heartbeat(std::uint64_t value) { heartbeat_.store(value, std::memory_order_relaxed); }

  // ---- for the router and the client network actor, which share a thread

  /// Counts subscribers and runs local commands. A script needs the answers at once, and a copy in the router
  /// would double the memory of the channel names. Null while there is no front end.
  store::script_frontend* frontend = nullptr;

  // ---- for the network actors and the process

  std::uint64_t heartbeat() const { return heartbeat_.load(std::memory_order_relaxed); }
  std::optional<description> get() const {
    if (!is_running_) // the common case takes no lock
      return std::nullopt;
    const std::lock_guard lock(mutex_);
    return script_;
  }
  /// Asks the router to abort the script, if it is of this kind and the client is permitted to.
  cluster::kill_result kill(cluster::script_kind kind, const cluster::client_origin& origin) {
    const std::lock_guard lock(mutex_);
    if (!script_)
      return cluster::kill_result::not_busy;
    if (!store::is_permitted(*script_->users, origin))
      return cluster::kill_result::denied;
    if (script_->kind != kind)
      return cluster::kill_result::other_kind;
    is_killed_ = true;
    return cluster::kill_result::killed;
  }

 private:
  mutable std::mutex mutex_;
  std::optional<description> script_;
  std::atomic<bool> is_running_{false};
  std::atomic<bool> is_killed_{false};
  std::atomic<std::uint64_t> heartbeat_{0};
};

} // namespace troupe::actors
