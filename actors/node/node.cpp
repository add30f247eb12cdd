// The real host of a `node_runtime`. It has three threads that matter:
//
//   Raft's         the sockets, and the network, raft and log store actors. It runs none of the user's code
//   the router's   the state machine
//   the callbacks' `on_reply`, `on_log` and `on_stop`

#include "actors/node/node.hpp"

#include "actors/disk/background_storage.hpp"
#include "actors/disk/durable_paths.hpp"
#include "actors/net/actor_thread.hpp"
#include "actors/node/callback_thread.hpp"
#include "actors/node/node_runtime.hpp"
#include "actors/node/node_trace.hpp"
#include "actors/node/options_check.hpp"
#include "actors/node/stored_state.hpp"
#include "actors/node/tcp_connector.hpp"

#include <boost/asio/post.hpp>
#include <fmt/format.h>

#include <random>
#include <unordered_map>

namespace troupe {

namespace {

using actors::log_level;

/// Estimates the memory of a pending request, apart from its arguments.
constexpr std::size_t request_overhead_bytes = 512;
/// While this many lines wait for `on_log`, further ones are dropped.
constexpr std::size_t max_queued_log_lines = 10'000;
/// How long the destructor waits for pending requests, and then for the handover.
constexpr std::chrono::seconds grace_period{1};

std::uint64_t random_number() {
  std::random_device device;
  return std::uniform_int_distribution<std::uint64_t>(1)(device);
}

state_machine_factory never_null(state_machine_factory make) {
  return [make = std::move(make)] {
    auto state = make();
    if (!state)
      throw std::invalid_argument("node_options.make_state: the function returned null");
    return state;
  };
}

} // namespace

namespace actors {

/// Where the reply to a request goes: to a callback, or to a future.
struct caller {
  std::function<void(reply)> on_reply{};
  std::optional<std::promise<reply>> promise{};
  std::optional<std::promise<state_comparison>> comparison{};
  bool is_admin = false;
  std::size_t bytes = 0; ///< that the request counts for in `max_pending_bytes`
  bool is_read = false;

  /// Sets the future, if there is one. A comparison gets a reply only if it has failed.
  void fulfil(reply result) {
    if (promise)
      promise->set_value(std::move(result));
    else if (comparison)
      comparison->set_value({.problem = std::move(result.value)});
  }
};

} // namespace actors

using actors::caller;

/// It outlives its `node` while a `submitter` refers to it, but has released all its resources by then.
class node::process final : actors::node_host {
 public:
  explicit process(node_options options)
      : options_(std::move(options)), checked_(actors::check_options(options_)),
        make_state_(never_null(options_.make_state)), classifier_(make_state_()) {}

  void start();
  void hand_over();
  void release();

  void submit(command cmd, caller from);
  bool wait_until_ready(std::chrono::milliseconds timeout);
  node_status status();
  bool is_on_callback_thread() const { return callbacks_.is_this_thread(); }

 private:
  /// What exists only while the node does. The order of the members is that of their dependencies.
  struct resources {
    std::optional<actors::node_trace> trace;
    std::optional<disk::posix_file_system> files;
    std::optional<disk::disk_log> log;
    net::actor_thread raft_thread, router_thread;
    std::optional<disk::background_storage> storage;
    std::optional<actors::tcp_connector> sockets;
    std::optional<actors::node_runtime> runtime;
  };

  // ---- on Raft's thread
  instant now() override { return {std::chrono::steady_clock::now().time_since_epoch()}; }
  void schedule(duration delay, std::function<void()> action) override {
    parts_->raft_thread.actors().set_timer(now() + delay, std::move(action));
  }
  void dial(const actors::endpoint& peer) override { parts_->sockets->dial(peer); }
  actors::storage& open_log(const disk::log_identity& identity) override;
  trace::recorder* open_trace(const disk::log_identity& identity) override;
  void on_reply(actors::request_ticket ticket, reply result) override;
  void on_comparison(actors::request_ticket ticket, state_comparison result) override;
  bool has_room_for_replies() override { return waiting_reply_bytes_ <= options_.max_pending_bytes; }
  void on_status(const node_status& status) override;
  void before_sleep(net::loop_deputy& deputy);
  void take_submissions();
  void stop(const std::string& reason, bool is_failure);

