#include "testkit/cluster/cluster_controls.hpp"

#include "testkit/cluster/simulation/simulation.hpp"

#include <algorithm>

namespace troupe::testkit {

namespace {

void check_operations(std::size_t operations, call_name call = {}) {
  check_range("the number of operations", operations, 1, UINT32_MAX, call);
}

} // namespace

// ---- time

instant cluster_controls::now() const { return internals().now(); }
wall_time cluster_controls::true_wall_time() const { return virtual_clock().wall(now()); }
void cluster_controls::run_for(duration interval) { run_until(internals().loop().deadline_after(interval)); }
void cluster_controls::run_until(instant deadline) { internals().loop().run_until(deadline); }
bool cluster_controls::run_until(const std::function<bool()>& condition, instant deadline) {
  return internals().loop().run_until(condition, deadline);
}

replica_id cluster_controls::elect(duration timeout) {
  auto& sim = internals();
  const auto deadline = sim.loop().deadline_after(timeout);
  if (!run_until([&] { return sim.established_leader().has_value(); }, deadline))
    return no_replica;
  const auto elected = *leader();
  sim.program().await_followers(elected, deadline);
  return elected;
}

void cluster_controls::schedule_at(instant when, std::function<void()> callback) {
  check_deadline(when);
  internals().schedule_at(when, std::move(callback));
}

// ---- processes and the network

void cluster_controls::crash(replica_id id) { internals().at(id).crash(); }
void cluster_controls::shut_down(replica_id id) { internals().at(id).shut_down(); }
void cluster_controls::start(replica_id id) { internals().at(id).start(); }
void cluster_controls::pause(replica_id id) { internals().at(id).pause(); }
void cluster_controls::resume(replica_id id) { internals().at(id).resume(); }

replica_id cluster_controls::crash_leader() {
  internals().loop().check_may_control();
  const auto leader_id = leader();
  check_usage(leader_id.has_value(), "there is no leader; call elect first");
  crash(*leader_id);
  return *leader_id;
}

void cluster_controls::start_all() {
  internals().loop().check_may_run();
  for (const auto id : ids())
    start(id);
}

void cluster_controls::isolate(const std::vector<replica_id>& inside) {
  internals().network().isolate(inside, ids());
}
network_links& cluster_controls::network() { return internals().links(); }

// ---- storage

void cluster_controls::set_storage_latency(replica_id id, duration latency) {
  internals().at(id).set_storage_latency(latency);
}

void cluster_controls::wipe(replica_id id) {
  auto& host = internals().at(id);
  host.check_is_down();
  internals().program().wipe_disk(host);
}

void cluster_controls::fail_write(replica_id id, std::size_t operations) {
  auto& storage = internals().at(id).storage;
  check_operations(operations);
  if (storage.disk)
    return storage.disk->fail_at(operations, "Input/output error");
  check_usage(operations == 1 && running(id),
              "without the option durable, only the next write of a running replica can fail");
  storage.fault = machine_storage::write_fault::next_fails;
}

void cluster_controls::clear_disk_faults(replica_id id) {
  auto& storage = internals().controlled(id).storage;
  if (storage.fault == machine_storage::write_fault::next_fails)
    storage.fault = machine_storage::write_fault::none;
  if (!storage.disk)
    return;
  if (storage.has_lost_power() || storage.has_failed())
    crash(id); // the crash is already scheduled for this instant
  storage.disk->clear_faults();
}

void cluster_controls::crash_in_write(replica_id id, std::size_t operations) {
  auto& host = internals().at(id);
  auto& files = host.storage.files();
  check_operations(operations);
  files.interrupt(operations, [&host] {
    host.trace_fault("its power fails during a write");
    host.defer_crash();
  });
}

void cluster_controls::fail_reads(replica_id id) { internals().at(id).storage.files().fail_reads(); }

void cluster_controls::shrink_disk(replica_id id, std::size_t free_segments) {
  auto& files = internals().at(id).storage.files();
  const auto free_bytes = std::min<std::size_t>(free_segments, UINT32_MAX) * small_segments.segment_bytes;
  files.set_capacity(std::min(files.capacity(), files.used_bytes() + free_bytes));
  internals().at(id).trace_conditions();
}

void cluster_controls::grow_disk(replica_id id) {
  internals().at(id).storage.files().set_capacity(disk::unlimited_bytes);
  internals().at(id).trace_conditions();
}

void cluster_controls::flip_bit(replica_id id, std::uint64_t selector) {
  check_usage(internals().at(id).try_flip_bit(selector, "flip_bit"),
              "the log is empty, unreadable or already damaged");
}

void cluster_controls::zero_log_tail(replica_id id) {
  check_usage(internals().at(id).try_zero_log_tail("zero_log_tail"),
              "the log was not closed by shut_down, or is empty, unreadable or already damaged");
}

disk_copy cluster_controls::copy_disk(replica_id id) const {
  return std::make_shared<virtual_disk>(internals().at(id).storage.files().copy());
}

void cluster_controls::restore_disk(replica_id id, const disk_copy& copy) {
  check_usage(copy != nullptr, "the copy is null");
  internals().at(id).restore_disk(copy->copy());
}

// ---- clocks and leadership

void cluster_controls::set_clock_rate(replica_id id, std::int64_t rate) {
  check_clock_rate(rate);
  auto& host = internals().at(id);
  host.clock.set_rate(rate, now());
  internals().trace().condition("clock rate of " + host.traced_name(),
                                rate == 1'000'000 ? ""
                                                  : fmt::format("{:g} %", static_cast<double>(rate) / 1e4));
}

void cluster_controls::advance_clock(replica_id id, duration amount) {
  internals().at(id).advance_clock(amount);
}

void cluster_controls::set_clock_skew(replica_id id, std::chrono::milliseconds skew) {
  check_duration("the skew", skew, -max_clock_error, max_clock_error);
  internals().at(id).clock.skew = skew;
  internals().at(id).trace_conditions();
}

void cluster_controls::transfer_leadership(replica_id from, replica_id to) {
  auto& sim = internals();
  check_usage(sim.at(to).member != no_replica, "the target has not joined the cluster");
  if (from != to || leader() != to)
    sim.require_acceptance(from, [&] { sim.try_transfer_leadership(from, to); });
}

// ---- inspection

const std::vector<replica_id>& cluster_controls::ids() const { return internals().ids(); }
std::optional<replica_id> cluster_controls::leader() const { return internals().leader(); }
bool cluster_controls::running(replica_id id) const { return internals().at(id).actors() != nullptr; }
bool cluster_controls::paused(replica_id id) const { return internals().at(id).is_paused(); }

bool cluster_controls::has_converged() const {
  const auto& program = internals().program();
  auto remaining = ids();
  std::erase_if(remaining, [&](replica_id id) { return program.has_left(id); });
  return internals().have_converged(remaining) &&
         std::ranges::none_of(remaining, [&](replica_id id) { return program.is_applying(id); });
}

raft::configuration cluster_controls::members(replica_id id) const {
  const auto& seen = internals().checks().invariants;
  const auto member = internals().at(id).member;
  if (!seen.has_observed(member))
    throw_usage_error("members", fmt::format("{} has not run as a member yet", to_string(id)));
  return seen.members_of(member);
}

term_number cluster_controls::term(replica_id id) const {
  return internals().at(id).running_actors().core().term();
}
log_index cluster_controls::commit_index(replica_id id) const {
  return internals().at(id).running_actors().core().commit_index();
}
std::uint64_t cluster_controls::steps() const { return internals().steps(); }
const std::vector<std::string>& cluster_controls::violations() const { return internals().violations(); }
std::string cluster_controls::describe_run() const { return internals().describe_run(); }
const raft::core& cluster_controls::core(replica_id id) const {
  return internals().at(id).running_actors().core();
}

} // namespace troupe::testkit
