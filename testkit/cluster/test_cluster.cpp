// Forwards to networked_cluster, so that a user's test compiles neither the simulator's headers nor CAF's.

#include "testkit/cluster/test_cluster.hpp"

#include "testkit/cluster/node/node_cluster.hpp"
#include "testkit/cluster/replica/course_cluster.hpp"

#include <algorithm>

namespace troupe::testkit {

namespace {

/// @param what  completes the error "only nodes have"
node_cluster& as_nodes(networked_cluster& cluster, std::string_view what = "this call", call_name call = {}) {
  auto* const nodes = dynamic_cast<node_cluster*>(&cluster);
  if (!nodes)
    throw_usage_error(
        call, fmt::format("only nodes have {}, but the option wire is wire_format::course_json", what));
  return *nodes;
}

/// @param reason  why nodes lack the call
course_cluster& as_course(networked_cluster& cluster, std::string_view reason, call_name call = {}) {
  auto* const replicas = dynamic_cast<course_cluster*>(&cluster);
  if (!replicas)
    throw_needs_course(reason, call);
  return *replicas;
}

/// Whether a replica is down, or a link between two is cut.
bool has_outage(networked_cluster& cluster) {
  return std::ranges::any_of(cluster.ids(), [&](replica_id from) {
    return !cluster.running(from) || std::ranges::any_of(cluster.ids(), [&](replica_id to) {
      return from != to && cluster.network().is_cut(from, to);
    });
  });
}

/// Whether requests wait for the first reply of all only because the test has given the cluster no time. A
/// minority that has had time may rightly stay silent, and so may a cluster whose messages the test holds.
bool has_had_no_time(networked_cluster& cluster) {
  const auto& requests = cluster.requests();
  if (std::ranges::any_of(requests, [](const auto& request) { return request.replied_at.has_value(); }) ||
      std::ranges::all_of(requests, [](const auto& request) { return request.outcome.has_value(); }) ||
      !cluster.network().held().empty())
    return false;
  const auto waited = cluster.now() - requests.front().sent_at;
  const bool awaits_first_leader =
      cluster.committed().empty() && waited < raft::options().election_timeout_max;
  return waited <= duration::zero() || (awaits_first_leader && !has_outage(cluster));
}

} // namespace

node_cluster& nodes_of(test_cluster& cluster, call_name call) {
  return as_nodes(cluster.internals(), "this call", call);
}

test_cluster::test_cluster(cluster_options options) {
  check_usage(options.wire == wire_format::node || options.wire == wire_format::course_json,
              "there is no such format", "option wire");
  if (options.trace_file.empty())
    options.trace_file = create_trace_in_directory(options.seed);
  if (options.wire == wire_format::node)
    cluster_ = std::make_unique<node_cluster>(cluster_setup{std::move(options)});
  else
    cluster_ = std::make_unique<course_cluster>(cluster_setup{std::move(options)});
}
test_cluster::~test_cluster() = default;

instant test_cluster::now() const { return cluster_->now(); }
wall_time test_cluster::true_wall_time() const { return cluster_->true_wall_time(); }
void test_cluster::run_for(duration interval) { cluster_->run_for(interval); }
void test_cluster::run_until(instant deadline) { cluster_->run_until(deadline); }
bool test_cluster::run_until(const std::function<bool()>& condition, instant deadline) {
  return cluster_->run_until(condition, deadline);
}
replica_id test_cluster::elect(duration timeout) { return cluster_->elect(timeout); }
void test_cluster::schedule_at(instant when, std::function<void()> callback) {
  check_deadline(when);
  cluster_->schedule_at(when, std::move(callback));
}

bool test_cluster::put(const std::string& key, const std::string& value) { return cluster_->put(key, value); }
std::optional<std::string> test_cluster::get(const std::string& key) { return cluster_->get(key); }
std::optional<std::string> test_cluster::execute(command cmd, duration timeout) {
  return cluster_->execute(std::move(cmd), timeout);
}
request_number test_cluster::submit(command cmd, replica_id client, replica_id to, retry_policy retry) {
  return cluster_->submit(std::move(cmd), client, to, retry);
}
void test_cluster::resend(request_number number, replica_id to) {
  as_course(*cluster_, "a node sends its requests again by itself").resend(number, to);
}
const tracked_request& test_cluster::request(request_number number) const {
  return cluster_->request(number);
}
const std::deque<tracked_request>& test_cluster::requests() const { return cluster_->requests(); }

void test_cluster::crash(replica_id id) { cluster_->crash(id); }
replica_id test_cluster::crash_leader() { return cluster_->crash_leader(); }
void test_cluster::shut_down(replica_id id) { cluster_->shut_down(id); }
void test_cluster::start(replica_id id) { cluster_->start(id); }
void test_cluster::restart(replica_id id, state_machine_factory make_state, std::uint32_t version) {
  as_nodes(*cluster_, "versions").restart(id, std::move(make_state), version);
}
void test_cluster::start_all() { cluster_->start_all(); }
void test_cluster::pause(replica_id id) { cluster_->pause(id); }
void test_cluster::resume(replica_id id) { cluster_->resume(id); }

void test_cluster::isolate(const std::vector<replica_id>& inside) { cluster_->isolate(inside); }
void test_cluster::reset_connections(replica_id id) {
  as_nodes(*cluster_, "connections").reset_connections(id);
}
void test_cluster::heal() { cluster_->heal(); }
network_links& test_cluster::network() { return cluster_->network(); }
void test_cluster::deliver(replica_id to, std::string bytes, instant when) {
  check_deadline(when);
  as_course(*cluster_, "the messages of nodes cannot be held or forged").deliver(to, std::move(bytes), when);
}

void test_cluster::set_storage_latency(replica_id id, duration latency) {
  cluster_->set_storage_latency(id, latency);
}
void test_cluster::wipe(replica_id id) { cluster_->wipe(id); }
void test_cluster::fail_write(replica_id id, std::size_t operations) { cluster_->fail_write(id, operations); }
void test_cluster::clear_disk_faults(replica_id id) { cluster_->clear_disk_faults(id); }

void test_cluster::crash_in_write(replica_id id, std::size_t operations) {
  cluster_->crash_in_write(id, operations);
}
void test_cluster::fail_reads(replica_id id) { cluster_->fail_reads(id); }
void test_cluster::shrink_disk(replica_id id, std::size_t free_segments) {
  cluster_->shrink_disk(id, free_segments);
}
void test_cluster::grow_disk(replica_id id) { cluster_->grow_disk(id); }
void test_cluster::flip_bit(replica_id id, std::uint64_t selector) { cluster_->flip_bit(id, selector); }
void test_cluster::zero_log_tail(replica_id id) { cluster_->zero_log_tail(id); }
disk_copy test_cluster::copy_disk(replica_id id) const {
  return std::make_shared<virtual_disk>(cluster_->copy_disk(id));
}
void test_cluster::restore_disk(replica_id id, const disk_copy& copy) {
  check_usage(copy != nullptr, "the copy is null");
  cluster_->restore_disk(id, copy->copy());
}

void test_cluster::set_call_times(replica_id id, call_times times) {
  as_nodes(*cluster_, "state machines that take time").set_call_times(id, times);
}

void test_cluster::set_clock_rate(replica_id id, std::int64_t rate) { cluster_->set_clock_rate(id, rate); }
void test_cluster::advance_clock(replica_id id, duration amount) { cluster_->advance_clock(id, amount); }
void test_cluster::set_clock_skew(replica_id id, std::chrono::milliseconds skew) {
  cluster_->set_clock_skew(id, skew);
}

void test_cluster::transfer_leadership(replica_id from, replica_id to) {
  cluster_->transfer_leadership(from, to);
}
void test_cluster::reconfigure(replica_id leader, raft::configuration new_members) {
  as_course(*cluster_, "the members of nodes change with add_node, wipe and remove_member")
      .reconfigure(leader, std::move(new_members));
}

replica_id test_cluster::add_node(replica_id namesake) {
  return as_nodes(*cluster_, "names").add_node(namesake);
}
reply test_cluster::remove_member(replica_id at, replica_id member) {
  return as_nodes(*cluster_).remove_member(at, member);
}
state_comparison test_cluster::compare_states(replica_id at) {
  return as_nodes(*cluster_).compare_states(at);
}
loaded_state test_cluster::load_directory(replica_id id) {
  return as_nodes(*cluster_, "directories of this kind").load_directory(id);
}

reply test_cluster::transfer_leadership(replica_id at, std::string_view to) {
  auto& nodes = as_nodes(*cluster_);
  return *nodes.await(nodes.begin_transfer(at, to)).reply;
}
reply test_cluster::with_state(replica_id at, state_function function, freshness wanted) {
  return as_nodes(*cluster_).with_state(at, std::move(function), wanted);
}
reply test_cluster::read_stale(replica_id at, const command& cmd) {
  return as_nodes(*cluster_, "stale reads").read_stale(at, cmd);
}
reply test_cluster::backup(replica_id at, const std::string& file) {
  return as_nodes(*cluster_).backup(at, file);
}
reply test_cluster::snapshot(replica_id at) { return as_nodes(*cluster_).snapshot(at); }
loaded_state test_cluster::load_backup(const std::string& file) const {
  return as_nodes(*cluster_, "backups").load_backup(file);
}
void test_cluster::on_status(std::function<void(replica_id, const node_status&)> callback) {
  as_nodes(*cluster_, "a status").on_status(std::move(callback));
}

const std::vector<replica_id>& test_cluster::ids() const { return cluster_->ids(); }
std::optional<replica_id> test_cluster::leader() const { return cluster_->leader(); }
bool test_cluster::running(replica_id id) const { return cluster_->running(id); }
node_status test_cluster::status(replica_id id) const { return as_nodes(*cluster_, "a status").status(id); }
bool test_cluster::paused(replica_id id) const { return cluster_->paused(id); }
bool test_cluster::has_converged() const { return cluster_->has_converged(); }
raft::configuration test_cluster::members(replica_id id) const { return cluster_->members(id); }
term_number test_cluster::term(replica_id id) const { return cluster_->core(id, "term").term(); }
log_index test_cluster::commit_index(replica_id id) const {
  return cluster_->core(id, "commit_index").commit_index();
}
state_machine& test_cluster::state(replica_id id) const { return cluster_->state(id).inner(); }
std::string test_cluster::value(replica_id id, std::string_view key) const {
  return cluster_->value(id, key);
}
std::uint64_t test_cluster::steps() const { return cluster_->steps(); }

const std::vector<std::string>& test_cluster::violations() const { return cluster_->violations(); }
std::vector<std::string> test_cluster::verify() {
  auto found = cluster_->verify();
  if (found.empty() && has_had_no_time(*cluster_))
    found.emplace_back("there is something to verify: the cluster has had no time to answer any request; "
                       "call run_until or run_for first");
  return found;
}
std::string test_cluster::describe_run() const { return cluster_->describe_run(); }
history::operations test_cluster::history() const { return cluster_->history(); }

const raft::core& test_cluster::core(replica_id id) const { return cluster_->core(id); }
const actors::router& test_cluster::router(replica_id id) const {
  return as_course(*cluster_, "only a course replica's router can be inspected").router(id);
}
networked_cluster& test_cluster::internals() { return *cluster_; }

} // namespace troupe::testkit