  // ---- on any thread
  actors::host make_host();
  void fail(const std::string& reason);
  std::string classify(const command& cmd, bool& is_read);
  std::string enqueue(command& cmd, bool is_read, caller& from);
  void log(log_level level, const std::string& text);
  void on_callback_exception(const std::string& message);

  const node_options options_;
  actors::checked_options checked_;
  const state_machine_factory make_state_;

  std::mutex classifier_mutex_;
  std::unique_ptr<state_machine> classifier_; ///< stays in its initial state, and is used only for `is_read`

  std::mutex mutex_; ///< guards the next four
  std::condition_variable changed_;
  node_status status_;
  std::optional<std::string> refusal_; ///< why no request is accepted any more
  std::vector<std::pair<actors::submission, caller>> inbox_;
  actors::request_ticket last_ticket_ = 0;

  std::atomic<std::size_t> pending_bytes_ = 0;       ///< of the requests, until their callbacks start
  std::atomic<std::size_t> waiting_reply_bytes_ = 0; ///< of the replies whose callbacks have not started
  std::atomic<std::size_t> queued_log_lines_ = 0;
  std::atomic<bool> has_logged_exception_ = false;
  std::atomic<bool> has_requests_ = false,
                    can_hand_over_ = false; ///< for the destructor; change under the mutex

  // These belong to Raft's thread.
  std::unordered_map<actors::request_ticket, caller> callers_;
  std::vector<actors::callback_thread::job> due_callbacks_;
  bool is_leaving_ = false;
  bool is_stopped_ = false;

