// How a node passes the calls of its program to the thread of Raft, and answers them.

#include "actors/node/process/blocked_signals.hpp"
#include "actors/node/process/node_process.hpp"
#include "actors/node/router/write_window.hpp"

#include <fmt/format.h>

namespace troupe {

namespace {

/// How soon a caller that waits for `is_read` notices that the node is being destroyed.
constexpr std::chrono::milliseconds classifier_poll_interval{50};
/// More than any name has.
constexpr std::size_t max_name_bytes = 100;

} // namespace

/// Where the answer to a request goes: to a callback, to a future, or to a completion.
class node::process::call final : public actors::caller, public std::enable_shared_from_this<call> {
 public:
  explicit call(process& owner) : owner_(owner) {}

  /// The node has taken the request, which counts for so much in `max_pending_bytes`.
  void accept(std::size_t bytes, instant at) {
    accepted_at_ = at;
    owner_.pending_bytes_ += bytes_ = bytes;
    ++owner_.unanswered_;
    if (on_reply)
      ++owner_.unposted_callbacks_;
  }
  /// Answers a request that has not been accepted, on the calling thread.
  void refuse(std::string reason) {
    const auto kept_alive = owner_.shared_from_this(); // the callback may destroy the node
    result_ = {outcome::no_effect, std::move(reason)};
    owner_.meters_->on_answer(kind, result_, {});
    if (on_reply)
      owner_.callbacks_.run_or_post([self = shared_from_this()] { self->run_callback(); });
    else
      fulfil();
  }

  void deliver(reply result) override {
    result_ = std::move(result);
    result_.mid = std::move(mid);
    owner_.meters_->on_answer(kind, result_, owner_.now() - accepted_at_);
    if (on_reply) {
      owner_.waiting_reply_bytes_ += result_.value.size();
      owner_.callbacks_.post([self = shared_from_this()] {
        self->owner_.pending_bytes_ -= self->bytes_;
        self->owner_.waiting_reply_bytes_ -= self->result_.value.size();
        self->run_callback();
      });
      --owner_.unposted_callbacks_;
    } else {
      release_bytes();
      fulfil();
    }
    owner_.on_answered();
  }
  void deliver_comparison(state_comparison result) override {
    release_bytes();
    std::exchange(on_comparison, nullptr)(std::move(result));
    owner_.on_answered();
  }

  // It has one of the first four. Answering takes it, because the actors may keep this object.
  std::move_only_function<void(reply)> on_reply;
  std::optional<std::promise<reply>> promise;
  completion<> done;
  completion<state_comparison> on_comparison;
  actors::state_task_ptr task;
  request_metrics node_metrics::*kind = nullptr; ///< see `node_meters::on_answer`

 private:
  void run_callback() { std::exchange(on_reply, nullptr)(std::move(result_)); }
  /// The destructor of a function that has not run is the user's code, and its memory counts until that has
  /// run.
  void release_bytes() {
    if (!task || !task->function) {
      owner_.pending_bytes_ -= bytes_;
      return;
    }
    owner_.callbacks_.post(
        [&owner = owner_, bytes = bytes_, unused = std::exchange(task->function, nullptr)] {
          owner.pending_bytes_ -= bytes;
        });
  }
  void fulfil() {
    if (task)
      task->backup = nullptr;
    if (promise)
      std::exchange(promise, std::nullopt)->set_value(std::move(result_));
    else if (done)
      std::exchange(done, nullptr)(std::move(result_));
    else if (on_comparison)
      std::exchange(on_comparison, nullptr)({.problem = std::move(result_.value)});
  }

