#include "server/router/shards/shard_tasks.hpp"

#include "protocol/overloaded.hpp"
#include "server/cluster/shards/handover.hpp"
#include "server/cluster/shards/shard_validation.hpp"
#include "server/router/shards/basic_task.hpp"
#include "server/store/slots/slot_exporter.hpp"

#include <fmt/format.h>

namespace troupe::router {

namespace shard_tasks {
namespace {

blocker unreachable_shard(std::string_view shard) {
  return {fmt::format("ERR Shard {} is unreachable", shard), shard_wait_timeout};
}

/// Runs CLUSTER MEET. The other shard commits `add_shard` first, and then this one.
class meet_task final : public basic_task {
 public:
  meet_task(const shard_task_context& task_context, std::string address, std::uint64_t id)
      : basic_task(task_context), address_(std::move(address)), id_(id) {}

  maybe_reply advance() override {
    if (has_entry_)
      return entry_reply_;
    if (should_send_now())
      send({{{}, {}, address_}, cluster::meet_request{id_, context().monitor.own_status()}});
    return fail_after_timeout(
        {fmt::format("TIMEOUT The node at {} has not answered. The shards may or may not meet.", address_),
         context().node.setup.options.request_timeout});
  }

  void on_message(const cluster::from_shard& received) override {
    const auto* const response = std::get_if<cluster::meet_response>(&received.message);
    if (response == nullptr || response->id != id_ || std::exchange(has_entry_, true))
      return;
    if (!response->error.empty())
      return on_reply(typed_reply::error(response->error));
    propose_meeting(context().monitor, context().proposer, received.from, response->sender,
                    context().to_task);
  }

  void on_unreachable(const cluster::shard_unreachable& failure) override {
    if (failure.to.address == address_ && !has_entry_)
      on_reply(typed_reply::error(cluster::to_valid_text(
          fmt::format("ERR Cannot meet the node at {}: {}", address_, failure.reason))));
  }

 private:
  std::string address_;
  std::uint64_t id_;
};

/// Starts a move, or joins it if it is in progress, and waits for its end. The leaders do the rest.
class move_task final : public basic_task {
 public:
  move_task(const shard_task_context& task_context, resp::shard_commands::move_slot command)
      : basic_task(task_context), slot_(command.slot), target_(std::move(command.target)) {}

  maybe_reply advance() override {
    if (has_entry_ && !entry_reply_)
      return std::nullopt;
    if (has_entry_ && entry_reply_->has_failed()) {
      if (!state().outgoing || cluster::failure_of(entry_reply_->outcome)->code != "ERR")
        return entry_reply_;
      has_entry_ = false; // another command has started its move first
      entry_reply_.reset();
    }
    if (has_entry_)
      return is_in_progress() ? wait() : outcome();
    epoch_ = state().table.find(slot_).epoch;
    last_progress_at_ = now();
    if (is_in_progress()) {
      on_reply(typed_reply::ok());
      return std::nullopt;
    }
    if (has_already_moved())
      return typed_reply::ok();
    if (const auto found = find_blocker())
      return fail_after_timeout(*found);
    const bool fits_one_chunk = slot_bytes() <= context().node.setup.options.slot_chunk_bytes;
    propose(cluster::start_move{slot_, target_, fits_one_chunk});
    return std::nullopt;
  }

 private:
  bool is_in_progress() const {
    return state().outgoing && state().outgoing->slot == slot_ && state().outgoing->target == target_;
  }

  /// Whether an earlier move has brought the slot to the target. A slot that has never moved has epoch 1.
  bool has_already_moved() const {
    return target_ != state().name && state().table.find(slot_).owner == target_ && epoch_ > 1 &&
           !is_acquiring();
  }

  bool is_acquiring() const { return state().incoming && state().incoming->slot == slot_; }

  std::size_t slot_bytes() {
    if (!bytes_)
      bytes_ = store::measure_slot(context().node.state.keyspace().state(), slot_).bytes;
    return *bytes_;
  }

