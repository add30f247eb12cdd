#pragma once
// The real host of a `node_runtime`. It has these threads:
//
//   Raft's         the sockets, and all actors but the applier. It runs none of the user's code
//   the applier's  the state machine
//   the callbacks' `on_reply`, `on_status` and `on_stop`
//   the log's      `on_log`
//   the files'     writes backups, and reads certificates

#include "actors/disk/background_storage.hpp"
#include "actors/net/actor_thread.hpp"
#include "actors/node/node.hpp"
#include "actors/node/node_calls.hpp"
#include "actors/node/node_runtime.hpp"
#include "actors/node/process/backup_file.hpp"
#include "actors/node/process/callback_thread.hpp"
#include "actors/node/process/directory_monitor.hpp"
#include "actors/node/process/node_certificates.hpp"
#include "actors/node/process/node_trace.hpp"
#include "actors/node/process/options_check.hpp"
#include "actors/node/process/tcp_connector.hpp"

#include <unistd.h>

namespace troupe {

/// It outlives its `node` while a `submitter` refers to it, but has released all its resources by then.
class node::process final : actors::node_host,
                            public actors::node_calls,
                            public std::enable_shared_from_this<process> {
 public:
  explicit process(node_options options)
      : options_(std::move(options)), checked_(actors::check_options(options_)),
        classifier_(options_.make_state()) {}

  void start();
  /// Does the work of the node's destructor, on any thread but Raft's.
  void shut_down();
  /// Frees all resources, also after `start` has thrown. Must not be called on the applier's thread.
  void release();

  void submit(command cmd, freshness wanted, std::move_only_function<void(reply)>&& on_reply);
  std::future<reply> submit(command cmd, freshness wanted);
  stream_result run_stream(command_source& next, const std::function<void(reply)>& on_reply,
                           const stream_check& check);

  void submit_for_actor(command cmd, freshness wanted, completion<> done) override;
  void remove_member(std::string_view name, completion<> done) override;
  void compare_states(completion<state_comparison> done) override;
  void transfer_leadership(std::string_view to, completion<> done) override;
  void with_state(state_function function, freshness wanted, completion<> done) override;
  void backup(const std::filesystem::path& file, completion<> done) override;
  void snapshot(completion<> done) override;
  void watch_status(std::function<bool()> notify) override;
  node_status status() override;
  node_metrics metrics() override { return meters_->read(status(), pending_bytes_); }

  void save_trace(const std::filesystem::path& file);
  bool wait_until_ready(std::chrono::milliseconds timeout);

 private:
  class call;

  /// What exists only while the node does. The order of the members is that of their dependencies.
  struct resources {
    std::optional<disk::posix_file_system> files, applier_files, witness_files;
    std::optional<disk::disk_log> log;
    /// A lone write passes through many short rounds, in each of which a second poll would find nothing.
    net::actor_thread raft_thread{1, actors::wake_mode::post}, applier_thread{1, actors::wake_mode::post};
    std::optional<disk::background_storage> storage;
    std::optional<actors::directory_monitor> monitor;
    std::optional<actors::tcp_connector> sockets;
    std::optional<actors::node_runtime> runtime;
  };

  // ---- on Raft's thread
  instant now() override { return {std::chrono::steady_clock::now().time_since_epoch()}; }
  void schedule(duration delay, std::function<void()> action) override {
    parts_->raft_thread.actors().set_timer(now() + delay, std::move(action));
  }
  void dial(const actors::endpoint& peer, const actors::dial_hints& hints) override {
    parts_->sockets->dial(peer, hints);
  }
  actors::storage& open_log(const disk::log_identity& identity) override;
  trace::recorder* open_trace(const disk::log_identity& identity) override;
  void await_disk(const std::function<void()>& job) override;
  void run_beside_log(std::function<void()> job) override {
    parts_->storage->run_beside_batches(std::move(job));
  }
  bool has_room_for_replies() override { return waiting_reply_bytes_ <= options_.max_pending_bytes; }
  void on_status(const node_status& status) override;
  void on_members(const actors::node_members& members) override {
    if (trace_)
      trace_->name_members(members);
  }
  void trace_change(const std::string& line) override {
    if (trace_)
      trace_->record_change(line);
  }
  void do_upkeep();
  void before_sleep(net::loop_deputy& deputy);
  void take_submissions();
  void stop(const std::string& reason, bool is_failure);
  void report_failure(const std::string& reason);

  // ---- on any thread
  void drain_and_stop();
  void finish_callbacks(bool is_in_state_machine);
  void finish_backup();
  void announce_status();
  void check_certificates();
  void submit_command(command cmd, freshness wanted, std::shared_ptr<call> from);
  std::future<reply> submit_in_stream(actors::write_call write, const stream_check& check);
  void submit(actors::submission request, std::shared_ptr<call> from);
  void submit(actors::submission request, completion<> done);
  void on_answered();
  void on_shortage(const std::string& error);
  bool wait_in_shortage();
  void on_damage(const std::string& damage);
  actors::host make_host();
  void fail(const std::string& reason);
  std::expected<bool, std::string> is_read(const command& cmd);
  std::expected<void, std::string> enqueue(actors::submission& request, call& from);
  void log(actors::log_level level, const std::string& text);
  void on_callback_exception(const std::string& message);

  const node_options options_;
  actors::checked_options checked_;

  const std::string data_path_ = std::filesystem::absolute(options_.data);
  const pid_t creator_ = ::getpid();
  const std::shared_ptr<actors::node_meters> meters_ = std::make_shared<actors::node_meters>();

  std::recursive_timed_mutex classifier_mutex_; ///< `is_read` may call `exit`, which destroys a global node
  std::shared_ptr<state_machine> classifier_; ///< stays in its initial state, and is used only for `is_read`

  std::mutex mutex_; ///< guards this group
  std::condition_variable changed_;
  node_status status_;
  std::optional<std::string> refusal_; ///< why no request is accepted any more
  std::vector<actors::submission> inbox_;
  bool has_refused_ = false;               ///< for a lack of memory, since it has last accepted a write
  std::atomic<bool> is_destroyed_ = false; ///< may be read without the mutex
  bool is_stop_due_ = false;               ///< the destructor's grace periods have ended
  bool has_replied_to_all_ = false;        ///< the node has stopped, and has posted its last callback
  std::string shortage_;                   ///< the last error of that kind
  instant shortage_until_;
  net::log_limiter shortage_limiter_;
  std::string hung_disk_; ///< before there are actors
  std::string damage_;    ///< in the directory
  std::string certificate_problem_;
  std::shared_ptr<actors::backup_file> backup_; ///< the last one

  std::atomic<std::size_t> pending_bytes_ = 0;       ///< of the requests, until their callbacks start
  std::atomic<std::size_t> waiting_reply_bytes_ = 0; ///< of the replies whose callbacks have not started
  std::atomic<std::size_t> queued_log_lines_ = 0, dropped_log_lines_ = 0;
  std::atomic<bool> is_log_closed_ = false;
  std::atomic<bool> has_logged_exception_ = false;
  std::atomic<std::size_t> unanswered_ = 0;         ///< the accepted requests
  std::atomic<std::size_t> unposted_callbacks_ = 0; ///< of those

  std::mutex watchers_mutex_;
  std::vector<std::function<bool()>> status_watchers_;
  std::atomic<bool> is_status_due_ = true; ///< a call of `on_status` is queued, or the node has not started
  std::atomic<bool> is_certificate_check_due_ = false;
  std::optional<node_status> announced_; ///< without indexes; belongs to the callbacks' thread

  bool is_stopped_ = false; ///< belongs to Raft's thread

  // These belong to the thread that destroys the node.
  bool has_finished_callbacks_ = false;
  std::shared_ptr<process> kept_alive_; ///< this object, if it can never be released

  actors::callback_thread log_thread_{[this](const std::string& message) { on_callback_exception(message); }};
  actors::callback_thread callbacks_{[this](const std::string& message) { on_callback_exception(message); }};
  actors::callback_thread file_thread_{
      [this](const std::string& message) { log(actors::log_level::error, message); }};
  std::optional<actors::node_certificates> certificates_;
  std::optional<actors::node_trace> trace_; ///< the last callbacks may save it
  std::unique_ptr<resources> parts_ = std::make_unique<resources>();
};

} // namespace troupe
