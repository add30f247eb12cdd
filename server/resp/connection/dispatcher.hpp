#pragma once
// Takes each command of one client through the gates, and then runs, queues, postpones or rejects it.

#include "server/resp/connection/gates.hpp"

namespace troupe::resp {

class dispatcher {
 public:
  dispatcher(connection& client, server_state& server) : client_(client), server_(server) {}

  /// After `verdict::wait`, the next call must pass the same command again.
  verdict dispatch(arg_span args);
  /// The arguments of the local command that is running.
  arg_span args() const { return args_; }
  /// Frees the memory that a large reply has left behind.
  void trim_buffer();

  /// Whether a gate holds back the next command.
  bool is_waiting() const { return wait_ != wait_reason::none; }
  /// Whether a command is waiting for CLIENT PAUSE to end.
  bool is_paused() const { return wait_ == wait_reason::unpause; }
  /// Whether a command waits that `retry_postponed` would try again.
  bool is_postponed() const { return wait_ == wait_reason::retry || is_paused(); }

  void retry_postponed() {
    if (is_postponed())
      stop_waiting();
  }
  void stop_waiting() { wait_ = wait_reason::none; }
  /// New commands have arrived, which an earlier read barrier does not cover.
  void on_input() { progress_.has_read_barrier = false; }
  /// See `status_ready`.
  void on_status();
  /// See `barrier_waiters::add_for_messages`.
  void on_read_barrier();

 private:
  verdict reject_unknown(arg_span args, std::string_view error);
  void run(registered_command& command, arg_span args);
  void run_local(registered_command& command, arg_span args);
  void queue(registered_command& command, arg_span args);
  void postpone(wait_reason reason);
  void reject(registered_command* command, std::string_view error);
  void end_command(const registered_command* command);

  connection& client_;
  server_state& server_;
  wait_reason wait_ = wait_reason::none;
  bool is_repeated_ = false; ///< the next command has been dispatched before
  gate_progress progress_;
  arg_span args_;
  store::reply scratch_; ///< the reply under construction
};

} // namespace troupe::resp