  std::optional<blocker> find_blocker() {
    const auto result = cluster::apply_change(state(), cluster::start_move{slot_, target_});
    if (const auto* const refused = std::get_if<cluster::refusal>(&result)) {
      // Wait if the refusal may pass: another move may end, and after a MEET this shard may not have heard of
      // all slots yet.
      const bool is_owner = state().table.find(slot_).owner == state().name;
      const bool may_change = is_owner ? state().outgoing || !state().is_serving : is_acquiring();
      return blocker{refused->message, may_change ? shard_wait_timeout : duration::zero()};
    }
    if (const auto limit = context().node.state.keyspace().state().limits.slot_move_bytes;
        slot_bytes() > limit)
      return blocker{fmt::format("ERR Slot {} holds {} bytes, but max-slot-move-bytes is {}. Raise it with "
                                 "CONFIG SET on this shard",
                                 slot_, slot_bytes(), limit)};
    if (!context().monitor.is_reachable(target_))
      return unreachable_shard(target_);
    return find_blocker_at(*context().monitor.status_of(target_));
  }

  std::optional<blocker> find_blocker_at(const cluster::shard_status& target) {
    const auto& own = context().monitor.own_status();
    const auto blocked_by = [this](std::string_view reason, duration timeout = status_wait_timeout) {
      return blocker{fmt::format("ERR Shard {} cannot take slot {}: {}", target_, slot_, reason), timeout};
    };
    if (target.state.has_left)
      return blocked_by("it has left the cluster");
    if (!target.state.is_serving)
      return blocked_by("it does not know the owners of all slots");
    if (const auto* const copy = target.state.kept_copy())
      return blocked_by(fmt::format("it keeps a copy of slot {}; see troupe-admin status", copy->slot));
    if (target.state.incoming)
      return blocked_by(fmt::format("it is still importing slot {}", target.state.incoming->slot),
                        shard_wait_timeout);
    if (!target.write_refusal.empty())
      return blocked_by(target.write_refusal);
    if (target.maxmemory != 0 && target.used_memory + slot_bytes() > target.maxmemory)
      return blocked_by(fmt::format("it has no room for {} bytes; it uses {} of its maxmemory of {}",
                                    slot_bytes(), target.used_memory, target.maxmemory));
    if (target.users_digest != own.users_digest)
      return blocked_by(
          "its ACL users differ from this shard's. Compare ACL LIST on both, and make them equal");
    if (target.functions_digest != own.functions_digest)
      return blocked_by(
          "its function libraries differ from this shard's. Compare FUNCTION LIST WITHCODE on both");
    return std::nullopt;
  }

  maybe_reply wait() {
    const auto* const target = context().monitor.status_of(target_);
    auto progress = std::pair(state().outgoing, target ? target->state.incoming : std::nullopt);
    if (progress != progress_) {
      progress_ = std::move(progress);
      last_progress_at_ = now();
    }
    if (now() <
        context().monitor.stall_deadline(target_, last_progress_at_) + context().node.request_timeout())
      return std::nullopt;
    return typed_reply::error(fmt::format(
        "TIMEOUT The move of slot {} makes no progress. It will end by itself when shards {} and {} can.",
        slot_, state().name, target_));
  }

  /// The reply once the move has ended. A later epoch at another owner is a success too, because the slot may
  /// have moved on before this node has learned of the end.
  typed_reply outcome() const {
    const auto& current = state().table.find(slot_);
    if (current.owner == target_ || (!current.owner.empty() && current.epoch > epoch_ + 1))
      return typed_reply::ok();
    return typed_reply::error(
        fmt::format("ERR The move of slot {} was cancelled: {}", slot_, state().last_cancelled.reason));
  }

