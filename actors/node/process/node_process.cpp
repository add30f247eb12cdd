// How a node starts and stops, and its status and log. node_process_requests.cpp has its requests.

#include "actors/node/process/node_process.hpp"

#include "actors/clock_lag.hpp"
#include "actors/node/problems.hpp"
#include "actors/node/process/program_id.hpp"
#include "protocol/quote.hpp"

#include <boost/asio/post.hpp>
#include <fmt/format.h>

#include <future>
#include <random>

namespace troupe {

namespace {

/// While this many lines wait for `on_log`, further ones are dropped.
constexpr std::size_t max_queued_log_lines = 10'000;
/// How long the destructor waits for pending requests, and then for the leadership transfer.
constexpr std::chrono::seconds grace_period{1};
/// The pause between two attempts to open a file in a shortage, and between two looks at a slow disk.
constexpr std::chrono::milliseconds retry_interval{50};
/// A shortage has passed if no attempt has failed for this long. Dials are a second apart.
constexpr std::chrono::milliseconds shortage_memory{1'500};
/// How often the node looks at its certificates, and at the problems that pass without an event.
constexpr std::chrono::seconds upkeep_interval{1};

/// Raft's thread syncs a batch of up to this size itself. It has less other work than that of a server.
constexpr std::size_t max_quick_batch_bytes = 64 << 10;

std::uint64_t random_number() {
  std::random_device device;
  return std::uniform_int_distribution<std::uint64_t>(1)(device);
}

/// Whether the node leads, and can reach a peer that might take over.
bool has_transferee(const node_status& status, const std::string& name) {
  return status.leader == name && std::ranges::any_of(status.members, [&](const auto& member) {
           return member.first != name && member.second.role == node_role::voter &&
                  member.second.is_reachable;
         });
}

} // namespace

// ---- starting and stopping

void node::process::start() try {
  auto& [files, applier_files, witness_files, log_files, raft_thread, applier_thread, storage, monitor,
         sockets, runtime] = *parts_;
  if (!options_.peer_certs.empty())
    certificates_.emplace(options_.peer_certs, options_.name, make_host().log);
  sockets.emplace(
      raft_thread.io(), checked_.listen_at, certificates_ ? &certificates_->context() : nullptr,
      actors::tcp_connector::callbacks{[this](const std::string& line) { log(log_level::warning, line); },
                                       [this](const std::string& error) { on_shortage(error); }});
  disk::create_private_directories(options_.data);
  files.emplace(options_.data.string(), disk::posix_file_system::access::exclusive);
  for (auto* const again : {&applier_files, &witness_files})
    again->emplace(options_.data.string(), disk::posix_file_system::access::unlocked);
  checked_.identity.program =
      actors::program_id(options_.program, options_.version, *classifier_).value_or(random_number());
  if (!checked_.trace_path.empty() || options_.trace_buffer_bytes > 0)
    trace_.emplace(checked_, options_.trace_buffer_bytes, *classifier_, make_host().log);
  auto raft = actors::node_raft_options();
  raft.seed = random_number();
  const auto run_on_disk = [this](auto job) { parts_->storage->run_before_next_batch(std::move(job)); };
  runtime.emplace(
      actors::node_runtime_setup{.identity = checked_.identity,
                                 .session = {random_number()},
                                 .raft_thread = raft_thread.actors(),
                                 .applier_thread = applier_thread.actors(),
                                 .make_state = options_.make_state,
                                 .host = actors::with_clock_lag(make_host(), data_path_, run_on_disk),
                                 .raft = raft,
                                 .meters = meters_,
                                 .snapshots = {.snapshot_after_bytes = options_.snapshot_after_bytes},
                                 .timeout = options_.timeout,
                                 .max_call_time = options_.max_call_time,
                                 .applier_files = &*applier_files,
                                 .witness_files = &*witness_files},
      *files, static_cast<actors::node_host&>(*this));
  sockets->serve(runtime->peers());
  log(log_level::info, fmt::format("starting version {} of {}, with Troupe {}", options_.version,
                                   options_.application, TROUPE_VERSION));
  runtime->start();
  for (auto* const user : {&files, &applier_files, &witness_files})
    (*user)->wait_in_shortages(
        {[this](const std::string& error) { on_shortage(error); }, [this] { return wait_in_shortage(); }});
  for (auto* const thread : {&applier_thread, &raft_thread})
    thread->on_exception([this](const std::string& reason) { fail(reason); });
  if (certificates_)
    check_certificates();
  schedule(upkeep_interval, [this] { do_upkeep(); });
  applier_thread.start([](net::loop_deputy&) {});
  raft_thread.start([this](net::loop_deputy& deputy) { before_sleep(deputy); });
  is_status_due_ = false;
  announce_status();
} catch (const disk::log_damaged& damage) {
  throw disk::disk_error(actors::describe_node_error(damage, checked_.identity));
}

actors::host node::process::make_host() {
  return {.log = [this](log_level level, const std::string& text) { log(level, text); },
          .fatal = [this](const std::string& reason) { fail(reason); }};
}

void node::process::fail(const std::string& reason) {
  asio::post(parts_->raft_thread.io(), [this, text = printable(reason, reason.size())] { stop(text, true); });
}

actors::storage& node::process::open_log(const disk::log_identity& identity) {
  for (const auto& warning :
       parts_->log.emplace(*parts_->files, identity, disk::log_options{.defers_markers = true}).warnings())
    log(log_level::warning, warning);
  auto& storage = parts_->storage.emplace(
      *parts_->log, [this] { parts_->storage->deliver_result(); },
      disk::background_storage::sync_mode::adaptive, max_quick_batch_bytes);
  parts_->monitor.emplace(data_path_, storage, [this](const std::string& damage) { on_damage(damage); });
  return storage;
}

/// The disk may hang, or lack a descriptor. The requests must still time out, and the status must say why.
void node::process::await_disk(const std::function<void()>& job) {
  const auto report = [this](const std::string& problem) {
    const std::lock_guard lock(mutex_);
    if (std::exchange(hung_disk_, problem) == problem)
      return;
    if (!problem.empty())
      log(log_level::warning, problem);
    announce_status();
  };
  auto done = std::async(job);
  auto hung_at = now() + actors::health_monitor::max_delay;
  while (done.wait_for(retry_interval) == std::future_status::timeout) {
    if (const std::lock_guard lock(mutex_); now() < shortage_until_)
      hung_at = now() + actors::health_monitor::max_delay;
    const auto problem = now() < hung_at ? "" : actors::describe_hung_disk();
    report(problem);
    take_submissions();
    parts_->runtime->expire_early_requests(problem);
  }
  report("");
  done.get();
}

trace::recorder* node::process::open_trace(const disk::log_identity& identity) {
  return trace_ ? trace_->open(identity) : nullptr;
}

void node::process::shut_down() {
  // A forked child has none of the threads, and shares the files and the sockets with its parent.
  if (::getpid() != creator_) {
    kept_alive_ = shared_from_this();
    return;
  }
  drain_and_stop();
  if (!parts_->applier_thread.is_this_thread())
    return release();
  // The state machine has called `exit`, or has destroyed its node. The rest must wait until that call
  // returns.
  if (trace_)
    trace_->flush();
  finish_callbacks(true);
  try {
    std::thread([self = shared_from_this()] { self->release(); }).detach();
  } catch (const std::system_error&) {
    kept_alive_ = shared_from_this();
  }
}

/// The peers would elect a leader anyway when the connections close, but only after their own requests had
/// been interrupted.
void node::process::drain_and_stop() {
  std::unique_lock lock(mutex_);
  refusal_ = refusal_.value_or("the node is being destroyed");
  is_destroyed_ = true;
  changed_.notify_all();
  asio::post(parts_->raft_thread.io(), [this] { parts_->runtime->begin_shutdown(); });
  changed_.wait_for(lock, grace_period,
                    [this] { return unanswered_ == 0 || status_.phase != node_phase::ready; });
  if (has_transferee(status_, options_.name)) {
    log(log_level::info, "shutting down: transferring the leadership");
    asio::post(parts_->raft_thread.io(), [this] { parts_->runtime->actors()->transfer_leadership(); });
    changed_.wait_for(lock, grace_period, [this] {
      return status_.phase == node_phase::stopped ||
             (!status_.leader.empty() && !has_transferee(status_, options_.name));
    });
  }
  asio::post(parts_->raft_thread.io(), [this] { stop("the node was destroyed", false); });
  is_stop_due_ = true; // Raft's thread may be the one that waits for a file
  changed_.wait(lock, [this] { return has_replied_to_all_; });
}

void node::process::stop(const std::string& reason, bool is_failure) {
  if (std::exchange(is_stopped_, true))
    return;
  {
    const std::lock_guard lock(mutex_);
    refusal_ = "the node has stopped: " + reason;
  }
  if (trace_)
    trace_->record_exit(reason);
  if (parts_->runtime) {
    std::unique_lock lock(mutex_);
    const auto last = actors::stopped(status_, reason);
    lock.unlock();
    on_status(last);
    parts_->runtime->stop(reason);
  }
  if (parts_->sockets)
    parts_->sockets->close();
  take_submissions();
  while (unposted_callbacks_ > 0) // the applier has claimed a caller, and is about to post its reply
    std::this_thread::yield();
  if (is_failure)
    report_failure(reason);
  const std::lock_guard lock(mutex_);
  if (backup_)
    backup_->fail("the node has stopped: " + reason);
  has_replied_to_all_ = true;
  changed_.notify_all();
}

/// `on_stop` is the last callback, so that it may destroy the node. It may also end the process, so the trace
/// and the log get the reason first.
void node::process::report_failure(const std::string& reason) {
  log(log_level::error, "the node has stopped: " + reason);
  if (trace_)
    trace_->flush();
  if (!options_.on_stop)
    return;
  callbacks_.post([this, reason] {
    log_thread_.await_idle(grace_period);
    if (std::unique_lock lock(mutex_); !is_destroyed_) {
      lock.unlock();
      options_.on_stop(reason);
    }
  });
}

/// Once the threads have ended, this one lets the actors exit.
void node::process::release() {
  auto& parts = *parts_;
  parts.applier_thread.stop();
  parts.raft_thread.stop();
  stop("the node could not start", false);
  const auto run_actors = [&parts] {
    do {
      parts.applier_thread.actors().run_jobs();
      parts.raft_thread.actors().run_jobs();
    } while (parts.applier_thread.actors().runnable() > 0 || parts.raft_thread.io().poll() > 0);
  };
  run_actors();
  try {
    if (const auto error = parts.storage ? parts.storage->stop().error_or("") : ""; !error.empty()) {
      log(log_level::error, "storage failure: " + error);
    } else if (parts.storage) {
      parts.runtime->store_checkpoint();
      parts.log->mark_clean_shutdown();
    }
  } catch (const disk::disk_error& error) { // it loses no data
    log(log_level::warning, std::string("cannot record the clean shutdown: ") + error.what());
  }
  run_actors();
  if (trace_)
    trace_->finish();
  parts_.reset();
  finish_callbacks(false);
  const std::lock_guard lock(classifier_mutex_);
  classifier_.reset();
}

/// A thread cannot wait for itself, and a log that is stalled must not keep the program from ending. Nor must
/// a callback that waits for a lock of the state machine, if that has called `exit`.
void node::process::finish_callbacks(bool is_in_state_machine) {
  if (std::exchange(has_finished_callbacks_, true))
    return;
  finish_backup(); // a callback may be waiting for it
  if (callbacks_.is_this_thread() || (is_in_state_machine && !callbacks_.await_idle(grace_period)))
    callbacks_.detach(shared_from_this());
  else
    callbacks_.finish();
  if (log_thread_.is_this_thread())
    return log_thread_.detach(shared_from_this());
  is_log_closed_ = !log_thread_.await_idle(grace_period);
  log_thread_.await_idle(options_.max_call_time) ? log_thread_.finish()
                                                 : log_thread_.detach(shared_from_this());
}

/// The disk of a backup may hang, as a network volume does.
void node::process::finish_backup() {
  if (file_thread_.await_idle(options_.max_call_time))
    return file_thread_.finish();
  file_thread_.detach(shared_from_this());
  if (const std::lock_guard lock(mutex_); backup_)
    backup_->answer(
        {outcome::unknown, "the node was destroyed, and the disk of the backup does not respond"});
}

// ---- status and log

void node::process::on_status(const node_status& status) {
  const std::lock_guard lock(mutex_);
  if (status_.phase == node_phase::stopped)
    return;
  status_ = status;
  changed_.notify_all();
  announce_status();
}

void node::process::watch_status(std::function<bool()> notify) {
  const std::lock_guard lock(watchers_mutex_);
  status_watchers_.push_back(std::move(notify));
}

void node::process::announce_status() {
  {
    const std::lock_guard lock(watchers_mutex_);
    std::erase_if(status_watchers_, [](const auto& notify) { return !notify(); });
  }
  if (!options_.on_status || is_status_due_.exchange(true))
    return;
  callbacks_.post([this] {
    is_status_due_ = false;
    const auto current = status();
    if (announced_ && announced_->phase == node_phase::stopped)
      return;
    if (std::exchange(announced_, actors::without_indexes(current)) != announced_)
      options_.on_status(current);
  });
}

void node::process::do_upkeep() {
  if (is_stopped_)
    return;
  announce_status();
  if (certificates_ && !is_certificate_check_due_.exchange(true))
    file_thread_.post([this] { check_certificates(); });
  schedule(upkeep_interval, [this] { do_upkeep(); });
}

void node::process::check_certificates() {
  is_certificate_check_due_ = false;
  auto problem = certificates_->check(status().members);
  const std::lock_guard lock(mutex_);
  certificate_problem_ = std::move(problem);
  announce_status();
}

bool node::process::wait_until_ready(std::chrono::milliseconds timeout) {
  constexpr std::chrono::milliseconds longest = std::chrono::hours(24 * 365 * 100); // more would overflow
  std::unique_lock lock(mutex_);
  changed_.wait_for(lock, std::min(timeout, longest), [this] {
    return status_.phase == node_phase::ready || status_.phase == node_phase::stopped;
  });
  return status_.phase == node_phase::ready;
}

/// These problems are added here, because Raft's thread may be blocked by them, or is not told.
node_status node::process::status() {
  std::unique_lock lock(mutex_);
  auto current = status_;
  if (current.phase != node_phase::stopped)
    for (const auto& problem :
         {now() < shortage_until_ ? shortage_ : "", hung_disk_, damage_, certificate_problem_})
      actors::add_problem(current.problem, problem);
  lock.unlock();
  for (const auto& [thread, name] : {std::pair(&callbacks_, "a callback"),
                                     {&log_thread_, "on_log"},
                                     {&file_thread_, "an access to a backup or a certificate"}})
    if (thread->busy_time() > options_.max_call_time)
      actors::add_problem(current.problem, fmt::format("{} has not returned within {:g} s", name,
                                                       in_seconds(options_.max_call_time)));
  return current;
}

void node::process::on_shortage(const std::string& error) {
  const std::lock_guard lock(mutex_);
  shortage_ = error + ", so this node waits and tries again";
  shortage_until_ = now() + shortage_memory;
  if (shortage_limiter_.admit("", std::chrono::steady_clock::now()))
    log(log_level::warning, shortage_);
  announce_status();
}

/// Blocks a thread that needs a file. Returns false if the node has no use for that any more.
bool node::process::wait_in_shortage() {
  std::unique_lock lock(mutex_);
  const bool lacks_id = status_.phase == node_phase::founding || status_.phase == node_phase::joining;
  return !changed_.wait_for(lock, retry_interval, [&] {
    return has_replied_to_all_ || is_stop_due_ || (is_destroyed_ && lacks_id);
  });
}

void node::process::on_damage(const std::string& damage) {
  const std::lock_guard lock(mutex_);
  damage_ = damage.empty() ? ""
                           : "this node could not start again: " +
                                 actors::describe_node_error(disk::log_damaged(damage), checked_.identity);
  damage.empty() ? log(log_level::info, "this node can start again") : log(log_level::warning, damage_);
}

void node::process::log(log_level level, const std::string& text) {
  if (!options_.on_log || level == log_level::debug)
    return;
  if (queued_log_lines_ >= max_queued_log_lines) {
    ++dropped_log_lines_;
    return;
  }
  ++queued_log_lines_;
  log_thread_.post([this, level, line = printable(text, text.size())] {
    --queued_log_lines_;
    if (const auto dropped = dropped_log_lines_.exchange(0); dropped > 0)
      log(log_level::warning, fmt::format("{} lines were dropped, because on_log was too slow", dropped));
    if (!is_log_closed_)
      options_.on_log(level, line);
  });
}

/// Only the first is logged, because `on_log` itself may be what throws.
void node::process::on_callback_exception(const std::string& message) {
  if (!has_logged_exception_.exchange(true))
    log(log_level::warning,
        fmt::format("a callback has thrown: {}. Further exceptions are not logged", message));
}

} // namespace troupe
