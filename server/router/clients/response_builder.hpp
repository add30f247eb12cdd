#pragma once
// Collects replies and events for the client network actor, and bounds them.

#include "actors/runtime/credit_window.hpp"
#include "server/resp/requests.hpp"
#include "server/router/options.hpp"
#include "server/store/replicated_settings.hpp"

#include <map>

namespace troupe::router {

class response_builder {
 public:
  explicit response_builder(const options& limits)
      : max_client_reply_bytes_(limits.max_client_reply_batch_bytes),
        max_reply_bytes_(limits.max_reply_batch_bytes), window_(limits.response_window_bytes) {}

  /// False while the router must not produce more, until the batch is taken or credit returns.
  bool has_room() const { return window_.has_credit() && !window_.would_use_half(bytes_); }
  void return_credit() { window_.return_credit(); }

  /// Decides whether a reply over the limits may be dropped. The reply to a write is never dropped, because
  /// it may hold data that the write has removed.
  enum class reply_kind : unsigned char { read, write };

  /// Adds the notifications and publications of `result`, and then its reply.
  void add_result(cluster::request_key key, store::result&& result, reply_kind kind = reply_kind::read);
  /// Adds the notifications and publications of an operation that gets no reply here.
  void add_events(std::vector<store::event>& events) { add_events(events, std::nullopt, false); }
  void add_events_skipped();
  void add_requests_timed_out() { add(resp::requests_timed_out{}, 0); }
  void add_reply(cluster::request_key key, cluster::typed_reply reply);
  /// @param message  one line that begins with its code
  void add_error(cluster::request_key key, std::string_view message);
  void add_barrier_ended(bool is_passed);
  void add_blocked(cluster::request_key key);
  void add_abandoned(cluster::request_key key, bool had_data) {
    add(resp::request_abandoned{key, had_data}, 0);
  }
  void add_remote_script(const resp::remote_script& script);
  void add_chunk(resp::export_chunk chunk);
  void add_abort(resp::export_aborted failure);
  void add_status_ready(std::uint64_t client);
  /// Adds the settings if they have changed since the last call.
  void update_settings(const store::settings_ptr& current) {
    if (current != settings_)
      add_settings(current);
  }
  /// Adds the users if they have changed since the last call.
  void update_users(const store::user_table_ptr& current) {
    if (current != users_)
      add(resp::users_changed{users_ = current},
          current->entries().size() * sizeof(store::user_table::entry));
  }
  void add_shards(const resp::shard_view_ptr& view);
  /// Makes the batch include the node's status.
  void request_status() { needs_status_ = true; }

  /// See `resp::response_batch` for these three.
  void set_unix_origin(std::chrono::microseconds origin) { current_.unix_origin = origin; }
  void set_out_of_memory(bool is_out_of_memory) { current_.is_out_of_memory = is_out_of_memory; }
  void set_pace(resp::write_pace pace) { current_.pace = pace; }
  const resp::write_pace& pace() const { return current_.pace; }
  /// Whether a change of the pace deserves a batch of its own.
  void set_awaits_progress(bool awaits) { awaits_progress_ = awaits; }

  /// Whether the caller should `take` a batch. Without responses, a batch is due only if the clock, the
  /// verdict on `maxmemory` or an awaited pace has changed.
  bool is_due() const {
    const bool has_changed =
        abs(current_.unix_origin - reported_.unix_origin) > std::chrono::milliseconds(1) ||
        current_.is_out_of_memory != reported_.is_out_of_memory ||
        (awaits_progress_ && current_.pace.applied_everywhere != reported_.pace.applied_everywhere);
    return !responses_.empty() || needs_status_ || (has_changed && has_room());
  }
  bool needs_status() const { return needs_status_; }
  /// @param status  null unless `needs_status()`
  resp::response_batch take(std::shared_ptr<const resp::node_status> status);

 private:
  /// What every batch says about the node.
  struct node_state {
    std::chrono::microseconds unix_origin{0};
    bool is_out_of_memory = false;
    resp::write_pace pace{};
  };

  void add(resp::response&& response, std::size_t bytes);
  void add_events(std::vector<store::event>& events, const std::optional<cluster::request_key>& key,
                  bool has_reply);
  void add_settings(const store::settings_ptr& current);
  bool admit_reply(std::uint64_t client, std::size_t bytes);

  std::size_t max_client_reply_bytes_;
  std::size_t max_reply_bytes_;
  actors::credit_window window_;
  std::vector<resp::response> responses_;
  std::size_t bytes_ = 0;
  bool needs_status_ = false;
  bool awaits_progress_ = false;
  node_state current_;
  node_state reported_;
  store::user_table_ptr users_;                            ///< known to the client network actor
  store::settings_ptr settings_;                           ///< known to the client network actor
  std::map<std::uint64_t, std::size_t> large_reply_bytes_; ///< per client
  std::size_t total_large_reply_bytes_ = 0;
};

} // namespace troupe::router
