#include "actors/node/node.hpp"

#include "actors/node/directory/stored_state.hpp"
#include "actors/node/process/blocked_signals.hpp"
#include "actors/node/process/node_process.hpp"

namespace troupe {

namespace {

/// Calls `start` with a function that sets the future.
template <class Result = reply, class Start>
std::future<Result> future_of(Start start) {
  const auto promise = std::make_shared<std::promise<Result>>();
  auto future = promise->get_future();
  start([promise](Result result) { promise->set_value(std::move(result)); });
  return future;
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

node::node(node_options options) {
  const actors::blocked_signals for_new_threads;
  if (options.make_state)
    options.make_state = never_null(std::move(options.make_state));
  process_ = std::make_shared<process>(std::move(options));
  try {
    process_->start();
  } catch (...) {
    process_->release();
    throw;
  }
}

node::~node() { process_->shut_down(); }

void node::submit(command cmd, std::move_only_function<void(reply)> on_reply) {
  process_->submit(std::move(cmd), freshness::linearizable, std::move(on_reply));
}

void node::submit(command cmd, freshness wanted, std::move_only_function<void(reply)> on_reply) {
  process_->submit(std::move(cmd), wanted, std::move(on_reply));
}

std::future<reply> node::submit(command cmd, freshness wanted) {
  return process_->submit(std::move(cmd), wanted);
}

std::future<reply> node::remove_member(std::string_view name) {
  return future_of([&](const auto& done) { process_->remove_member(name, done); });
}

std::future<state_comparison> node::compare_states() {
  return future_of<state_comparison>([&](const auto& done) { process_->compare_states(done); });
}

std::future<reply> node::transfer_leadership(std::string_view to) {
  return future_of([&](const auto& done) { process_->transfer_leadership(to, done); });
}

std::future<reply> node::with_state(state_function function, freshness wanted) {
  return future_of([&](const auto& done) { process_->with_state(std::move(function), wanted, done); });
}

std::future<reply> node::backup(const std::filesystem::path& file) {
  return future_of([&](const auto& done) { process_->backup(file, done); });
}

std::future<reply> node::snapshot() {
  return future_of([&](const auto& done) { process_->snapshot(done); });
}

void node::save_trace(const std::filesystem::path& file) { process_->save_trace(file); }

bool node::wait_until_ready(std::chrono::milliseconds timeout) const {
  return process_->wait_until_ready(timeout);
}

node_status node::status() const { return process_->status(); }

node_metrics node::metrics() const { return process_->metrics(); }

stream_result node::run_stream(command_source next, const std::function<void(reply)>& on_reply,
                               const stream_check& check) {
  return process_->run_stream(next, on_reply, check);
}

std::function<void(command, std::move_only_function<void(reply)>)> node::submitter() const {
  return [target = process_](command cmd, std::move_only_function<void(reply)> on_reply) {
    target->submit(std::move(cmd), freshness::linearizable, std::move(on_reply));
  };
}

loaded_state load_directory(const std::filesystem::path& data, std::string_view application,
                            const state_machine_factory& make_state) {
  if (!make_state)
    throw std::invalid_argument("load_directory: make_state is empty");
  disk::posix_file_system files(data.string(), disk::posix_file_system::access::unlocked);
  if (files.is_locked_by_other_process())
    throw disk::disk_error(data.string() + ": is in use. Destroy its node first, or end that node's process");
  return actors::load_stored_state(files, application, never_null(make_state));
}

loaded_state load_backup(const std::filesystem::path& file, std::string_view application,
                         const state_machine_factory& make_state) {
  if (!make_state)
    throw std::invalid_argument("load_backup: make_state is empty");
  return actors::read_backup(*disk::open_existing_file(file), file, application, never_null(make_state));
}

void restore(const node_options& options, loaded_state state) {
  const auto checked = actors::check_options(options);
  state = actors::check_restorable(std::move(state), options.version);
  disk::create_private_directories(options.data);
  disk::posix_file_system files(options.data.string(), disk::posix_file_system::access::exclusive);
  actors::write_restored_directory(files, checked.identity, never_null(options.make_state), std::move(state));
}

} // namespace troupe
