// How a node passes the calls of its program to the thread of Raft, and answers them.

#include "actors/node/process/blocked_signals.hpp"
#include "actors/node/process/node_process.hpp"

#include <fmt/format.h>

namespace troupe {

using actors::caller;

namespace {

/// Estimates the memory of a pending request, apart from its arguments.
constexpr std::size_t request_overhead_bytes = 512;
/// How soon a caller that waits for `is_read` notices that the node is being destroyed.
constexpr std::chrono::milliseconds classifier_poll_interval{50};

} // namespace

void node::process::submit(command cmd, caller from) {
  actors::submission request{.command = std::move(cmd)};
  if (auto refusal = classify(request.command, request.is_read); !refusal.empty())
    return refuse(from, std::move(refusal));
  submit(std::move(request), std::move(from));
}

void node::process::submit(actors::submission request, caller from) {
  if (auto refusal = enqueue(request, from); !refusal.empty())
    refuse(from, std::move(refusal));
}

void node::process::refuse(caller& from, std::string reason) {
  const auto self = shared_from_this(); // the callback may destroy the node
  reply result{outcome::no_effect, std::move(reason)};
  if (!from.on_reply)
    fulfil(from, std::move(result));
  else
    callbacks_.run_or_post(
        [on_reply = std::move(from.on_reply), result = std::move(result)] { on_reply(result); });
}

/// Answers a caller that has no callback. A comparison gets a reply only if it has failed, and a task only if
/// it has not begun.
void node::process::fulfil(caller& from, reply result) {
  if (from.promise) {
    from.promise->set_value(std::move(result));
  } else if (from.comparison) {
    from.comparison->set_value({.problem = std::move(result.value)});
  } else if (auto* const task = from.task.get(); task && task->claim()) {
    if (task->backup)
      return task->backup->fail(std::move(result.value));
    // The function's destructor is the user's code, and its memory counts until that has run.
    if (from.is_accepted) {
      pending_bytes_ += from.bytes;
      callbacks_.post([this, bytes = from.bytes, unused = std::exchange(task->function, nullptr)] {
        pending_bytes_ -= bytes;
      });
    }
    task->on_done(std::move(result));
  }
}

std::future<reply> node::process::backup(const std::filesystem::path& file) {
  std::error_code ignored; // an empty path is refused below
  const auto next =
      std::make_shared<actors::backup_file>(std::filesystem::absolute(file, ignored), file_thread_);
  auto future = next->future();
  std::unique_lock lock(mutex_);
  if (const auto refusal = !file.has_filename()                 ? "the path of a backup must name a file"
                           : backup_ && !backup_->is_answered() ? actors::backup_is_running
                                                                : refusal_.value_or("");
      !refusal.empty()) {
    next->answer({outcome::no_effect, refusal});
    return future;
  }
  backup_ = next;
  next->restart();
  lock.unlock();
  const auto task = std::make_shared<actors::state_task>();
  task->backup = next;
  submit(actors::submission{.is_read = true, .task = task}, {.task = task});
  return future;
}

void node::process::save_trace(const std::filesystem::path& file) {
  if (options_.trace_buffer_bytes == 0)
    throw std::runtime_error("save_trace needs the option trace_buffer_bytes");
  const actors::blocked_signals for_new_threads;
  trace_->save(file);
}

/// Returns why the command is refused, or an empty string.
std::string node::process::classify(const command& cmd, bool& is_read) try {
  if (cmd.empty())
    return "the command is empty";
  if (const auto bytes = cmd.total_bytes() + cmd.size() * sizeof(std::uint32_t);
      bytes > max_node_payload_bytes)
    return fmt::format("the command takes {} bytes, but the limit is {}", bytes, max_node_payload_bytes);
  // A destructor that has been called from `is_read` holds the mutex, and may be waiting for this thread.
  std::unique_lock lock(classifier_mutex_, std::try_to_lock);
  while (!lock && !lock.try_lock_until(std::chrono::system_clock::now() + classifier_poll_interval))
    if (const std::lock_guard guard(mutex_); is_destroyed_)
      return *refusal_;
  const auto classifier = classifier_;
  is_read = classifier && classifier->is_read(cmd);
  return {};
} catch (const std::exception& error) {
  return fmt::format("is_read has thrown: {}", error.what());
} catch (...) {
  return "is_read has thrown";
}

/// Takes the arguments, unless it returns why it refuses them.
std::string node::process::enqueue(actors::submission& request, caller& from) {
  const auto& cmd = request.command;
  from.bytes = request_overhead_bytes + cmd.total_bytes() + cmd.size() * sizeof(std::string_view);
  from.is_read = request.is_read;
  const std::lock_guard lock(mutex_);
  if (refusal_)
    return *refusal_;
  if (const auto pending = pending_bytes_.load();
      pending > 0 && pending + from.bytes > options_.max_pending_bytes)
    return fmt::format("too many requests are pending: they take {} bytes, and max_pending_bytes is {}",
                       pending, options_.max_pending_bytes);
  pending_bytes_ += from.bytes;
  from.is_accepted = true;
  request.ticket = ++last_ticket_;
  request.deadline = now() + options_.timeout;
  inbox_.emplace_back(std::move(request), std::move(from));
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
    return fulfil(from, std::move(result));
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
    has_transferee_ = parts_->runtime->has_transferee();
    changed_.notify_all();
  }
  if (parts_->storage && parts_->raft_thread.actors().runnable() == 0)
    parts_->storage->run_quick_sync([&](const auto& call) { deputy.run_blocking(call); });
}

} // namespace troupe
