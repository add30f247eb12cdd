#include "testkit/cluster/chaos/action_clients.hpp"

#include <caf/event_based_actor.hpp>

namespace troupe::testkit::chaos {

namespace {

/// Each action has the stream of this number plus its own.
constexpr std::uint64_t first_action_rng_stream = 1'000'000;
constexpr replica_id final_client{0xCFFE};
/// A client may wait for ever on purpose, as for the next change of a key.
constexpr duration max_time_for_actions = std::chrono::seconds(60);
/// Lets the last changes reach all nodes and their watchers.
constexpr duration quiet_time = std::chrono::seconds(2);
constexpr std::chrono::minutes max_time_for_final_check{10};

/// A client that ends with an error skips its checks. Only an action may do so, and only because of a fault.
void check_exit(caf::actor_system& system, const caf::error& reason, bool is_final_check) {
  if (reason == caf::sec::unexpected_message || reason == caf::sec::unexpected_response ||
      (is_final_check && reason && reason != caf::exit_reason::unreachable))
    actor_scheduler::fail_current_actor("clients run their checks",
                                        "it has ended with " + caf_hooks::print_error(system, reason));
}

} // namespace

void action_clients::run(node_cluster& cluster, const planned_request& action) {
  auto& application = cluster.own_actors();
  auto& rng = random_sources_.emplace_back(plan_.seed, first_action_rng_stream + action.number);
  spawn(
      application.scheduler(), action.client, fmt::format("action r{}", action.number),
      [this, &rng, node = application.entry_of(action.to)](caf::event_based_actor* client) {
        action_(client, node, rng, models_);
      },
      plan_.describes_actions ? &first_messages[action.number] : nullptr);
}

void action_clients::finish(node_cluster& cluster) {
  auto& application = cluster.own_actors();
  const auto wait = [&](const std::function<bool()>& condition, duration limit) {
    return cluster.run_until([&] { return !cluster.violations().empty() || condition(); },
                             cluster.now() + limit);
  };
  auto members = cluster.ids();
  std::erase_if(members, [&](replica_id id) { return !cluster.is_member(id); });
  const auto is_ready = [&](replica_id id) { return cluster.status(id).phase == node_phase::ready; };
  const auto has_finished = [&](const auto& client) {
    return application.scheduler().is_idle(*client.second);
  };
  wait([&] { return std::ranges::all_of(clients_, has_finished) && std::ranges::all_of(members, is_ready); },
       max_time_for_actions);
  if (!wait([] { return false; }, quiet_time) && final_check_) {
    std::vector<entry_point> nodes;
    nodes.reserve(members.size());
    for (const auto id : members)
      nodes.push_back(application.entry_of(id));
    const auto& checker = spawn(application.scheduler(), final_client, "final_check",
                                [this, nodes](auto* client) { final_check_(client, nodes, models_); });
    if (!wait([&] { return application.scheduler().is_idle(checker); }, max_time_for_final_check))
      cluster.internals().add_violation(
          fmt::format("the final check ends: after {} minutes, it still waits for a response or a timer",
                      max_time_for_final_check.count()));
  }
  application.stop();
}

actor_scheduler::process& action_clients::spawn(actor_scheduler& scheduler, replica_id client,
                                                std::string name,
                                                std::function<void(caf::event_based_actor*)> body,
                                                std::string* first_message) {
  auto& process = clients_[client];
  if (!process)
    process = &scheduler.add_process([client] { return to_string(client); });
  scheduler.run_as(*process, "run_chaos", [&] {
    const auto actor = scheduler.system().spawn(
        [](caf::event_based_actor* self, const decltype(body)& run) { run(self); }, std::move(body));
    scheduler.label(actor.id(), std::move(name), first_message);
    actor->attach_functor([&system = scheduler.system(), client](const caf::error& reason) {
      check_exit(system, reason, client == final_client);
    });
  });
  return *process;
}

} // namespace troupe::testkit::chaos
