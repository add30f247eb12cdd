#include "server/sim/server_process.hpp"

#include "actors/clock_lag.hpp"
#include "server/resp/node/user_directory.hpp"
#include "server/router/state_machine.hpp"
#include "server/store/limits/counted_heap.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::testkit {

namespace {

/// In entries. A divergence usually lasts, so a sample need not follow each entry.
constexpr std::uint64_t checksum_interval = 24;

} // namespace

server_process::server_process(server_cluster& cluster, machine& node)
    : cluster_(cluster), node_(node), machine_(cluster.machines_.at(node.id.value)),
      session_(fmt::format("{}{}.{}", cluster.session_prefix_, node.id.value, node.incarnation())),
      link_(cluster.peers_, node.id, machine_.name,
            {.on_event = std::bind_front(&server_process::on_link_event, this),
             .on_rejoin_response =
                 [this](const cluster::rejoin_response& response) {
                   drive([&] { lifecycle_->on_rejoin_response(response); });
                 },
             .on_send = [this](replica_id to,
                               const peer_message& message) { node_.check_message(to, message); },
             .on_bootstrap_response = std::bind_front(&server_process::on_bootstrap_response, this),
             .on_member_seen =
                 [this](const cluster::listed_member& member) {
                   drive([&] { lifecycle_->on_member_seen(member); });
                 },
             .send_to_shard = std::bind_front(&server_process::send_to_shard, this),
             .is_suspended = [this] { return node_.is_suspended(node_thread::raft); }}) {
  open_directory();
}

server_process::~server_process() {
  cluster_.sockets_.stop_listening(node_.id);
  if (disk().is_interrupted())
    link_.lose_power();
}

void server_process::serve() {
  serving_ = lifecycle_->node();
  cluster_.on_serving(node_, serving_->identity());
  auto setup = make_setup();
  auto& loop = sim_.loop().scheduler();
  try {
    server_.emplace(actors::server_loops{loop, loop, loop}, std::move(setup));
  } catch (...) {
    cluster_.sockets_.stop_listening(node_.id);
    throw;
  }
}

