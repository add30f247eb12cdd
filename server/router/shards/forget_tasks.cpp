// CLUSTER FORGET: of another shard, of this node's own, and of a lost one.

#include "server/cluster/shards/handover.hpp"
#include "server/cluster/shards/shard_validation.hpp"
#include "server/router/shards/basic_task.hpp"

#include <fmt/format.h>

#include <set>

namespace troupe::router::shard_tasks {

namespace {

/// How long a shard must be silent before FORGET FORCE probes it. This outlasts an election, and a restart of
/// all its nodes.
constexpr duration min_lost_silence = std::chrono::seconds(10);
/// A status that arrives this soon after FORGET FORCE does not prove that its shard runs: it may have been on
/// its way when the shard was stopped.
constexpr duration last_status_delay = std::chrono::milliseconds(250);
/// How long FORGET FORCE probes: enough for an old connection to a dead host to time out, and then for a new
/// one.
constexpr duration probe_timeout = std::chrono::seconds(10);

/// Asks another shard to leave, and waits until this one has recorded that.
class forget_task final : public basic_task {
 public:
  forget_task(const shard_task_context& task_context, const cluster::shard_entry& shard, std::uint64_t id)
      : basic_task(task_context), shard_(shard.name), request_{id, shard.generation} {}

  maybe_reply advance() override {
    if (const auto* const entry = state().find(shard_); !entry || entry->generation != request_.generation)
      return typed_reply::ok();
    if (!rejection_.empty())
      return typed_reply::error(rejection_);
    if (!has_sent_)
      if (const auto found = find_blocker())
        return fail_after_timeout(*found);
    has_sent_ = true;
    if (const auto leader = context().monitor.leader_of(shard_); leader && should_send_now())
      send({*leader, request_});
    return fail_after_timeout(
        {fmt::format("TIMEOUT Shard {} has not answered. It may or may not leave.", shard_),
         shard_wait_timeout + context().node.setup.options.request_timeout});
  }

  void on_message(const cluster::from_shard& received) override {
    if (const auto* const refused = std::get_if<cluster::leave_refused>(&received.message);
        refused != nullptr && refused->id == request_.id && received.from.shard == shard_)
      rejection_ = refused->reason;
  }

 private:
  /// Why the shard cannot be asked to leave now, if it cannot. A request that would be refused is not sent,
  /// because a late copy of it could succeed.
  std::optional<blocker> find_blocker() const {
    if (!context().monitor.is_reachable(shard_))
      return blocker{fmt::format("ERR Shard {} is unreachable. If it is lost for good, add FORCE", shard_),
                     shard_wait_timeout};
    if (auto reason = cluster::find_reason_to_stay(context().monitor.status_of(shard_)->state))
      return blocker{std::move(reason->message), status_wait_timeout};
    return std::nullopt;
  }

  std::string shard_;
  cluster::leave_request request_;
  bool has_sent_ = false;
  std::string rejection_;
};

/// FORGET of this node's own shard. Its nodes may be deleted after the reply, so another shard must know by
/// then.
class leave_task final : public basic_task {
 public:
  explicit leave_task(const shard_task_context& task_context) : basic_task(task_context) {}

  maybe_reply advance() override {
    if (!has_entry_)
      propose(cluster::leave_cluster{state().generation});
    const auto knows = [this](const cluster::shard_entry& entry) {
      const auto* const other = context().monitor.status_of(entry.name);
      const auto* const self = other ? cluster::find_entry(other->state.directory, state().name) : nullptr;
      return self != nullptr && self->has_left && self->generation == state().generation;
    };
    if (!entry_reply_ || entry_reply_->has_failed() || std::ranges::any_of(state().directory, knows))
      return entry_reply_;
    return fail_after_timeout({"TIMEOUT This shard has left, but no other shard has confirmed that yet.",
                               context().node.setup.options.request_timeout});
  }
};

/// Removes a lost shard. FORGET FORCE cannot be undone, and silence alone proves little: a shard sends no
/// status during a slow script, an election or a pause, and this node may be the one that is cut off. So
/// after a long silence, no other node may hear the shard, and an attempt to connect must fail for each of
/// its nodes.
class forced_forget_task final : public basic_task {
 public:
  forced_forget_task(const shard_task_context& task_context, std::string shard)
      : basic_task(task_context), shard_(std::move(shard)) {}

  maybe_reply advance() override {
    const auto& monitor = context().monitor;
    if (has_entry_)
      return entry_reply_;
    if (state().find(shard_) == nullptr)
      return typed_reply::ok();
    // `time_unheard` has the allowance for high latency deducted.
    if (const auto last_status_age = monitor.time_unheard(shard_) + context().node.timeout_extension;
        last_status_age + last_status_delay < age())
      return refuse("is running");
    if (monitor.time_unheard(shard_) < min_lost_silence)
      return std::nullopt;
    if (monitor.is_heard_elsewhere(shard_))
      return refuse("is running: other nodes hear from it");
    return probe();
  }

  void on_unreachable(const cluster::shard_unreachable& failure) override {
    if (probe_deadline_ && failure.to.shard == shard_ && !failure.may_be_running)
      stopped_.insert(failure.to.address);
  }

 private:
  typed_reply refuse(std::string_view reason) const {
    return typed_reply::error(
        fmt::format("ERR Shard {} {}. FORCE is only for a shard that is lost, and whose nodes are stopped",
                    shard_, reason));
  }

  /// Tries to reach each node of the shard, and proposes its removal once all are known to be stopped. Any
  /// message will do as a probe, but it must name no node, or the link would not report the failure.
  maybe_reply probe() {
    const auto& monitor = context().monitor;
    probe_deadline_ = probe_deadline_.value_or(now() + probe_timeout + context().node.timeout_extension);
    auto nodes = monitor.view()->find(shard_)->nodes;
    std::erase_if(nodes, [this](const auto& next) {
      return next.node.peer_address.empty() || stopped_.contains(next.node.peer_address);
    });
    if (nodes.empty())
      propose(cluster::remove_shard{shard_});
    else if (const auto& node = nodes.front().node; now() >= *probe_deadline_)
      return refuse(fmt::format("may be running: its node {} at {} is not known to be stopped", node.name,
                                node.peer_address));
    else if (should_send_now())
      for (const auto& next : nodes)
        send({{shard_, {}, next.node.peer_address}, monitor.own_status()});
    return std::nullopt;
  }

  std::string shard_;
  std::optional<instant> probe_deadline_; ///< empty until the silence has been long enough
  std::set<std::string> stopped_;         ///< peer addresses
};

} // namespace

std::unique_ptr<shard_task> make_forget_task(const shard_task_context& context,
                                             const resp::shard_commands::forget& command, std::uint64_t id) {
  const auto fail = [&](const std::string& error) {
    return std::make_unique<entry_task>(context, typed_reply::error(error));
  };
  const auto& state = *context.monitor.state();
  if (command.shard == state.name && command.is_forced)
    return fail("ERR A shard cannot remove itself by force");
  if (command.shard == state.name)
    return std::make_unique<leave_task>(context);
  const auto* const entry = cluster::find_entry(state.directory, command.shard);
  if (entry == nullptr)
    return fail("ERR Unknown shard " + command.shard);
  if (entry->has_left)
    return std::make_unique<entry_task>(context, typed_reply::ok());
  if (!command.is_forced)
    return std::make_unique<forget_task>(context, *entry, id);
  if (state.has_left) // the others no longer report to it
    return fail("ERR This shard has left its cluster. Send the command to another");
  return std::make_unique<forced_forget_task>(context, command.shard);
}

} // namespace troupe::router::shard_tasks