  actors::callback_thread callbacks_{[this](const std::string& message) { on_callback_exception(message); }};
  std::unique_ptr<resources> parts_ = std::make_unique<resources>();
};

// ---- starting and stopping

void node::process::start() try {
  auto& [trace, files, log_files, raft_thread, router_thread, storage, sockets, runtime] = *parts_;
  sockets.emplace(raft_thread.io(), checked_.listen_at, checked_.tls ? &*checked_.tls : nullptr,
                  [this](const std::string& line) { log(log_level::warning, line); });
  disk::create_private_directories(options_.data);
  files.emplace(options_.data.string(), disk::posix_file_system::access::exclusive);
  if (!checked_.trace_path.empty())
    trace.emplace(checked_, *classifier_);
  auto raft = actors::node_raft_options();
  raft.seed = random_number();
  runtime.emplace(
      actors::node_runtime_setup{.identity = checked_.identity,
                                 .session = {random_number()},
                                 .raft_thread = raft_thread.actors(),
                                 .router_thread = router_thread.actors(),
                                 .make_state = make_state_,
                                 .host = make_host(),
                                 .raft = raft,
                                 .router = {.snapshot_after_bytes = options_.snapshot_after_bytes},
                                 .max_call_time = options_.max_call_time},
      *files, static_cast<actors::node_host&>(*this));
  sockets->serve(runtime->peers());
  runtime->start();
  for (auto* const thread : {&router_thread, &raft_thread})
    thread->on_exception([this](const std::string& reason) { fail(reason); });
  router_thread.start([](net::loop_deputy&) {});
  raft_thread.start([this](net::loop_deputy& deputy) { before_sleep(deputy); });
} catch (const disk::log_damaged& damage) {
  throw disk::disk_error(actors::describe_node_error(damage, checked_.identity));
}

actors::host node::process::make_host() {
  return {.log = [this](log_level level, const std::string& text) { log(level, text); },
          .fatal = [this](const std::string& reason) { fail(reason); }};
}

void node::process::fail(const std::string& reason) {
  asio::post(parts_->raft_thread.io(), [this, reason] { stop(reason, true); });
}

actors::storage& node::process::open_log(const disk::log_identity& identity) {
  for (const auto& warning : parts_->log.emplace(*parts_->files, identity).warnings())
    log(log_level::warning, warning);
  return parts_->storage.emplace(
      *parts_->log, [this] { parts_->storage->deliver_result(); },
      disk::background_storage::sync_mode::adaptive);
}

trace::recorder* node::process::open_trace(const disk::log_identity& identity) {
  if (!parts_->trace)
    return nullptr;
  auto& recorder = parts_->trace->open(identity);
  log(log_level::info, "tracing to " + parts_->trace->path());
  return &recorder;
}

/// The peers would elect a leader anyway when the connections close, but only after their own requests had
/// been interrupted.
void node::process::hand_over() {
  std::unique_lock lock(mutex_);
  refusal_ = refusal_.value_or("the node is being destroyed");
  has_requests_ = can_hand_over_ = true; // until Raft's thread has looked
  asio::post(parts_->raft_thread.io(), [this] { is_leaving_ = true; });
  changed_.wait_for(lock, grace_period,
                    [this] { return !has_requests_ || status_.phase != node_phase::ready; });
  asio::post(parts_->raft_thread.io(), [this] {
    if (!parts_->runtime->can_hand_over())
      return;
    log(log_level::info, "shutting down: handing over the leadership");
    parts_->runtime->replica()->transfer_leadership();
  });
  const bool was_leader = status_.leader == options_.name;
  changed_.wait_for(lock, grace_period, [&] {
    return !was_leader || (status_.leader == options_.name ? !can_hand_over_ : !status_.leader.empty());
  });
  asio::post(parts_->raft_thread.io(), [this] { stop("the node was destroyed", false); });
  changed_.wait(lock, [this] { return status_.phase == node_phase::stopped; });
}

void node::process::stop(const std::string& reason, bool is_failure) {
  if (std::exchange(is_stopped_, true))
    return;
  {
    const std::lock_guard lock(mutex_);
    refusal_ = "the node has stopped: " + reason;
  }
  if (parts_->trace)
    parts_->trace->record_exit(reason);
  if (parts_->runtime)
    parts_->runtime->stop(reason);
  if (parts_->sockets)
    parts_->sockets->close();
  take_submissions();
  if (is_failure)
    log(log_level::error, "the node has stopped: " + reason);
  if (is_failure && options_.on_stop)
    callbacks_.post([this, reason] { options_.on_stop(reason); });
  std::vector<actors::request_ticket> unanswered;
  for (const auto& [ticket, from] : callers_)
    unanswered.push_back(ticket);
  std::ranges::sort(unanswered);
  for (const auto ticket : unanswered)
    on_reply(ticket, {callers_.at(ticket).is_read ? outcome::no_effect : outcome::unknown,
                      "the node has stopped: " + reason});
  callbacks_.post(due_callbacks_);
}

/// Also after `start` has thrown. Once the threads have ended, this one lets the actors exit.
void node::process::release() {
  auto& parts = *parts_;
  parts.router_thread.stop();
  parts.raft_thread.stop();
  stop("the node could not start", false);
  const auto drain = [&parts] {
    do {
      parts.router_thread.actors().run_jobs();
      parts.raft_thread.actors().run_jobs();
    } while (parts.router_thread.actors().runnable() > 0 || parts.raft_thread.io().poll() > 0);
  };
  drain();
  try {
    if (const auto error = parts.storage ? parts.storage->stop() : ""; !error.empty())
      log(log_level::error, "storage failure: " + error);
    else if (parts.storage)
      parts.log->mark_clean_shutdown();
  } catch (const disk::disk_error& error) { // it loses no data
    log(log_level::warning, std::string("cannot record the clean shutdown: ") + error.what());
  }
  drain();
  if (const auto error = parts.trace ? parts.trace->finish() : ""; !error.empty())
    log(log_level::error, "incomplete trace: " + error);
  parts_.reset();
  callbacks_.finish();
  const std::lock_guard lock(classifier_mutex_);
  classifier_.reset();
}

// ---- requests

void node::process::submit(command cmd, caller from) {
  bool is_read = false;
  auto refusal = from.is_admin ? std::string() : classify(cmd, is_read);
  if (refusal.empty())
    refusal = enqueue(cmd, is_read, from);
  if (refusal.empty())
    return;
  reply result{outcome::no_effect, std::move(refusal)};
  if (!from.on_reply)
    from.fulfil(std::move(result));
  else
    callbacks_.run_or_post(
        [on_reply = std::move(from.on_reply), result = std::move(result)] { on_reply(result); });
}

/// Returns why the command is refused, or an empty string.
std::string node::process::classify(const command& cmd, bool& is_read) try {
  if (cmd.empty())
    return "the command is empty";
  if (const auto bytes = cmd.total_bytes() + cmd.size() * sizeof(std::uint32_t);
      bytes > max_node_payload_bytes)
    return fmt::format("the command takes {} bytes, but the limit is {}", bytes, max_node_payload_bytes);
  const std::lock_guard lock(classifier_mutex_);
  is_read = classifier_ && classifier_->is_read(cmd);
  return {};
} catch (const std::exception& error) {
  return fmt::format("is_read has thrown: {}", error.what());
} catch (...) {
  return "is_read has thrown";
}

/// Takes the arguments, unless it returns why it refuses them.
std::string node::process::enqueue(command& cmd, bool is_read, caller& from) {
  from.bytes = request_overhead_bytes + cmd.total_bytes() + cmd.size() * sizeof(std::string_view);
  from.is_read = is_read;
  const std::lock_guard lock(mutex_);
  if (refusal_)
    return *refusal_;
  if (const auto pending = pending_bytes_.load();
      pending > 0 && pending + from.bytes > options_.max_pending_bytes)
    return fmt::format("too many requests are pending: they take {} bytes, and max_pending_bytes is {}",
                       pending, options_.max_pending_bytes);
  pending_bytes_ += from.bytes;
  inbox_.emplace_back(
      actors::submission{
          ++last_ticket_, std::move(cmd), is_read, now() + options_.timeout, {}, {from.is_admin}},
      std::move(from));
  if (inbox_.size() == 1)
    parts_->raft_thread.wake();
  return {};
}

void node::process::take_submissions() {
  std::unique_lock lock(mutex_);
  auto taken = std::exchange(inbox_, {});
  lock.unlock();
  std::vector<actors::submission> requests;
  requests.reserve(taken.size());
  for (auto& [request, from] : taken) {
    callers_.emplace(request.ticket, std::move(from));
    if (is_stopped_)
      on_reply(request.ticket, {outcome::no_effect, "the node has stopped"});
    else
      requests.push_back(std::move(request));
  }
  if (!requests.empty())
    parts_->runtime->submit(std::move(requests));
}

void node::process::on_reply(actors::request_ticket ticket, reply result) {
  auto found = callers_.extract(ticket);
  if (!found)
    return;
  auto& from = found.mapped();
  if (!from.on_reply) {
    pending_bytes_ -= from.bytes;
    return from.fulfil(std::move(result));
  }
  waiting_reply_bytes_ += result.value.size();
  due_callbacks_.emplace_back(
      [this, bytes = from.bytes, on_reply = std::move(from.on_reply), result = std::move(result)]() mutable {
        pending_bytes_ -= bytes;
        waiting_reply_bytes_ -= result.value.size();
        on_reply(std::move(result));
      });
}

void node::process::on_comparison(actors::request_ticket ticket, state_comparison result) {
  if (auto found = callers_.extract(ticket)) {
    pending_bytes_ -= found.mapped().bytes;
    found.mapped().comparison->set_value(std::move(result));
  }
}

void node::process::before_sleep(net::loop_deputy& deputy) {
  take_submissions();
  callbacks_.post(due_callbacks_);
  parts_->sockets->flush();
  if (is_leaving_) {
    const std::lock_guard lock(mutex_);
    has_requests_ = !callers_.empty();
    can_hand_over_ = parts_->runtime->can_hand_over();
    changed_.notify_all();
  }
  if (parts_->storage && parts_->raft_thread.actors().runnable() == 0)
    parts_->storage->run_quick_sync([&](const auto& call) { deputy.run_blocking(call); });
}

// ---- status and log

void node::process::on_status(const node_status& status) {
  const std::lock_guard lock(mutex_);
  status_ = status;
  changed_.notify_all();
}

bool node::process::wait_until_ready(std::chrono::milliseconds timeout) {
  constexpr std::chrono::milliseconds longest = std::chrono::hours(24 * 365 * 100); // more would overflow
  std::unique_lock lock(mutex_);
  changed_.wait_for(lock, std::min(timeout, longest), [this] {
    return status_.phase == node_phase::ready || status_.phase == node_phase::stopped;
  });
  return status_.phase == node_phase::ready;
}

node_status node::process::status() {
  std::unique_lock lock(mutex_);
  auto current = status_;
  lock.unlock();
  if (callbacks_.busy_time() > options_.max_call_time)
    current.problem += fmt::format("{}a callback has not returned within {:g} s",
                                   current.problem.empty() ? "" : "; ", in_seconds(options_.max_call_time));
  return current;
}

void node::process::log(log_level level, const std::string& text) {
  if (!options_.on_log || level == log_level::debug || queued_log_lines_ >= max_queued_log_lines)
    return;
  ++queued_log_lines_;
  const auto* const prefix = level == log_level::error     ? "error: "
                             : level == log_level::warning ? "warning: "
                                                           : "";
  callbacks_.post([this, line = prefix + text] {
    --queued_log_lines_;
    options_.on_log(line);
  });
}

/// Only the first is logged, because `on_log` itself may be what throws.
void node::process::on_callback_exception(const std::string& message) {
  if (!has_logged_exception_.exchange(true))
    log(log_level::warning,
        fmt::format("a callback has thrown: {}. Further exceptions are not logged", message));
}

// ---- the public class

node::node(node_options options) : process_(std::make_shared<process>(std::move(options))) {
  try {
    process_->start();
  } catch (...) {
    process_->release();
    throw;
  }
}

node::~node() {
  const auto end = [ending = process_] {
    ending->hand_over();
    ending->release();
  };
  if (process_->is_on_callback_thread()) // which cannot wait for itself
    std::thread(end).detach();
  else
    end();
}

void node::submit(command cmd, std::function<void(reply)> on_reply) {
  process_->submit(std::move(cmd), {.on_reply = std::move(on_reply)});
}

std::future<reply> node::submit(command cmd) {
  caller from;
  auto future = from.promise.emplace().get_future();
  process_->submit(std::move(cmd), std::move(from));
  return future;
}

std::future<reply> node::remove_member(std::string_view name) {
  constexpr std::size_t max_bytes = 100; // more than any name has
  caller from{.is_admin = true};
  auto future = from.promise.emplace().get_future();
  process_->submit({remove_member_command, name.substr(0, max_bytes)}, std::move(from));
  return future;
}

std::future<state_comparison> node::compare_states() {
  caller from{.is_admin = true};
  auto future = from.comparison.emplace().get_future();
  process_->submit({compare_states_command}, std::move(from));
  return future;
}

bool node::wait_until_ready(std::chrono::milliseconds timeout) const {
  return process_->wait_until_ready(timeout);
}

node_status node::status() const { return process_->status(); }

std::function<void(command, std::function<void(reply)>)> node::submitter() const {
  return [target = process_](command cmd, std::function<void(reply)> on_reply) {
    target->submit(std::move(cmd), {.on_reply = std::move(on_reply)});
  };
}

loaded_state load_directory(const std::filesystem::path& data, std::string_view application,
                            const state_machine_factory& make_state) {
  if (!make_state)
    throw std::invalid_argument("load_directory: make_state is empty");
  disk::posix_file_system files(data.string(), disk::posix_file_system::access::unlocked);
  if (files.is_locked_by_other_process())
    throw disk::disk_error(data.string() + ": is in use. Stop its node first");
  return actors::load_stored_state(files, application, never_null(make_state));
}

} // namespace troupe
