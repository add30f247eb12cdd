// How a node_cluster operates its nodes: transfers, backups and restores.

#include "actors/disk/durable_paths.hpp"
#include "actors/node/applier/backup.hpp"
#include "actors/node/directory/stored_state.hpp"
#include "testkit/cluster/node/simulated_node.hpp"

namespace troupe::testkit {

namespace {

constexpr duration part_interval = std::chrono::milliseconds(1);

/// Takes a part every millisecond, so that entries, snapshots and faults come between the parts.
class simulated_backup final : public actors::backup_sink {
 public:
  simulated_backup(const simulation& sim, std::shared_ptr<node_cluster::admin_call> call)
      : sim_(sim), call_(std::move(call)), ready_at_(sim.now()) {}

  bool has_room() const override { return sim_.now() >= ready_at_; }
  bool has_failed() const override { return call_->reply.has_value(); }
  void restart() override { call_->backup.clear(); }
  void write(std::string part) override {
    call_->backup += part;
    ready_at_ = sim_.now() + part_interval;
  }
  void complete(log_index index) override {
    call_->reply = {outcome::ok, fmt::format("has the state at index {}", index.value)};
  }
  void fail(std::string reason) override { call_->reply = {outcome::no_effect, std::move(reason)}; }

 private:
  const simulation& sim_;
  std::shared_ptr<node_cluster::admin_call> call_;
  instant ready_at_;
};

reply publish_backup(const node_cluster::admin_call& result, disk::new_file& output,
                     const std::string& file) try {
  if (result.reply->outcome != outcome::ok)
    return *result.reply;
  output.append(result.backup);
  output.publish();
  return {outcome::ok, fmt::format("{} {}", file, result.reply->value)};
} catch (const disk::disk_error& error) {
  return {outcome::no_effect, error.what()};
}

actors::submission state_request(state_function function, freshness wanted) {
  check_usage(function != nullptr, "the function is empty", "with_state");
  return {actors::task_call{std::make_shared<actors::state_task>(std::move(function)), wanted}};
}

} // namespace

std::shared_ptr<const node_cluster::admin_call>
node_cluster::begin_transfer(replica_id at, std::string_view to, call_name call) {
  return submit_admin(at, {actors::transfer_call{std::string(to)}}, call);
}

reply node_cluster::with_state(replica_id at, state_function function, freshness wanted) {
  const auto request = state_request(std::move(function), wanted);
  auto answer = *await(submit_admin(at, request, "with_state")).reply;
  request.as<actors::task_call>()->task->function = [](const state_machine&, log_index) {
  }; // a paused node must not run it later
  return answer;
}

void node_cluster::with_state(replica_id at, state_function function, freshness wanted,
                              reply_callback on_reply) {
  submit_admin(at, state_request(std::move(function), wanted), "with_state", std::move(on_reply));
}

/// It is no tracked request, because `verify` takes each of those to be linearizable.
std::shared_ptr<const node_cluster::admin_call>
node_cluster::begin_stale_read(replica_id at, const command& cmd, reply_callback on_reply, call_name call) {
  sim_.controlled(at, call);
  check_usage(!cmd.empty(), "a command must have a name", call);
  check_request_size({{}, cmd}, call);
  if (initial_states_[installed(at)]->is_read(cmd))
    return submit_admin(at, {actors::read_call{cmd, freshness::stale}}, call, std::move(on_reply));
  const reply refusal{outcome::no_effect, actors::write_cannot_be_stale};
  call_soon(std::move(on_reply), refusal);
  return std::make_shared<admin_call>(admin_call{refusal});
}

void node_cluster::on_status(std::function<void(replica_id, const node_status&)> callback) {
  sim_.loop().set_hook(on_status_, std::move(callback));
}

// ---- backups

std::shared_ptr<const node_cluster::admin_call> node_cluster::begin_backup(replica_id at, call_name call) {
  const auto result = std::make_shared<admin_call>();
  const auto task = std::make_shared<actors::state_task>();
  task->backup = std::make_shared<simulated_backup>(sim_, result);
  submit_admin(at, {actors::task_call{task}}, call, nullptr, result);
  backups_.push_back({requests_.next_timestamp(now()), machines_[at.value].program, result});
  return result;
}

reply node_cluster::backup(replica_id at, const std::string& file) try {
  disk::new_file output(file);
  return publish_backup(await(begin_backup(at, "backup"), "backup"), output, file);
} catch (const disk::disk_error& error) {
  return {outcome::no_effect, error.what()};
}

void node_cluster::backup(replica_id at, const std::string& file,
                          const std::function<void(reply)>& on_reply) try {
  const auto output = std::make_shared<disk::new_file>(file);
  const auto poll = [&host = sim_.at(at), result = begin_backup(at, "backup"), output, file,
                     on_reply](this const auto& again) -> void {
    if (result->reply)
      on_reply(publish_backup(*result, *output, file));
    else
      host.schedule_after(part_interval, again);
  };
  poll();
} catch (const disk::disk_error& error) {
  on_reply({outcome::no_effect, error.what()});
}

loaded_state node_cluster::load_backup(const std::string& file) const {
  return actors::read_backup(*disk::open_existing_file(file), file, application,
                             programs_[latest_program_].make_state);
}

// ---- restores

void node_cluster::restore_first_node(loaded_state state) {
  auto& first = sim_.at(ids().front());
  virtual_disk files = first.storage.disk->copy();
  actors::write_restored_directory(files, identity_of(first.id), programs_.back().make_state,
                                   std::move(state), small_segments);
  first.change_member(first.id);
  first.restore_disk(std::move(files));
}

} // namespace troupe::testkit