  cluster::hash_slot slot_;
  std::string target_;
  std::optional<std::size_t> bytes_;
  cluster::slot_epoch epoch_ = 0; ///< before the move
  std::pair<std::optional<cluster::outgoing_move>, std::optional<cluster::incoming_move>> progress_;
  instant last_progress_at_;
};

class await_owner_task final : public basic_task {
 public:
  await_owner_task(const shard_task_context& task_context, resp::shard_commands::await_owner command)
      : basic_task(task_context), command_(std::move(command)) {}

  maybe_reply advance() override {
    if (state().table.find(command_.slot).owner == command_.owner)
      return typed_reply::ok();
    return fail_after_timeout(
        {fmt::format("ERR Shard {} does not own slot {}. Only SETSLOT MIGRATING, at the owner, moves a slot",
                     command_.owner, command_.slot),
         shard_wait_timeout});
  }

 private:
  resp::shard_commands::await_owner command_;
};

} // namespace
} // namespace shard_tasks

std::unique_ptr<shard_task> make_shard_task(const shard_task_context& context,
                                            const resp::shard_request& request, std::uint64_t id) {
  using namespace shard_tasks;
  namespace commands = resp::shard_commands;
  using task_ptr = std::unique_ptr<shard_task>;
  const auto propose = [&](cluster::shard_change change) -> task_ptr {
    return std::make_unique<entry_task>(context, std::move(change));
  };
  const auto reply = [&](typed_reply result) -> task_ptr {
    return std::make_unique<entry_task>(context, std::move(result));
  };
  const overloaded make{
      [&](const commands::add_slots& command) { return propose(cluster::claim_slots{command.ranges}); },
      [&](const commands::meet& command) -> task_ptr {
        return std::make_unique<meet_task>(context, command.peer_address, id);
      },
      [&](const commands::forget& command) { return make_forget_task(context, command, id); },
      [&](const commands::resolve_copy& command) {
        const auto* const copy = context.monitor.state()->kept_copy();
        if (copy == nullptr || copy->slot != command.slot)
          return reply(
              typed_reply::error(fmt::format("ERR This shard keeps no copy of slot {}", command.slot)));
        return command.is_accepted ? propose(cluster::acquire_slot{copy->source, copy->id})
                                   : propose(cluster::discard_import{copy->source, copy->id, true});
      },
      [&](const commands::move_slot& command) -> task_ptr {
        return std::make_unique<move_task>(context, command);
      },
      [&](const commands::await_owner& command) -> task_ptr {
        return std::make_unique<await_owner_task>(context, command);
      },
  };
  return std::visit(make, request.command);
}

void propose_meeting(const shard_monitor& monitor, shard_proposer& proposer,
                     const cluster::shard_contact& from, const cluster::shard_status& sender,
                     const shard_proposer::reply_handler& on_reply) {
  if (sender.state.name != from.shard)
    return on_reply(cluster::typed_reply::error("ERR The other node has sent the status of another shard"));
  auto other = knowledge_in(monitor.with_addresses(sender, from));
  const auto& own = monitor.own_status();
  // Refuse if the other side already uses the name of one of this shard's nodes. The other side checks its
  // own nodes against this side's directory.
  auto entries = other.sender.has_left ? std::vector<cluster::shard_entry>() : other.directory;
  entries.push_back(other.sender);
  for (const auto& entry : entries) {
    const auto* const known = cluster::find_entry(own.state.directory, entry.name);
    if (entry.name == own.state.name || (known != nullptr && known->has_left && entry.name != from.shard))
      continue;
    for (const auto& condition : own.nodes)
      if (const auto& name = condition.node.name;
          !name.empty() &&
          std::ranges::find(entry.nodes, name, &cluster::shard_node::name) != entry.nodes.end())
        return on_reply(
            cluster::typed_reply::error(cluster::shared_node_name(name, own.state.name, entry.name).message));
  }
  proposer.propose(cluster::add_shard{std::move(other)}, on_reply);
}

} // namespace troupe::router