actors::server_setup server_process::make_setup() {
  const auto& identity = serving_->identity();
  const auto& settings = cluster_.settings_;
  const auto on_socket_event = [this](resp::socket_event event) {
    server_->receive(std::vector<resp::socket_event>{std::move(event)});
  };
  auto& log = node_.open_log(identity.cluster_name);
  if (machine_.has_list && !serving_->is_new())
    witness_.emplace(
        disk(), identity.cluster_name, cluster::position_report{stable_hash(session_, 0)},
        [](const auto& job) { job(); }, node_.make_host().fatal);
  actors::server_setup setup{
      .self = {identity.self, machine_.name, {}},
      .initial_members = identity.cluster,
      .session = session_,
      .sockets = &cluster_.sockets_.listen(node_.id, on_socket_event),
      .link = &link_,
      .disk = &log,
      .witness = witness_ ? &*witness_ : nullptr,
      .host = actors::with_clock_lag(node_.make_host(), disk()),
      .hooks = make_hooks(),
      .clients = {.name = machine_.name, .peer_port = site::peer_port, .is_durable = true},
      .raft = sim_.next_raft_options(),
      .commit_window_bytes = settings.commit_window_bytes,
      .after_step = std::bind_front(&server_process::after_step, this)};
  setup.raft.max_chunk_bytes = std::min(setup.raft.max_chunk_bytes, settings.max_chunk_bytes);
  setup.raft.max_append_bytes = std::min(setup.raft.max_append_bytes, settings.max_append_bytes);
  setup.clients.topology = settings.topology;
  setup.clients.certificates.auth_clients = resp::certificate_policy::mode::login; // see `virtual_sockets`
  setup.clients.write_window = settings.write_window;
  if (settings.advertises_hosts) {
    setup.clients.advertised.host = setup.clients.advertised_peer.host = cluster_.place().host_of(node_.id);
    setup.self.address = cluster_.place().peer_address(node_.id);
  }
  setup.host.wall_clock = [clock = std::move(setup.host.wall_clock), offset = settings.wall_clock_offset] {
    return wall_time{clock().ms + offset.count()};
  };
  setup.router.slot_chunk_bytes = settings.slot_chunk_bytes;
  setup.router.snapshots = {settings.snapshot_after_bytes, settings.snapshot_chunk_bytes};
  setup.router.snapshots.make_verifier = settings.make_snapshot_verifier;
  setup.router.request_timeout = settings.timeouts.request;
  setup.router.max_staleness = settings.timeouts.election;
  setup.router.response_window_bytes = settings.response_window_bytes;
  setup.router.max_client_reply_batch_bytes = settings.max_client_reply_batch_bytes;
  const auto set_if = [&](bool differs, std::string_view name, const auto& value) {
    if (differs)
      setup.router.initial_settings.push_back({std::string(name), fmt::to_string(value)});
  };
  std::string preferred;
  for (const auto node : settings.preferred_leaders)
    preferred += (preferred.empty() ? "" : " ") + cluster_.place().name_of(node);
  set_if(settings.max_memory > 0, "maxmemory", settings.max_memory);
  set_if(settings.max_request_memory > 0, "max-request-memory", settings.max_request_memory);
  set_if(settings.allows_stale_reads, "stale-reads", "yes");
  set_if(settings.max_script_time_ms > 0, "max-script-time-ms", settings.max_script_time_ms);
  set_if(settings.read_consistency == store::read_consistency::lease, store::read_consistency_setting,
         "lease");
  set_if(!preferred.empty(), store::preferred_leaders_setting, preferred);
  if (settings.node_memory > 0)
    setup.router.memory_limit = settings.node_memory + (std::uint64_t{node_.id.value} << 20);
  if (machine_.memory.limit > 0)
    setup.router.memory_limit = machine_.memory.limit;
  setup.router.max_overdraft = 0;
  setup.router.gauges = {.heap_bytes = store::counted_heap::bytes, .budget = &budget_};
  setup.router.min_view_allowance = settings.min_view_allowance;
  setup.router.checksum_interval = settings.checksum_interval;
  setup.cluster_name = identity.cluster_name;
  setup.router.gate = serving_->gate();
  setup.router.script_step_time = simulated_step_time;
  if (settings.scripts_take_time)
    setup.hooks.run_other_actors = [this] { return node_.keep_router_busy(actors::script_yield_interval); };
  if (settings.preferred_leader_delay)
    setup.router.preferred_leader_delay = *settings.preferred_leader_delay;
  setup.clients.busy_threshold_ms = settings.busy_threshold_ms;
  setup.router.max_cluster_version = machine_.version;
  return setup;
}

actors::server_hooks server_process::make_hooks() {
  actors::server_hooks hooks;
  hooks.on_requests = [this](const resp::request_batch& batch) {
    ++router_inputs_;
    const auto max_staleness = cluster_.settings_.timeouts.election * 9 / 8; // the node's clock may be slow
    if (node_.is_alive())
      cluster_.history_.on_requests(session_, batch, sim_.now(), max_staleness);
  };
  hooks.on_responses = [this](const resp::response_batch& batch) {
    if (!node_.is_alive())
      return;
    if (auto violation = cluster_.history_.on_responses(session_, batch); !violation.empty())
      sim_.add_violation(std::move(violation));
  };
  if (node_.incarnation() > 1 && !serving_->is_new())
    hooks.load_users = [this] { return machine_.saved_users; };
  hooks.on_users_changed = [this](const resp::user_directory& users) {
    if (node_.is_alive())
      machine_.saved_users = users.replicated();
  };
  hooks.router.on_applying = [this](const raft::entry* entry, std::size_t, bool) {
    if (entry == nullptr || !node_.is_alive())
      return;
    check_no_view_before_session(*entry);
    budget_.on_applying(entry->index);
  };
  hooks.router.load_time = std::bind_front(&virtual_budget::on_load, &budget_);
  hooks.router.apply_time = [this, last = log_index{}](const raft::entry& entry) mutable {
    const auto rate = static_cast<std::int64_t>(machine_.apply_rate);
    return rate == 0 || std::exchange(last, entry.index) == entry.index
               ? duration(0)
               : duration(std::chrono::seconds(raft::encoded_bytes(entry.payload))) / rate;
  };
  hooks.router.on_violation = [this](const char* invariant, const char* detail) {
    if (node_.is_alive())
      sim_.add_violation(fmt::format("{}: {}, on {}", invariant, detail, machine_.name));
  };
  add_lifecycle_hooks(hooks);
  return hooks;
}

