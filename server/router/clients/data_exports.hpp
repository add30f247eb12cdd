#pragma once
// The RDB files and backups that this node is sending, to `redis-cli --rdb` and `troupe-admin backup`.

#include "server/router/context.hpp"

#include <map>
#include <memory>

namespace troupe::router {

/// An export begins as a read, and takes its copy-on-write view when that read is served, so it is
/// linearizable. It produces one chunk for each `continue_export`.
class data_exports {
 public:
  /// The most exports at a time. Each view can keep old data alive, up to its allowance.
  static constexpr std::size_t max_count = 2;
  /// How long a client may leave its output unread; `repl-timeout` in Redis.
  static constexpr duration stall_timeout = std::chrono::seconds(60);

  data_exports(const context& node, state_machine& state) : context_(node), state_(state) {}

  /// Returns false if the request has been refused. Otherwise the caller starts its read.
  bool add(const resp::export_request& request);
  /// Does nothing if the export has been cancelled meanwhile.
  void on_read(cluster::request_key key, store::result result);
  void resume(cluster::request_key key);
  void cancel(cluster::request_key key);

  bool has_work() const;
  /// Does a few milliseconds of work.
  void step();
  void check_timeouts();
  /// Aborts the exports that have a view, which would keep the old data in memory beside that of the
  /// snapshot.
  void on_snapshot_load();

 private:
  struct transfer {
    resp::export_request request;
    std::unique_ptr<snapshot_writer> reply{}; ///< null until the read is served
    bool has_begun = false;                   ///< the first chunk has been sent
    std::optional<instant> waiting_since{};   ///< for `continue_export`

    bool is_runnable() const { return reply && !waiting_since; }
  };

  void write_chunk(transfer& current);
  void abort(const transfer& current, std::string_view reason);

  const context& context_;
  state_machine& state_;
  response_builder& responses_ = context_.responses;
  std::map<cluster::request_key, transfer> exports_;
};

} // namespace troupe::router
