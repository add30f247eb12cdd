// Forwards to a client_cluster, so that a user's test compiles neither the simulator's headers nor CAF's.

#include "testkit/cluster/test_cluster.hpp"

#include "testkit/cluster/node/simulated_application.hpp"
#include "testkit/cluster/replica/course_cluster.hpp"

#include <algorithm>

namespace troupe::testkit {

namespace {

/// Whether a replica is down, or a link between two is cut.
bool has_outage(cluster_controls& cluster) {
  return std::ranges::any_of(cluster.ids(), [&](replica_id from) {
    return !cluster.running(from) || std::ranges::any_of(cluster.ids(), [&](replica_id to) {
      return from != to && cluster.network().is_cut(from, to);
    });
  });
}

/// Whether requests wait for the first reply of all only because the test has given the cluster no time. A
/// minority that has had time may rightly stay silent, and so may a cluster whose messages the test holds.
bool has_had_no_time(test_cluster& cluster) {
  const auto& requests = cluster.requests();
  if (std::ranges::any_of(requests, [](const auto& request) { return request.replied_at.has_value(); }) ||
      std::ranges::all_of(requests, [](const auto& request) { return request.outcome.has_value(); }) ||
      !cluster.network().held().empty())
    return false;
  const auto waited = cluster.now() - requests.front().sent_at;
  const bool awaits_first_leader =
      cluster.internals().committed().empty() && waited < raft::options().election_timeout_max;
  return waited <= duration::zero() || (awaits_first_leader && !has_outage(cluster));
}

} // namespace

std::optional<reply> reply_of(const tracked_request& request) {
  if (request.reply)
    return reply{outcome::ok, request.reply->value.value_or(""), request.mid, request.reply->index};
  if (request.outcome)
    return reply{*request.outcome, request.problem, request.mid};
  return std::nullopt;
}

client_cluster& clients_of(test_cluster& cluster) { return *cluster.cluster_; }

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

bool test_cluster::put(const std::string& key, const std::string& value) { return cluster_->put(key, value); }
std::optional<std::string> test_cluster::get(const std::string& key) { return cluster_->get(key); }
std::optional<std::string> test_cluster::execute(command cmd, duration timeout) {
  return cluster_->execute(std::move(cmd), timeout);
}
request_number test_cluster::submit(command cmd, replica_id client, replica_id to, retry_policy retry) {
  return cluster_->submit(std::move(cmd), client, to, retry);
}
request_number test_cluster::submit(command cmd, reply_callback on_reply, replica_id client, replica_id to) {
  return cluster_->submit(std::move(cmd), std::move(on_reply), client, to);
}
void test_cluster::resend(request_number number, replica_id to) {
  cluster_->replicas("a node sends its requests again by itself").resend(number, to);
}
const tracked_request& test_cluster::request(request_number number) const {
  return cluster_->request(number);
}
const std::deque<tracked_request>& test_cluster::requests() const { return cluster_->requests(); }

void test_cluster::restart(replica_id id, state_machine_factory make_state, std::uint32_t version) {
  cluster_->nodes("versions").restart(id, std::move(make_state), version);
}
void test_cluster::reset_connections(replica_id id) { cluster_->nodes("connections").reset_connections(id); }
void test_cluster::deliver(replica_id to, std::string bytes, instant when) {
  check_deadline(when);
  cluster_->replicas("the messages of nodes cannot be held or forged").deliver(to, std::move(bytes), when);
}
void test_cluster::set_call_times(replica_id id, call_times times) {
  cluster_->nodes("state machines that take time").set_call_times(id, times);
}
void test_cluster::reconfigure(replica_id leader, raft::configuration new_members) {
  cluster_->replicas("the members of nodes change with add_node, wipe and remove_member")
      .internals()
      .reconfigure(leader, std::move(new_members));
}

replica_id test_cluster::add_node(replica_id namesake) { return cluster_->nodes("names").add_node(namesake); }
reply test_cluster::remove_member(replica_id at, replica_id member) {
  auto& nodes = cluster_->nodes();
  return *nodes.await(nodes.begin_removal(at, member)).reply;
}
state_comparison test_cluster::compare_states(replica_id at) { return cluster_->nodes().compare_states(at); }
loaded_state test_cluster::load_directory(replica_id id) {
  return cluster_->nodes("directories of this kind").load_directory(id);
}

reply test_cluster::transfer_leadership(replica_id at, std::string_view to) {
  auto& nodes = cluster_->nodes();
  return *nodes.await(nodes.begin_transfer(at, to)).reply;
}
reply test_cluster::with_state(replica_id at, state_function function, freshness wanted) {
  return cluster_->nodes().with_state(at, std::move(function), wanted);
}
void test_cluster::with_state(replica_id at, state_function function, reply_callback on_reply,
                              freshness wanted) {
  check_usage(on_reply != nullptr, "the callback is empty");
  cluster_->nodes().with_state(at, std::move(function), wanted, std::move(on_reply));
}
reply test_cluster::read_stale(replica_id at, const command& cmd) {
  auto& nodes = cluster_->nodes("stale reads");
  return *nodes.await(nodes.begin_stale_read(at, cmd)).reply;
}
void test_cluster::read_stale(replica_id at, const command& cmd, reply_callback on_reply) {
  check_usage(on_reply != nullptr, "the callback is empty");
  cluster_->nodes("stale reads").begin_stale_read(at, cmd, std::move(on_reply));
}
reply test_cluster::backup(replica_id at, const std::string& file) {
  return cluster_->nodes().backup(at, file);
}
reply test_cluster::snapshot(replica_id at) { return cluster_->nodes().snapshot(at); }
loaded_state test_cluster::load_backup(const std::string& file) const {
  return cluster_->nodes("backups").load_backup(file);
}
void test_cluster::on_status(std::function<void(replica_id, const node_status&)> callback) {
  cluster_->nodes("a status").on_status(std::move(callback));
}

caf::actor_system& test_cluster::actor_system() {
  return cluster_->nodes("actors of your own").own_actors().scheduler().system();
}
const entry_point& test_cluster::entry_of(replica_id id) {
  return cluster_->nodes("actors of your own", "gateway").own_actors().entry_of(id);
}

node_status test_cluster::status(replica_id id) const { return cluster_->nodes("a status").status(id); }
node_metrics test_cluster::metrics(replica_id id) const { return cluster_->nodes("metrics").metrics(id); }
state_machine& test_cluster::state(replica_id id) const { return cluster_->state(id).inner(); }
std::string test_cluster::value(replica_id id, std::string_view key) const {
  return cluster_->value(id, key);
}

std::vector<std::string> test_cluster::verify() {
  auto found = cluster_->verify();
  if (found.empty() && has_had_no_time(*this))
    found.emplace_back("there is something to verify: the cluster has had no time to answer any request; "
                       "call run_until or run_for first");
  return found;
}
history::operations test_cluster::history() const { return cluster_->history(); }

const actors::router& test_cluster::router(replica_id id) const {
  return cluster_->replicas("only a course replica's router can be inspected").router(id);
}
simulation& test_cluster::internals() const { return cluster_->internals(); }

} // namespace troupe::testkit
