#include "server/sim/shards/sharded_cluster.hpp"

#include "server/recovery/backup_files.hpp"
#include "server/recovery/replayed_state.hpp"
#include "server/router/state_machine.hpp"

#include <algorithm>

namespace troupe::testkit {

namespace {

constexpr std::uint64_t forming_rng_stream = 403;
/// That of the first shard's seed.
constexpr std::uint64_t shard_seed_rng_stream = 500;
constexpr std::uint64_t backup_rng_stream = 600;
constexpr duration operator_poll_interval = std::chrono::milliseconds(20);
constexpr duration operator_retry_interval = std::chrono::milliseconds(200);

} // namespace

/// A node that is still running could send to a shard that has been destroyed.
sharded_cluster::~sharded_cluster() {
  network_.set_filter([](const shard_network::packet&) { return false; });
  while (!shards_.empty()) {
    const auto last = std::move(shards_.back());
    shards_.pop_back();
  }
}

std::size_t sharded_cluster::add_shard(server_cluster_options options) {
  const auto index = shards_.size();
  options.seed = random_source(seed_, shard_seed_rng_stream + index).below(UINT64_MAX);
  options.site = {index};
  options.send_to_shard = [this, index](replica_id node, cluster::shard_contact sender,
                                        cluster::to_shard envelope) {
    network_.send({index, node}, std::move(sender), std::move(envelope));
  };
  if (options.server.topology != resp::topology::cluster)
    options.server.topology = resp::topology::sharded;
  shards_.push_back(std::make_unique<server_cluster>(options));
  handovers_.add_shard(options.backup.get());
  shards_.back()->run_until(now_);
  handovers_.catch_up();
  return index;
}

void sharded_cluster::lose_shard(std::size_t index) {
  for (const auto id : shard(index).ids())
    shard(index).crash(id);
  handovers_.give_up(index);
}

std::shared_ptr<const restored_backup> sharded_cluster::back_up(std::size_t index) {
  std::deque<virtual_disk> directories;
  std::optional<recovery::stored_log> newest;
  for (const auto id : shard(index).ids()) {
    auto log = recovery::read_log(directories.emplace_back(shard(index).copy_disk(id)->copy()),
                                  recovery::if_incomplete::refuse);
    if (!newest || recovery::is_more_recent(log, *newest))
      newest = std::move(log);
  }
  if (handovers_.is_given_up(index))
    handovers_.adopt_log(index, newest.value().state.entries);
  recovery::replayed_state state(newest.value(), recovery::if_incomplete::refuse);
  const auto view = state.take_backup();
  auto backup = std::make_shared<restored_backup>(
      restored_backup{virtual_disk({seed_, backup_rng_stream + size()}), view.header, {}});
  recovery::write_backup(backup->files, view.header, *view.data);
  // The handover checker and the clients' history show whether this has the right keys.
  for (const auto written = recovery::verify_backup(backup->files);
       !written.data->write_chunk(backup->expected_state, 1 << 20);) {
  }
  return backup;
}

std::size_t sharded_cluster::restore_shard(std::shared_ptr<const restored_backup> backup,
                                           server_settings settings) {
  settings.origin = cluster_origin::restore;
  return add_shard({.replicas = 1, .server = settings, .backup = std::move(backup)});
}

std::vector<std::size_t> sharded_cluster::live_shards() const {
  std::vector<std::size_t> indexes;
  for (std::size_t index = 0; index < size(); ++index)
    if (!handovers_.is_given_up(index))
      indexes.push_back(index);
  return indexes;
}

// ---- time

bool sharded_cluster::run_until(const std::function<bool()>& condition, instant deadline) {
  while (!condition()) {
    auto next = never;
    for (const auto& any : shards_)
      next = std::min(next, any->internals().loop().next_event_time());
    step(std::max(now_, std::min(next, deadline)));
    if (next > deadline)
      return condition();
  }
  return true;
}

/// An event in one shard may act on another, as a client does. So all clocks advance before any event is
/// handled, to the last nanosecond without one.
void sharded_cluster::step(instant time) {
  now_ = time;
  for (const auto& any : shards_)
    any->run_until(time - duration(1));
  for (const auto& any : shards_)
    any->run_until(time);
  handovers_.catch_up();
}

// ---- verification

bool sharded_cluster::has_violation() const {
  return std::ranges::any_of(shards_, [](const auto& any) { return !any->violations().empty(); });
}

std::string sharded_cluster::unrest() const {
  for (const auto index : live_shards())
    if (const auto reason = unrest(index); !reason.empty())
      return fmt::format("shard {} {}", index, reason);
  return {};
}

std::string sharded_cluster::unrest(std::size_t index) const {
  const auto& state = handovers_.state(index);
  if (state.outgoing)
    return fmt::format("has slot {} {}", state.outgoing->slot, to_string(state.outgoing->phase));
  if (state.incoming)
    return fmt::format("imports slot {}", state.incoming->slot);
  if (state.has_left || !state.is_serving)
    return state.has_left ? "has left" : "does not serve";
  const auto live = live_shards();
  if (state.table != handovers_.state(live.front()).table)
    return fmt::format("has another table than shard {}", live.front());
  if (!state.recovery.releases.empty() || state.recovery.rivals != cluster::slot_table())
    return "has an unconfirmed release, or a rival";
  if (!state.table.slots_of("").empty())
    return "has slots without an owner";
  for (const auto other : live)
    if (other != index && !state.find(handovers_.state(other).name))
      return fmt::format("does not know shard {}", other);
  const auto& databases = handovers_.data(index).databases;
  if (std::any_of(databases.begin() + 1, databases.end(),
                  [](const auto& any) { return any.allocated_bytes() > 0; }))
    return "has staged keys";
  for (const auto& [hash, item] : databases[0].items())
    if (state.table.find(cluster::slot_of(item.key())).owner != state.name && !databases[0].is_expired(*item))
      return fmt::format("has the foreign key {}", item.key());
  const auto& nodes = shard(index);
  const auto has_applied_all = [&](replica_id id) {
    return nodes.state(id).applied().value == nodes.internals().committed().size();
  };
  return nodes.has_converged() && std::ranges::all_of(nodes.ids(), has_applied_all) ? ""
                                                                                    : "has a node that lags";
}

std::vector<std::string> sharded_cluster::verify() {
  std::vector<std::string> violations;
  for (std::size_t index = 0; index < size(); ++index)
    for (const auto& violation : shard(index).verify())
      violations.push_back(fmt::format("{} (shard {})", violation, index));
  return violations;
}

// ---- the operator

task form_shards(sharded_cluster& shards, std::size_t owners) {
  random_source rng(shards.size(), forming_rng_stream);
  const auto& committed = shards.handovers();
  const auto poll = shards.sleep(operator_poll_interval);
  for (std::size_t index = 0; index < shards.size(); ++index)
    co_await poll.until([&] { return !committed.state(index).name.empty(); });
  for (std::size_t index = 0; index < owners; ++index)
    while (committed.state(index).table.slots_of(committed.state(index).name).empty()) {
      redis_client client(shards.shard(index), shards.pick_node(index, rng).node);
      const auto replies = co_await client.replies_to(
          {"CLUSTER", "ADDSLOTSRANGE", std::to_string(cluster::slot_count * index / owners),
           std::to_string(cluster::slot_count * (index + 1) / owners - 1)});
      if (replies[0] != "+OK\r\n")
        co_await shards.sleep(operator_retry_interval);
    }
  for (std::size_t index = 1; index < shards.size(); ++index)
    co_await poll.until(join_shards(shards, index, {rng.below(UINT64_MAX), 0}));
  for (std::size_t index = 0; index < shards.size(); ++index)
    co_await poll.until([&] { return committed.state(index).is_serving; });
}

task join_shards(sharded_cluster& shards, std::size_t joining, random_source rng) {
  const auto& committed = shards.handovers();
  const auto knows = [&](std::size_t one, std::size_t other) {
    return !committed.state(one).has_left && committed.state(one).find(committed.state(other).name);
  };
  while (!knows(0, joining) || !knows(joining, 0)) {
    const bool is_invited = rng.bernoulli(0.5);
    const auto asked = shards.pick_node(is_invited ? 0 : joining, rng);
    const auto met = shards.pick_node(is_invited ? joining : 0, rng);
    redis_client client(shards.shard(asked.shard), asked.node);
    const auto replies = co_await client.replies_to(
        {"CLUSTER", "MEET", site{met.shard}.host_of(met.node), std::to_string(site::client_port)});
    co_await shards.sleep(replies[0] == "+OK\r\n" ? operator_poll_interval : operator_retry_interval);
  }
}

} // namespace troupe::testkit
