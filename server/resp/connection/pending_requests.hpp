#pragma once
// The commands of one client whose replies come later: from the router, or from the other nodes.

#include "server/resp/connection/client_output.hpp"
#include "server/resp/connection/dispatch_table.hpp"
#include "server/resp/connection/partial_reply.hpp"

namespace troupe::resp {

/// Any number of plain requests can be pending. One that affects the commands after it pauses the input.
class pending_requests {
 public:
  pending_requests(connection& client, server_state& server, client_output& output)
      : client_(client), server_(server), output_(output) {}

  /// Whether the next command must wait for the last request.
  bool holds_input() const { return last_ != state::pipelined; }
  bool is_in_blocking_command() const {
    return last_ == state::may_block || last_ == state::blocked || last_ == state::unblocked;
  }
  /// Whether the client waits in a command such as BLPOP.
  bool is_blocked() const { return last_ == state::blocked; }
  bool is_exporting() const { return last_ == state::export_chunk || last_ == state::export_output; }
  /// The memory use of the requests, and of a reply that waits for other nodes.
  std::size_t bytes() const { return output_.replies().request_bytes() + partial_reply_.bytes(); }

  // ---- for the current command

  /// Submits a store command as it is.
  void submit_command(registered_command& command, arg_span args);
  /// Submits an operation on the selected database. The store's reply becomes the current command's reply.
  /// @param hook  modifies the reply; if it is set, input is paused until then
  /// @param needs_status  the hook reads the node's status
  void submit(cluster::operation operation, reply_hook hook = nullptr, bool needs_status = false);
  /// For use in a `reply_hook`: discards the reply, and submits this operation instead.
  void resubmit(cluster::operation operation, reply_hook hook);
  /// Submits a read of which the client sees nothing, and pauses input until `hook` has its result.
  void query(cluster::operation read, reply_hook hook);
  /// What this node needs to know about the commands inside the current script or transaction.
  cluster::command_report wanted_report() const;
  /// Defers the reply to the current command, and excludes it from the latency statistics.
  cluster::request_key defer_reply();
  /// Pauses input until the router has replied. Sets the request's key.
  void submit_shard_request(shard_request request);
  /// Sends a dump file as the reply to the current command, and then closes the connection.
  void begin_export(export_request request);
  /// Leaves a gap in the reply under construction, and pauses input until it is filled.
  void await_peer_result(const local_context& ctx, cluster::client_result local, result_formatter format);
  /// Sends the reply of a local command, as soon as it has no gap.
  void finish_local(registered_command& command, arg_span args, store::reply& out);
  /// For MONITOR: what the scripts of the command that is being completed have called, by position.
  const std::vector<store::command_executed>& script_calls() const { return script_calls_; }

  // ---- ending a request early

  /// Precondition: is_blocked(). See `unblock_request`.
  void unblock(bool with_error);
  /// As in Redis, a blocked client that half-closes counts as disconnected.
  void release_if_input_ended();
  /// The client has gone.
  void cancel();

  // ---- events

  void on_reply(std::uint64_t ticket, cluster::typed_reply reply);
  /// See `keyspace_activity`.
  void on_activity(std::uint64_t ticket, const std::vector<store::event>& events);
  /// See `request_blocked`.
  void on_blocked();
  void on_export_chunk(const export_chunk& chunk);
  /// The socket has taken a chunk of output.
  void on_output_taken();
  /// Completes the oldest `await_peer_result`.
  void on_peer_result(cluster::client_result result);

 private:
  enum class state : unsigned char {
    pipelined,     ///< later commands run meanwhile
    exclusive,     ///< it has a `reply_hook`, waits for peers, or changes the users or the shards
    may_block,     ///< it is a blocking command
    blocked,       ///< the blocking command has found no data
    unblocked,     ///< an `unblock_request` has been sent
    export_chunk,  ///< it is an export, and the router owes a chunk
    export_output, ///< the socket has not taken that chunk yet
  };

  cluster::request_key last_key() const;
  pending_reply& add_pending(registered_command* command, troupe::command args, std::size_t request_bytes);
  /// Names the client and its current command in the operation, for the store to check.
  void attribute(cluster::operation& operation) const;
  bool accepts_stale_reply(const store::command_info& info) const;
  void send_to_store(cluster::operation&& operation, bool needs_status, bool may_be_stale = false);
  void redirect(pending_reply& pending, cluster::typed_reply& reply);
  bool run_hook(pending_reply& pending, cluster::typed_reply& reply);
  void report_to_monitors(pending_reply& pending);

  connection& client_;
  server_state& server_;
  client_output& output_;
  state last_ = state::pipelined; ///< of the last request
  partial_reply partial_reply_;   ///< to the last command
  std::vector<store::command_executed> script_calls_;
};

} // namespace troupe::resp
