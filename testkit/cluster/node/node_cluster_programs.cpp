// The programs that the machines of a node_cluster run, and the calls that upgrade them.

#include "protocol/typed/local.hpp"
#include "testkit/cluster/node/node_cluster.hpp"

#include <algorithm>

namespace troupe::testkit {

namespace {

state_machine_factory with_empty_locals(state_machine_factory make_state) {
  return [make = std::move(make_state)] {
    typed::new_locals locals;
    auto created = make();
    locals.clear();
    return created;
  };
}

} // namespace

/// Once the version has risen, a program may lack the code for the entries that a snapshot has replaced.
std::size_t node_cluster::add_program(state_machine_factory make_state, std::uint32_t version,
                                      call_name call) {
  check_usage(version > 0, "versions begin at 1", call);
  auto live = checked_factory(std::move(make_state), call);
  replay::program added{with_empty_locals(live), version};
  const event_loop::caller_scope scope(sim_.loop());
  initial_states_.push_back(added.make_state());
  if (!machines_.empty() && (is_restored_ || cluster_version() > first_version_))
    for (const auto id : ids())
      added.start = std::max(added.start, sim_.at(id).storage.durable.load().snapshot_index());
  programs_.push_back(std::move(added));
  live_factories_.push_back(std::move(live));
  return programs_.size() - 1;
}

void node_cluster::install(replica_id id, std::size_t program) {
  const auto version = programs_.at(program).version;
  if (std::exchange(machines_.at(id.value).program, program) != program)
    sim_.at(id).trace_fault(fmt::format("gets another program, of version {}", version));
  latest_program_ = program;
}

void node_cluster::restart(replica_id id, state_machine_factory make_state, std::uint32_t version) {
  sim_.loop().check_may_run();
  sim_.at(id);
  const auto program = add_program(std::move(make_state), version, "restart");
  shut_down(id);
  install(id, program);
  start(id);
}

std::uint32_t node_cluster::cluster_version() const {
  committed_members();
  return member_replay_->version();
}

/// Returns whether the node was right to stop.
bool node_cluster::on_older_program(replica_id id) {
  if (on_refusal_)
    sim_.schedule_at(now(), [this, id] { on_refusal_(id); });
  return program_of(id).version < cluster_version();
}

reply node_cluster::snapshot(replica_id at) {
  return *await(submit_admin(at, {actors::snapshot_call{}}, "snapshot")).reply;
}

} // namespace troupe::testkit