  process& owner_;
  std::size_t bytes_ = 0;
  instant accepted_at_;
  reply result_;
};

void node::process::submit(command cmd, freshness wanted, std::move_only_function<void(reply)>&& on_reply) {
  auto from = std::make_shared<call>(*this);
  from->on_reply = std::move(on_reply);
  submit_command(std::move(cmd), wanted, std::move(from));
}

std::future<reply> node::process::submit(command cmd, freshness wanted) {
  auto from = std::make_shared<call>(*this);
  auto future = from->promise.emplace().get_future();
  submit_command(std::move(cmd), wanted, std::move(from));
  return future;
}

void node::process::submit_for_actor(command cmd, freshness wanted, completion<> done) {
  auto from = std::make_shared<call>(*this);
  from->done = std::move(done);
  submit_command(std::move(cmd), wanted, std::move(from));
}

void node::process::submit(actors::submission request, completion<> done) {
  auto from = std::make_shared<call>(*this);
  from->done = std::move(done);
  submit(std::move(request), std::move(from));
}

void node::process::remove_member(std::string_view name, completion<> done) {
  submit({troupe::remove_member{std::string(name.substr(0, max_name_bytes))}}, std::move(done));
}

void node::process::compare_states(completion<state_comparison> done) {
  auto from = std::make_shared<call>(*this);
  from->on_comparison = std::move(done);
  submit({troupe::compare_states{}}, std::move(from));
}

void node::process::transfer_leadership(std::string_view to, completion<> done) {
  submit({actors::transfer_call{std::string(to.substr(0, max_name_bytes))}}, std::move(done));
}

void node::process::snapshot(completion<> done) { submit({actors::snapshot_call{}}, std::move(done)); }

void node::process::with_state(state_function function, freshness wanted, completion<> done) {
  if (!function)
    return done({outcome::no_effect, "the function is empty"});
  auto task = std::make_shared<actors::state_task>(actors::state_task{std::move(function)});
  submit({actors::task_call{std::move(task), wanted}}, std::move(done));
}

void node::process::submit_command(command cmd, freshness wanted, std::shared_ptr<call> from) {
  auto reads = is_read(cmd);
  from->kind = reads.value_or(false) ? &node_metrics::reads : &node_metrics::writes;
  if (!reads)
    return from->refuse(std::move(reads.error()));
  if (*reads)
    return submit({actors::read_call{std::move(cmd), wanted}}, std::move(from));
  if (wanted == freshness::stale)
    return from->refuse(actors::write_cannot_be_stale);
  submit({actors::write_call{std::move(cmd)}}, std::move(from));
}

std::future<reply> node::process::submit_in_stream(actors::write_call write, const stream_check& check) {
  auto from = std::make_shared<call>(*this);
  from->kind = &node_metrics::writes;
  auto future = from->promise.emplace().get_future();
  if (auto reads = is_read(write.command); reads.value_or(true))
    from->refuse(reads.error_or("the command is a read, and a stream takes only writes"));
  else if (auto valid = check ? check(write.command) : std::expected<void, std::string>(); !valid)
    from->refuse(std::move(valid.error()));
  else
    submit({std::move(write)}, std::move(from));
  return future;
}

void node::process::submit(actors::submission request, std::shared_ptr<call> from) {
  auto& waiting = *from;
  if (const auto* const state = request.as<actors::task_call>())
    waiting.task = state->task;
  request.caller = std::move(from);
  if (auto taken = enqueue(request, waiting); !taken)
    waiting.refuse(std::move(taken.error()));
}

void node::process::on_answered() {
  if (--unanswered_ > 0 || !is_destroyed_)
    return;
  const std::lock_guard lock(mutex_);
  changed_.notify_all();
}

void node::process::backup(const std::filesystem::path& file, completion<> done) {
  std::error_code ignored; // an empty path is refused below
  const auto next = std::make_shared<actors::backup_file>(std::filesystem::absolute(file, ignored),
                                                          file_thread_, std::move(done));
  std::unique_lock lock(mutex_);
  if (const auto refusal = !file.has_filename()                 ? "the path of a backup must name a file"
                           : backup_ && !backup_->is_answered() ? actors::backup_is_running
                                                                : refusal_.value_or("");
      !refusal.empty())
    return next->answer({outcome::no_effect, refusal});
  backup_ = next;
  next->restart();
  lock.unlock();
  const auto task = std::make_shared<actors::state_task>();
  task->backup = next;
  submit({actors::task_call{task}}, [next](reply begun) {
    if (begun.outcome != outcome::ok)
      next->fail(std::move(begun.value));
  });
}

void node::process::save_trace(const std::filesystem::path& file) {
  if (options_.trace_buffer_bytes == 0)
    throw std::runtime_error("save_trace needs the option trace_buffer_bytes");
  const actors::blocked_signals for_new_threads;
  trace_->save(file);
}

/// Fails if the command is refused.
std::expected<bool, std::string> node::process::is_read(const command& cmd) try {
  if (cmd.empty())
    return std::unexpected("the command is empty");
  if (const auto bytes = cmd.total_bytes() + cmd.size() * sizeof(std::uint32_t);
      bytes > max_node_payload_bytes)
    return std::unexpected(
        fmt::format("the command takes {} bytes, but the limit is {}", bytes, max_node_payload_bytes));
  // A destructor that has been called from `is_read` holds the mutex, and may be waiting for this thread.
  std::unique_lock lock(classifier_mutex_, std::try_to_lock);
  while (!lock && !lock.try_lock_until(std::chrono::system_clock::now() + classifier_poll_interval))
    if (const std::lock_guard guard(mutex_); is_destroyed_)
      return std::unexpected(*refusal_);
  const auto classifier = classifier_;
  return classifier && classifier->is_read(cmd);
} catch (const std::exception& error) {
  return std::unexpected(fmt::format("is_read has thrown: {}", error.what()));
} catch (...) {
  return std::unexpected("is_read has thrown");
}

std::expected<void, std::string> node::process::enqueue(actors::submission& request, call& from) {
  const auto bytes = actors::pending_bytes_of(request.command());
  const std::lock_guard lock(mutex_);
  if (refusal_)
    return std::unexpected(*refusal_);
  auto* const write = request.as<actors::write_call>();
  const bool is_in_stream =
      write && write->stream; // that has only one write pending while the memory is short
  if (const auto pending = pending_bytes_.load();
      pending > 0 && pending + bytes > options_.max_pending_bytes && !is_in_stream) {
    has_refused_ |= write != nullptr;
    return std::unexpected(
        fmt::format("too many requests are pending: they take {} bytes, and max_pending_bytes is {}", pending,
                    options_.max_pending_bytes));
  }
  if (write)
    write->follows_refusal = std::exchange(has_refused_, false);
  request.submitted_at = now();
  from.accept(bytes, request.submitted_at);
  inbox_.push_back(std::move(request));
  if (inbox_.size() == 1)
    parts_->raft_thread.wake();
  return {};
}

void node::process::take_submissions() {
  std::unique_lock lock(mutex_);
  if (inbox_.empty())
    return;
  auto requests = std::exchange(inbox_, {});
  inbox_.reserve(std::min(requests.size(), actors::write_window::max_writes)); // the next batch will be alike
  lock.unlock();
  for (auto& request : requests)
    if (is_stopped_)
      request.caller->answer({outcome::no_effect, "the node has stopped"});
    else
      parts_->runtime->accept(request);
  if (!is_stopped_)
    parts_->runtime->submit(std::move(requests));
}

void node::process::before_sleep(net::loop_deputy& deputy) {
  take_submissions();
  parts_->sockets->flush();
  if (parts_->storage && parts_->raft_thread.actors().runnable() == 0)
    parts_->storage->run_quick_sync([&](const auto& call) { deputy.run_blocking(call); });
}

} // namespace troupe
