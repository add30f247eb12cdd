// The members of a node_cluster: their names and addresses, and the calls that change them.

#include "actors/node/directory/stored_state.hpp"
#include "actors/node/problems.hpp"
#include "protocol/cluster/host_port.hpp"
#include "protocol/node_entries.hpp"
#include "testkit/cluster/node/simulated_node.hpp"

#include <algorithm>

namespace troupe::testkit {

namespace {

constexpr std::uint16_t first_port = 7100;

std::string address_of(replica_id machine) { return fmt::format("127.0.0.1:{}", first_port + machine.value); }

} // namespace

// ---- names and addresses

replica_id node_cluster::machine_at(const std::string& address) const {
  return ids().at(parse_host_port(address).value().port - first_port);
}

/// A node lists every name that exists when it starts, at the newest machine that has it.
actors::node_identity node_cluster::identity_of(replica_id id) const {
  std::map<std::string, replica_id> listed;
  for (const auto other : machines_[id.value].lists_only_founders ? sim_.options().members->voters : ids())
    listed[machines_[other.value].name] = other;
  actors::node_identity identity{std::string(application), machines_[id.value].name, {}};
  identity.version = program_of(id).version;
  identity.program = machines_[id.value].program + 1;
  listed[identity.name] = id;
  for (const auto& [name, other] : listed)
    identity.listed.push_back({name, address_of(other)});
  return identity;
}

std::vector<cluster::initial_member> node_cluster::founders() const {
  std::vector<cluster::initial_member> all;
  for (const auto id : sim_.options().members->voters)
    all.push_back({id, to_string(id), address_of(id), first_version_});
  return all;
}

// ---- checks

void node_cluster::on_has_id(machine& host, const disk::log_identity& identity) {
  const auto& name = machines_[host.id.value].name;
  if (std::exchange(host.member, identity.self) != identity.self && to_string(identity.self) != name)
    sim_.trace().event("name", to_string(identity.self), name);
  machines_[host.id.value].cluster_name = identity.cluster_name;
  for (const auto& other : machines_)
    if (!other.cluster_name.empty() && other.cluster_name != identity.cluster_name)
      sim_.add_violation(fmt::format("one cluster is founded: {} belongs to {}, but {} to {}", name,
                                     identity.cluster_name, other.name, other.cluster_name));
  const std::pair directory(host.id, host.storage.disk_count);
  if (id_owners_.try_emplace({identity.cluster_name, identity.self}, directory).first->second != directory)
    sim_.add_violation(fmt::format("ids are never reused: {} has a new directory and the old id {}", name,
                                   to_string(identity.self)));
}

bool node_cluster::on_fatal(machine& host, const std::string& reason) {
  machines_[host.id.value].stop_reason = reason;
  if (reason.starts_with(actors::node_has_left))
    return has_left(host.id);
  if (reason.find(actors::program_is_older) != reason.npos)
    return on_older_program(host.id);
  if (reason.find(actors::replies_differ) != reason.npos)
    return expects_mistake_;
  if (reason.find("lacks entries that this node had acknowledged") != reason.npos)
    return sim_.checks().has_lost_storage(host.member);
  // Without a log, a node cannot wait for space.
  return !host.actors() && host.storage.is_small();
}

/// Writes still go through the sessions, which decide whether a removal is executed.
const actors::node_members& node_cluster::committed_members() const {
  if (!member_replay_)
    member_replay_.emplace(actors::make_key_value_store).set_founders(founders());
  for (const auto& log = sim_.committed(); next_member_entry_ < log.size() && log[next_member_entry_];
       ++next_member_entry_) {
    const auto& entry = *log[next_member_entry_];
    auto write = decode_node_request(entry);
    if (!write) {
      member_replay_->apply_control_entry(entry);
      continue;
    }
    if (!write->admin.value)
      write->command = {"DEL", "k"};
    member_replay_->apply_write(*write, entry);
  }
  return member_replay_->members();
}

// ---- calls

replica_id node_cluster::add_node(replica_id namesake) {
  if (namesake != no_replica)
    sim_.at(namesake);
  const auto id = sim_.add_machine().id;
  machines_.push_back(
      {namesake == no_replica ? to_string(id) : machines_[namesake.value].name, latest_program_});
  start(id);
  return id;
}

std::shared_ptr<const node_cluster::admin_call>
node_cluster::submit_admin(replica_id at, actors::submission request, call_name call, reply_callback on_reply,
                           std::shared_ptr<admin_call> result) {
  sim_.controlled(at, call);
  if (!sim_.is_alive(at))
    throw_usage_error(call, fmt::format("{} is down, so nothing can be submitted there", to_string(at)));
  node_at(at)->submit_admin(std::move(request), result, std::move(on_reply));
  return result;
}

/// A node answers at its timeout, unless it is paused.
node_cluster::admin_call node_cluster::await(const std::shared_ptr<const admin_call>& result,
                                             call_name call) {
  if (run_until([&] { return result->reply.has_value(); },
                sim_.loop().deadline_after(request_timeout_ + default_timeout, call)))
    return *result;
  return {reply{outcome::unknown, "the node has not answered"}};
}

std::shared_ptr<const node_cluster::admin_call> node_cluster::begin_removal(replica_id at, replica_id member,
                                                                            call_name call) {
  sim_.at(member, call);
  return submit_admin(at, {troupe::remove_member{machines_[member.value].name}}, call);
}

state_comparison node_cluster::compare_states(replica_id at) {
  auto [answer, comparison, unused] = await(submit_admin(at, {troupe::compare_states{}}, "compare_states"));
  if (answer->outcome != outcome::ok)
    comparison.problem = std::move(answer->value);
  return comparison;
}

loaded_state node_cluster::load_directory(replica_id id) {
  sim_.at(id).check_is_down();
  auto files = sim_.at(id).storage.disk->copy();
  return actors::load_stored_state(files, application, program_of(id).make_state);
}

} // namespace troupe::testkit
