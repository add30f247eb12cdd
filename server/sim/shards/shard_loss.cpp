// The loss of a whole shard in a chaos run, and the operator who follows "Replace a lost shard" in
// server/docs/shards.md. The directories survive, so the usual checkers apply: no acknowledged write may be
// lost.

#include "server/sim/shards/shard_workloads.hpp"

#include <algorithm>

namespace troupe::testkit::chaos {

namespace {

// ---- the loss

/// The news that the other end of the move does not get before the loss. A step takes only milliseconds, so a
/// random moment would rarely fall between two.
enum class lost_news { none, completion, cancellation, release, acquisition };

bool is_lost(lost_news news, cluster::hash_slot slot, const std::string& target,
             const cluster::shard_message& message) {
  const auto* const status = std::get_if<cluster::shard_status>(&message);
  if (status == nullptr)
    return false;
  const auto& state = status->state;
  const bool is_complete = state.incoming && state.incoming->is_complete;
  switch (news) {
  case lost_news::none:
    return false;
  case lost_news::completion:
    return is_complete;
  case lost_news::cancellation: // the source times out, and serves the slot again
    return is_complete || (state.table.find(slot).owner == state.name && !state.outgoing);
  case lost_news::release:
    return state.outgoing && state.outgoing->phase == cluster::move_phase::released;
  case lost_news::acquisition:
    return state.name == target && state.table.find(slot).owner == target;
  }
  return false;
}

// ---- the procedure

task send_command(sharded_cluster& shards, shard_machine node, command request, std::string& reply) {
  redis_client client(shards.shard(node.shard), node.node);
  const auto replies = co_await client.replies_to(request);
  reply = replies[0];
}

class shard_replacement {
 public:
  shard_replacement(shard_context& context, random_source rng) : context_(context), rng_(std::move(rng)) {}

  void run() {
    // One survivor may hear of the removal only after the replacement has joined, or get the command itself.
    const auto asked = rng_.pick(survivors_);
    const auto late = rng_.pick(survivors_);
    for (std::size_t other = 0; late != asked && other <= shards_.size(); ++other)
      if (other != late)
        shards_.network().cut(late, other);
    const command forget{"CLUSTER", "FORGET", committed_.state(lost_).name, "FORCE"};
    insist(asked, forget);
    if (rng_.bernoulli(0.3))
      insist(late, forget);
    if (rng_.bernoulli(0.3))
      bring_back_briefly();
    const auto restored = shards_.restore_shard(shards_.back_up(lost_), shards_.shard(lost_).settings());
    context_.log(fmt::format("shard {} is restored as shard {}", lost_, restored));
    const auto met = shards_.pick_node(asked, rng_);
    const command meet{"CLUSTER", "MEET", site{asked}.host_of(met.node), std::to_string(site::client_port)};
    // It is refused while the late survivor still counts as the owner of a slot that it has released.
    const bool has_met = call(restored, meet);
    shards_.run_for(uniform(rng_, 0ms, 300ms));
    shards_.network().links().heal();
    if (!has_met)
      insist(restored, meet);
    discard_outdated_copies(restored);
  }

 private:
  bool call(std::size_t shard, const command& request) {
    reply_.clear();
    const auto& sent =
        calls_.emplace_back(send_command(shards_, shards_.pick_node(shard, rng_), request, reply_));
    shards_.run_until([&] { return sent.is_done(); }, shards_.now() + 60s);
    context_.log(fmt::format("{} at shard {}: {}", to_string(request), shard, to_string(command{reply_})));
    return reply_ == "+OK\r\n";
  }

  /// A shard may still be electing a leader, or not have heard the latest from another. One that has extended
  /// its timeouts counts the lost shard as heard for that much longer.
  void insist(std::size_t shard, const command& request) {
    for (int attempt = 0; attempt < 120; ++attempt, shards_.run_for(500ms))
      if (shards_.has_violation() || call(shard, request))
        return;
    context_.fail(fmt::format("a lost shard can be replaced: {} got {}", to_string(request),
                              to_string(command{reply_})));
  }

  /// Its machines restart by themselves, and the operator stops them again.
  void bring_back_briefly() {
    context_.log(fmt::format("shard {} comes back", lost_));
    shards_.shard(lost_).start_all();
    shards_.run_for(uniform(rng_, 0s, 2s));
    shards_.lose_shard(lost_);
  }

  /// If the lost shard had cancelled a move and then given the slot to a third one, nothing may prove that.
  void discard_outdated_copies(std::size_t restored) {
    const auto has_copy = [this](std::size_t shard) {
      return committed_.state(shard).kept_copy() != nullptr;
    };
    shards_.run_until([&] { return std::ranges::none_of(survivors_, has_copy); }, shards_.now() + 5s);
    for (const auto shard : survivors_)
      if (const auto* const copy = committed_.state(shard).kept_copy();
          copy != nullptr && committed_.holder(copy->slot).value_or(restored) != restored)
        call(shard, {"CLUSTER", "SETSLOT", std::to_string(copy->slot), "STABLE", "FORCE"});
  }

  shard_context& context_;
  random_source rng_;
  sharded_cluster& shards_ = context_.shards;
  const handover_checker& committed_ = shards_.handovers();
  const std::size_t lost_ = context_.plan.lost_shard.value();
  const std::vector<std::size_t> survivors_ = shards_.live_shards();
  std::string reply_;
  std::list<task> calls_;
};

} // namespace

task lose_shard_during_move(shard_context& context, cluster::hash_slot slot, random_source rng,
                            std::function<task()> use_slot) {
  using enum lost_news;
  auto& shards = context.shards;
  const auto& committed = shards.handovers();
  const auto lost = context.plan.lost_shard.value();
  if (!shards.shard(lost).has_full_membership()) // only then do all its directories have data
    co_return;
  const auto source = committed.holder(slot).value_or(lost);
  const auto target = source == lost ? (lost + 1 + rng.below(shards.size() - 1)) % shards.size() : lost;
  const auto news = one_of(rng, {none, none, completion, cancellation, release, release, acquisition});
  shards.network().set_filter([news, slot, name = committed.state(target).name](const auto& packet) {
    return !is_lost(news, slot, name, packet.message());
  });
  redis_client mover(shards.shard(source), shards.pick_node(source, rng).node);
  mover.send({"CLUSTER", "SETSLOT", std::to_string(slot), "MIGRATING", committed.state(target).name});
  mover.flush();
  const auto wait = uniform(rng, 0ms, news == none ? 50ms : 500ms);
  co_await shards.sleep(wait);
  if (news == cancellation) {
    for (const auto deadline = shards.now() + 5s;
         committed.state(source).outgoing && shards.now() < deadline;)
      co_await shards.sleep(50ms);
    co_await shards.sleep(10ms).until(use_slot()); // its writes make the copy outdated
  }
  context.log(fmt::format("shard {} is lost while slot {} moves from {} to {}", lost, slot, source, target));
  shards.lose_shard(lost);
  shards.network().set_filter(nullptr);
}

void replace_lost_shard(shard_context& context, random_source rng) {
  shard_replacement(context, std::move(rng)).run();
}

} // namespace troupe::testkit::chaos
