#pragma once
// Simulated Redis clients, written as coroutines that run on a cluster's virtual time:
//
//   task increment(server_cluster& cluster, replica_id node) {
//     redis_client client(cluster, node);
//     const auto replies = co_await client.replies_to({"INCR", "n"});
//   }

#include "server/sim/server_cluster.hpp"
#include "server/sim/wire.hpp"

#include <coroutine>
#include <list>
#include <utility>

namespace troupe::testkit {

/// A coroutine that starts at once. If it is destroyed before it is done, its cluster must not run again.
class task {
 public:
  struct promise_type {
    task get_return_object() { return task(std::coroutine_handle<promise_type>::from_promise(*this)); }
    std::suspend_never initial_suspend() { return {}; }
    std::suspend_always final_suspend() noexcept { return {}; }
    void return_void() {}
    [[noreturn]] void unhandled_exception() { throw; }
  };

  bool is_done() const { return std::coroutine_handle<>::from_address(frame_.get()).done(); }

 private:
  static void destroy(void* frame) { std::coroutine_handle<>::from_address(frame).destroy(); }
  explicit task(std::coroutine_handle<> handle) : frame_(handle.address(), destroy) {}

  std::unique_ptr<void, void (*)(void*)> frame_;
};

/// `co_await delay(cluster, 10ms)` resumes after that much virtual time.
class delay {
 public:
  delay(const cluster_controls& cluster, duration length) : sim_(cluster.internals()), length_(length) {}

  /// Instead waits this long as often as it takes for the condition to hold, which may be not at all.
  delay until(std::function<bool()> condition) const {
    auto repeated = *this;
    repeated.condition_ = std::move(condition);
    return repeated;
  }
  /// The same until the task is done.
  delay until(const task& other) const { return until(std::bind_front(&task::is_done, &other)); }

  bool await_ready() const { return condition_ && condition_(); }
  void await_suspend(std::coroutine_handle<> waiter) const {
    sim_.schedule_at(sim_.now() + length_, [this, waiter] {
      !condition_ || condition_() ? waiter.resume() : await_suspend(waiter);
    });
  }
  void await_resume() const {}

 private:
  simulation& sim_;
  duration length_;
  std::function<bool()> condition_;
};

/// Forgets the tasks that are done, and returns how many remain.
inline std::size_t count_pending(std::list<task>& tasks) {
  tasks.remove_if(std::mem_fn(&task::is_done));
  return tasks.size();
}

/// One connection. It reads only while it is awaited.
class redis_client {
 public:
  struct awaiter {
    redis_client& client;

    bool await_ready() const { return client.read(); }
    void await_suspend(std::coroutine_handle<> waiter) const;
    std::vector<std::string> await_resume() const;
  };

  redis_client(server_cluster& cluster, replica_id node)
      : sockets_(cluster.sockets()), id_(sockets_.connect(node)) {}
  /// Also buffers a command.
  redis_client(server_cluster& cluster, replica_id node, const command& first) : redis_client(cluster, node) {
    send(first);
  }
  ~redis_client();
  redis_client(const redis_client&) = delete;
  redis_client& operator=(const redis_client&) = delete;

  /// Buffers a command, and returns the position of its reply in the next `replies`.
  std::size_t send(const command& request) { return send_bytes(wire::encode(request)); }
  /// The same for raw bytes. Empty bytes make the client expect one more message.
  std::size_t send_bytes(std::string_view bytes);
  void send_all(const std::vector<command>& requests);
  /// Buffers MULTI, the commands and EXEC.
  void send_transaction(const std::vector<command>& requests);
  void flush();
  /// Flushes, and waits for all expected replies. Those that are lost with the connection are empty.
  awaiter replies();
  /// The same after one more command.
  awaiter replies_to(const command& last) { return send(last), replies(); }

  bool is_connected() const { return sockets_.is_connected(id_); }
  /// The connection's CLIENT ID.
  client_id id() const { return id_; }

 private:
  /// Returns whether the wait is over.
  bool read();

  virtual_sockets& sockets_;
  client_id id_;
  std::string input_, output_;
  std::size_t expected_ = 0;
  std::vector<std::string> replies_;
};

/// Whether the command may or may not have taken effect.
inline bool is_indeterminate(std::string_view reply) {
  return reply.empty() || reply.starts_with("-TIMEOUT");
}
/// Whether the command was refused because of a slow script.
inline bool is_busy(std::string_view reply) { return reply.starts_with("-BUSY "); }
/// Whether the command was refused because of a node's own memory, and not because of `maxmemory`.
inline bool is_short_of_memory(std::string_view reply) {
  return reply.starts_with("-OOM The node ") || reply.starts_with("-OOM The data does not fit");
}
/// Whether the reply says nothing about the data.
inline bool is_unavailable(std::string_view reply) {
  return is_indeterminate(reply) || reply.starts_with("-CLUSTERDOWN") || reply.starts_with("-NOSPACE") ||
         reply.starts_with("-MASTERDOWN") || reply.starts_with("-LOADING") || is_busy(reply) ||
         is_short_of_memory(reply);
}

} // namespace troupe::testkit