void server_process::send_to_shard(cluster::to_shard envelope) {
  if (node_.is_alive() && machine_.has_list && cluster_.send_to_shard_)
    cluster_.send_to_shard_(
        node_.id, {serving_->identity().cluster_name, machine_.name, cluster_.place().peer_address(node_.id)},
        std::move(envelope));
}

std::uint64_t server_process::data_bytes() const {
  if (!server_ || !node_.is_alive() || !cluster_.running(node_.id))
    return 0;
  return state().loading() ? state().loading()->bytes : state().keyspace().used_bytes();
}

// ---- input from peers

void server_process::on_link_event(cluster::link_event event) {
  if (!server_)
    return drive([&] { lifecycle_->on_event(event, link_); });
  if (!node_.is_alive() || !machine_.has_list) // a lone node accepts no peers
    return;
  if (node_.is_suspended(node_thread::raft) || !socket_buffer_.empty()) {
    socket_buffer_.emplace_back(std::move(event), trace::current);
    return;
  }
  deliver(std::move(event));
}

void server_process::deliver(cluster::link_event event) {
  router_inputs_ += std::holds_alternative<raft::received>(event) ? 0 : 1;
  if (const auto* const received = std::get_if<raft::received>(&event))
    sim_.checks().leases.on_receive(node_.member, *received);
  else if (const auto* const closed = std::get_if<cluster::peer_disconnected>(&event))
    sim_.checks().leases.on_connection_closed(node_.member, closed->peer);
  std::vector<cluster::link_event> events;
  events.push_back(std::move(event));
  server_->receive(std::move(events));
}

void server_process::read_queued_input() {
  constexpr std::size_t events_per_read = 16;
  const auto& node = node_; // the server may crash while it runs, which destroys this object
  while (node.process() && !node.is_suspended(node_thread::raft) && !socket_buffer_.empty()) {
    for (std::size_t i = 0; i < events_per_read && !socket_buffer_.empty(); ++i) {
      const trace::context_scope arrival(socket_buffer_.front().second);
      deliver(std::move(socket_buffer_.front().first));
      socket_buffer_.pop_front();
    }
    sim_.loop().run_until_idle();
  }
}

// ---- checks

std::uint64_t server_process::checksum() const { return node_.is_router_busy() ? 0 : state().checksum(); }

void server_process::after_step(const raft::core& core, const raft::effects& effects) {
  node_.after_step(core, effects);
  if (!effects.install_snapshot)
    return;
  machine_.skipped.emplace_back(state().applied(), effects.install_snapshot->last_index);
  next_checksum_ = std::min(next_checksum_, effects.install_snapshot->last_index);
}

void server_process::on_idle() {
  if (!server_ || !node_.is_alive())
    return;
  check_mailboxes();
  if (state().loading()) // the keys are missing meanwhile
    return;
  if (state().applied() >= next_checksum_)
    sample_checksum();
}

void server_process::sample_checksum() {
  if (node_.is_router_busy()) // the state includes the writes of a script that has not ended
    return;
  if (!state().is_version_unsupported() && !state().loading())
    cluster_.history_.on_checksum(state().applied(), {node_.id, checksum(), state().keyspace().used_bytes()});
  next_checksum_ = state().applied() + checksum_interval;
}

/// If a view has made an entry crash the node, it must not do so again.
void server_process::check_no_view_before_session(const raft::entry& entry) {
  const auto& members = state().cluster();
  if (!state().keyspace().state().shared.views.empty() && members.find_by_session(session_) == nullptr &&
      !members.was_removed(node_.member))
    sim_.add_violation(
        fmt::format("a restart does less: {} applies entry {} beside a view before it has a session",
                    machine_.name, entry.index.value));
}

/// While the router stalls, the rest of the cluster keeps committing. Only credit bounds what Raft sends to
/// it.
void server_process::check_mailboxes() {
  constexpr std::size_t timers_and_role_changes = 32;
  const auto queued = server_->depths().router;
  const auto max_commits = cluster_.settings_.commit_window_bytes / raft::entry_overhead_bytes;
  if (queued == 0)
    router_inputs_ = 0;
  else if (queued > router_inputs_ + max_commits + timers_and_role_changes)
    sim_.add_violation(fmt::format("bounded mailboxes: {} messages are queued for the router of {}", queued,
                                   to_string(node_.id)));
}

} // namespace troupe::testkit
