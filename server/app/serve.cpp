#include "server/app/serve.hpp"

#include "actors/clock_lag.hpp"
#include "actors/disk/posix_file_system.hpp"
#include "actors/net/actor_thread.hpp"
#include "app/any_storage.hpp"
#include "app/command_line.hpp"
#include "app/version.hpp"
#include "server/actors/server.hpp"
#include "server/app/lifecycle_driver.hpp"
#include "server/app/monitoring/process_stats.hpp"
#include "server/app/monitoring/recording.hpp"
#include "server/app/monitoring/restart_check.hpp"
#include "server/app/process/listeners.hpp"
#include "server/app/process/process_services.hpp"
#include "server/app/process/queue_limits.hpp"
#include "server/app/process/resources.hpp"
#include "server/app/process/shutdown_latch.hpp"
#include "server/app/process/timer_threads.hpp"
#include "server/app/saved_pops_file.hpp"
#include "server/app/security/saved_users.hpp"
#include "server/common/crash_report.hpp"
#include "server/peer/tcp_transport.hpp"
#include "server/resp/limits.hpp"
#include "server/resp/server_state.hpp"

#include <boost/asio/post.hpp>
#include <boost/asio/signal_set.hpp>
#include <fmt/format.h>

#include <random>

namespace troupe::app {

namespace {

using actors::log_level;

constexpr std::size_t mebibyte = 1 << 20;

/// Returns a session id: unique per incarnation, and short because every log entry contains it.
std::string new_session() {
  constexpr std::string_view alphabet = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz-_";
  std::random_device random;
  std::string session;
  for (int n = 0; n < 8; ++n)
    session += alphabet[random() % alphabet.size()];
  return session;
}

router::options router_options(const server_arguments& arguments, const cluster::forming_gate& gate) {
  const auto& timeouts = arguments.timeouts;
  // Without a disk, the whole log is in memory, and compacting it is free.
  const bool has_disk = !arguments.data_dir.empty();
  const auto memory_limit = process_memory_limit();
  const auto client_memory = arguments.clients.max_client_memory; // 0 if it is unlimited, or a percentage
  auto window = router::options{}.backpressure_window;
  window.bytes = queue_limits_for(memory_limit).window;
  return {.snapshots = {.snapshot_after_bytes = (has_disk ? 64 : 4) * mebibyte, .needs_data = has_disk},
          .backpressure_window = window,
          .request_timeout = timeouts.request,
          .retransmit_timeout = std::max<duration>(router::options{}.retransmit_timeout, timeouts.election),
          .max_client_reply_batch_bytes = resp::output_hard_limit,
          .max_reply_batch_bytes = client_memory > 0 ? client_memory : default_client_memory(memory_limit),
          .initial_settings = arguments.initial_settings,
          .gate = gate,
          .checksum_interval = std::chrono::seconds(arguments.checksum_interval_s),
          .gauges = process_gauges(),
          .memory_limit = memory_limit,
          .max_staleness = timeouts.election};
}

raft::options raft_options(const server_arguments& arguments) {
  const auto queues = queue_limits_for(process_memory_limit());
  auto options = router::server_raft_options(arguments.timeouts);
  options.max_inflight_bytes = queues.inflight;
  options.max_uncommitted_bytes = queues.uncommitted;
  return options;
}

bool is_sharded(const server_arguments& args) { return args.clients.topology == resp::topology::sharded; }

/// Whether remote clients have to authenticate.
bool is_protected(const server_arguments& args) {
  return !args.clients.password.empty() || (args.tls && !args.tls->ca.empty());
}

enum class stop_reason : unsigned char {
  signal,
  data_loss,
  original_found,
  // The last two need `--rejoin-after-removal`. Without it, the router ends the process.
  removed_while_running,
  removed_before_start,
};

bool is_removal_notice(const cluster::link_event& event) {
  const auto* const received = std::get_if<cluster::from_peer>(&event);
  return received != nullptr && std::holds_alternative<cluster::removed_notice>(received->message);
}

/// All components of a node, declared in dependency order. The calling thread runs the client sockets, the
/// client network actor and the router. Raft, the log store and the peers have their own, so that a slow
/// command does not delay heartbeats.
class running_server {
 public:
  running_server(server_arguments args, disk::serving_node node, process_services& services);
  /// Runs until the node stops.
  stop_reason run();
  /// The arguments that reopen the same directory on the same client and peer ports.
  server_arguments restart_arguments() const;

 private:
  /// Runs `record` on the data directory, if there is one. Returns the text of a disk error, if any.
  template <class Record>
  std::optional<std::string> update_directory(const Record& record);
  void listen_for_peers();
  void listen_for_clients();
  cluster::peer_info describe_self() const;
  actors::server_setup setup();
  actors::server_hooks hooks();
  bool has_directory() const { return !arguments_.data_dir.empty(); }
  void on_peer_events(std::vector<cluster::link_event> events);
  bool refuse_new_member(const cluster::link_event& event);
  void record_trace(duration length, const recording::member_names& names,
                    const recording::done_callback& on_done);
  cluster::restart_obstacle find_restart_obstacle();
  void on_status(resp::server_state& clients);
  void on_members_changed(std::vector<cluster::peer_info> members);
  void on_data_loss(replica_id member, const std::string& evidence);
  std::string describe_exception(const std::exception& error);
  void on_removed();
  void on_script_stall();
  void on_users_changed(const resp::user_directory& users);
  void log_startup();
  void log_leader(const resp::cluster_status& status);
  void warn_without_password(const store::user_table& users);
  void run_loops();
  void drain_clients(stop_reason reason);
  void shut_down();

  server_arguments arguments_;
  process_services& services_;
  const actors::host& host_ = services_.host();
  trace::recorder recorder_; ///< active only during TROUPE TRACE; must outlive the actors
  actors::loop_scheduler client_actors_{actors::time_source::real};
  actors::event_loop loop_{client_actors_};
  net::actor_thread consensus_;
  bool is_running_ = false;    ///< destructors still run queued handlers, which must not use the actors
  bool has_lost_data_ = false; ///< belongs to the consensus thread
  bool has_caught_up_ = false;
  std::optional<stop_reason> drain_reason_;
  peer::tcp_transport transport_;
  disk::serving_node node_;
  const disk::log_identity& identity_ = node_.identity();
  // The threads of the storage use these two.
  std::optional<disk::posix_file_system> witness_files_;
  std::optional<actors::rollback_witness> witness_; ///< absent unless there are peers
  any_storage storage_;
  std::jthread pruner_ = start_history_pruner(arguments_.data_dir, arguments_.retention, host_);
  restart_check restart_check_{arguments_, host_};
  store::user_table_ptr saved_users_ =
      arguments_.data_dir.empty() ? nullptr : load_users(arguments_.data_dir);
  recording recording_{loop_.io(), recorder_, arguments_.data_dir};
  net::tcp_sockets sockets_;
  std::uint16_t sentinel_port_ = 0;
  net::http_server* const http_ = services_.http(); ///< may be null
  std::string logged_leader_;
  bool lacks_password_ = false;
  std::shared_ptr<actors::running_script> script_ = std::make_shared<actors::running_script>();
  std::jthread stall_guard_ = start_script_stall_guard(*script_, [this] { on_script_stall(); });
  std::optional<actors::server> server_;
  asio::signal_set signals_{loop_.io(), SIGTERM, SIGINT};
};

running_server::running_server(server_arguments args, disk::serving_node node, process_services& services)
    : arguments_(std::move(args)), services_(services),
      transport_(consensus_.io(), services_.peer_tls(),
                 {std::bind_front(&running_server::on_peer_events, this),
                  std::bind_front(host_.log, log_level::info)}),
      node_(std::move(node)), storage_(arguments_.data_dir, identity_, host_,
                                       disk::background_storage::sync_mode::adaptive, arguments_.retention),
      sockets_(loop_.io(), identity_.self, arguments_.clients.max_clients,
               std::bind_front(host_.log, log_level::warning)) {
  const auto queues = queue_limits_for(process_memory_limit());
  transport_.limit_send_queues(queues.send_queue);
  sockets_.set_budget(*process_gauges().budget);
  if (arguments_.clients.certificates.is_required())
    sockets_.expect_certificates();
  listen_for_peers();
  listen_for_clients();
  transport_.set_identity({identity_.cluster_name, identity_.self, arguments_.clients.name});
  transport_.on_original_found([this] {
    asio::post(loop_.io(), [this] {
      if (is_running_)
        drain_clients(stop_reason::original_found);
    });
  });
  if (is_sharded(arguments_))
    transport_.enable_shards({.total_queue_bytes = queues.to_shards});
  if (!arguments_.initial_cluster.empty())
    witness_.emplace(witness_files_.emplace(arguments_.data_dir, disk::posix_file_system::access::unlocked),
                     identity_.cluster_name, cluster::position_report{transport_.incarnation()},
                     storage_.side_job_runner(), host_.fatal);
  auto& clients = client_actors_;
  // A node without a disk never has peers, and saves two thread switches per request.
  auto& consensus = arguments_.data_dir.empty() ? clients : consensus_.actors();
  server_.emplace(actors::server_loops{clients, clients, consensus}, setup());
  is_running_ = true;
  use_listed_addresses(transport_, arguments_, host_, storage_.job_runner());
  log_startup();
}

void running_server::on_peer_events(std::vector<cluster::link_event> events) {
  if (!is_running_)
    return;
  if (arguments_.rejoins_after_removal && std::erase_if(events, is_removal_notice) > 0)
    asio::post(loop_.io(), [this] { on_removed(); });
  if (arguments_.initial_cluster.empty())
    std::erase_if(events, std::bind_front(&running_server::refuse_new_member, this));
  server_->receive(std::move(events));
}

/// A shard of one node has a peer port only for the other shards. Returns whether the event was such a
/// request.
bool running_server::refuse_new_member(const cluster::link_event& event) {
  const auto* const joiner = std::get_if<cluster::bootstrap_requested>(&event);
  if (joiner != nullptr)
    transport_.respond_to_bootstrap(
        {joiner->request.directory, joiner->request.epoch,
         cluster::cluster_exists{.cluster = identity_.cluster_name,
                                 .refusal = "that node is alone: restart it with --initial-cluster"}});
  return joiner != nullptr;
}

void running_server::on_removed() {
  if (is_running_)
    drain_clients(has_caught_up_ ? stop_reason::removed_while_running : stop_reason::removed_before_start);
}

server_arguments running_server::restart_arguments() const {
  auto arguments = arguments_;
  arguments.peer_port = transport_.port();
  return arguments;
}

void running_server::listen_for_peers() {
  if (arguments_.has_peer_port())
    app::listen_for_peers(transport_, arguments_);
  arguments_.clients.peer_port = transport_.port();
}

/// The address is empty if only the peers know it.
cluster::peer_info running_server::describe_self() const {
  const auto port = arguments_.clients.peer_port;
  const auto peer = arguments_.clients.advertised_peer.with_defaults({.port = port});
  return {identity_.self, arguments_.clients.name, peer.host.empty() || port == 0 ? "" : to_string(peer)};
}

actors::server_setup running_server::setup() {
  auto host = actors::with_clock_lag(host_, arguments_.data_dir, storage_.job_runner());
  host.recorder = &recorder_;
  host.describe_exception = std::bind_front(&running_server::describe_exception, this);
  // Otherwise the dashboard serves only local clients, and the peers are remote.
  const bool peers_reach_http = http_ && (is_protected(arguments_) || !arguments_.peer_tls);
  return {.self = describe_self(),
          .initial_members = identity_.cluster,
          .session = new_session(),
          .sockets = &sockets_,
          .link = &transport_,
          .disk = &storage_.get(),
          .witness = witness_ ? &*witness_ : nullptr,
          .host = std::move(host),
          .hooks = hooks(),
          .script = script_,
          .clients = arguments_.clients,
          .sentinel_port = arguments_.advertised_sentinel_port.value_or(sentinel_port_),
          .http_port =
              peers_reach_http ? arguments_.advertised_http_port.value_or(http_->port()) : std::uint16_t{0},
          .cluster_name = identity_.cluster_name,
          .raft = raft_options(arguments_),
          .router = router_options(arguments_, node_.gate())};
}

actors::server_hooks running_server::hooks() {
  return {.on_status = std::bind_front(&running_server::on_status, this),
          .load_users = [this] { return node_.is_new() ? store::user_table::initial() : saved_users_; },
          .on_users_changed = std::bind_front(&running_server::on_users_changed, this),
          .on_drained = [this] { loop_.stop(); },
          .on_data_loss = std::bind_front(&running_server::on_data_loss, this),
          .router = {.on_applying = common::set_applying_entry,
                     .on_members_changed = std::bind_front(&running_server::on_members_changed, this),
                     .read_process_stats = read_process_stats,
                     .find_restart_obstacle = std::bind_front(&running_server::find_restart_obstacle, this),
                     .load_pops =
                         [this] {
                           return has_directory() ? load_pops(arguments_.data_dir, host_) : std::nullopt;
                         },
                     .save_pops =
                         [this](const auto& pops) {
                           if (has_directory())
                             save_pops(arguments_.data_dir, pops, host_);
                         },
                     .record_trace = std::bind_front(&running_server::record_trace, this)},
          .run_other_actors = [this] { return loop_.run_nested(); }};
}

template <class Record>
std::optional<std::string> running_server::update_directory(const Record& record) {
  if (arguments_.data_dir.empty())
    return std::nullopt;
  try {
    disk::posix_file_system files(arguments_.data_dir, disk::posix_file_system::access::unlocked);
    record(files);
    return std::nullopt;
  } catch (const disk::disk_error& error) {
    return error.what();
  }
}

void running_server::on_members_changed(std::vector<cluster::peer_info> members) {
  // The log lags behind this node's name and address, and without a peer it never learns the address.
  for (const auto self = describe_self(); auto& member : members)
    if (member.id == self.id)
      member = {self.id, self.name, self.address.empty() ? member.address : self.address};
  if (arguments_.data_dir.empty())
    return;
  storage_.job_runner()([this, members = std::move(members)] {
    if (const auto error = update_directory([&](auto& files) { node_.on_members_changed(files, members); }))
      host_.log(log_level::warning, "cannot save the peer list: " + *error);
  });
}

void running_server::on_data_loss(replica_id member, const std::string& evidence) {
  if (const auto error = update_directory([&](auto& files) { node_.on_data_loss(files, member, evidence); }))
    host_.fatal(fmt::format("this node has lost data ({}) and cannot record it: {}", evidence, *error));
  has_lost_data_ = true;
  loop_.stop();
}

std::string running_server::describe_exception(const std::exception& error) {
  if (dynamic_cast<const std::bad_alloc*>(&error) != nullptr) // from a C library, such as Lua
    common::exit_for_lack_of_memory();
  const auto* const damage = dynamic_cast<const disk::log_damaged*>(&error);
  if (damage == nullptr)
    return error.what();
  auto text = damage->evidence();
  update_directory([&](auto& files) { text = disk::describe_damage(files, *damage); });
  return text;
}

void running_server::on_users_changed(const resp::user_directory& users) {
  warn_without_password(*users.table());
  services_.security().set_users(users.replicated());
  if (http_)
    http_->set_users(users.table());
  const auto& current = users.replicated();
  if (!current || arguments_.data_dir.empty())
    return;
  const auto previous = std::exchange(saved_users_, current);
  if (!previous || previous->revision() != current->revision() || previous->encode() != current->encode())
    save_users(arguments_.data_dir, *current, host_);
}

void running_server::on_script_stall() {
  host_.fatal(
      fmt::format("a script has been stuck in one operation for {} s and cannot be aborted. It has had no "
                  "effect; restart this node",
                  max_script_stall_seconds));
}

void running_server::record_trace(duration length, const recording::member_names& names,
                                  const recording::done_callback& on_done) {
  trace::header header{.program = std::string(version),
                       .mode = "real",
                       .scenario = "",
                       .seed = 0,
                       .command = fmt::format("TROUPE TRACE {}", length / std::chrono::seconds(1)),
                       .replica = to_string(identity_.self)};
  // The members of different shards have the same ids.
  const auto shard = arguments_.clients.topology == resp::topology::sharded ? identity_.cluster_name : "";
  header.command += shard.empty() ? "" : " at shard " + shard;
  const auto file_name = fmt::format("trace-{}{}.jsonl", shard.empty() ? "" : shard + '-', header.replica);
  asio::post(loop_.io(), [=, this] { recording_.start(length, header, names, file_name, on_done); });
}

void running_server::listen_for_clients() {
  arguments_.clients.port =
      app::listen_for_clients(sockets_, arguments_, resp::service::data, services_.client_tls());
  if (arguments_.sentinel_port)
    sentinel_port_ =
        app::listen_for_clients(sockets_, arguments_, resp::service::sentinel, services_.client_tls());
}

void running_server::log_startup() {
  const auto& args = arguments_;
  const auto log_info = [this](const std::string& text) { host_.log(log_level::info, text); };
  log_info(fmt::format("troupe-server {} \"{}\": {}", version, args.clients.name,
                       args.data_dir.empty() ? "in-memory storage, data is lost on exit"
                                             : "data directory " + args.data_dir));
  if (transport_.port() != 0)
    log_info(fmt::format("listening for peers on port {}", transport_.port()));
  if (sentinel_port_ != 0)
    log_info(fmt::format("listening for Sentinel clients on port {}, master name mymaster", sentinel_port_));
  log_info(fmt::format("listening for clients on port {}: redis-cli{} -p {}", args.clients.port,
                       args.tls ? " --tls" : "", args.clients.port));
}

/// Raft knows only ids, and a new member may learn the leader's name long after the election.
void running_server::log_leader(const resp::cluster_status& status) {
  const auto leader = std::ranges::find_if(status.members, &resp::cluster_status::member::is_leader);
  if (leader == status.members.end() || leader->name.empty() || status.members.size() == 1)
    return;
  const auto line =
      fmt::format("term {}: the leader is {} (id {})", status.term, leader->name, to_string(leader->id));
  if (std::exchange(logged_leader_, line) != line)
    host_.log(log_level::info, line);
}

/// The cluster may have a password although the command line has none.
void running_server::warn_without_password(const store::user_table& users) {
  const auto& user = *users.default_user();
  const bool is_lacking = user.is_enabled && user.has_nopass && !is_protected(arguments_) &&
                          !std::ranges::all_of(arguments_.bind, is_loopback_host);
  if (!std::exchange(lacks_password_, is_lacking) && is_lacking)
    host_.log(log_level::warning,
              "no password is set, so clients from outside this machine or container are refused. Start the "
              "server with TROUPE_PASSWORD or TROUPE_PASSWORD_FILE (export it, and use docker run -e "
              "TROUPE_PASSWORD), or send CONFIG SET requirepass from inside");
}

cluster::restart_obstacle running_server::find_restart_obstacle() {
  return services_.security().has_refused_peer_files() ? cluster::restart_obstacle::credentials
                                                       : restart_check_.obstacle();
}

void running_server::on_status(resp::server_state& clients) {
  clients.process_problems() = services_.security().problems();
  services_.health().on_status(clients);
  if (clients.node().get_stats().saves.last_index > 0)
    restart_check_.expect_snapshot();
  const auto& status = clients.node().get_cluster_status();
  log_leader(status);
  std::vector<net::known_member> members;
  for (const auto& member : status.members)
    members.push_back({member.name, member.address, member.role == resp::member_role::voter});
  if (!members.empty()) // as during a load
    services_.security().set_members(std::move(members));
  has_caught_up_ = has_caught_up_ || status.has_caught_up;
  if (node_.must_record_open_gate(status.has_caught_up, status.is_forming))
    update_directory([this](auto& files) { node_.record_open_gate(files); }); // the next start tries again
}

void running_server::drain_clients(stop_reason reason) {
  if (drain_reason_)
    return;
  drain_reason_ = reason;
  server_->drain();
}

stop_reason running_server::run() {
  signals_.async_wait([this](boost::system::error_code cancelled, int) {
    if (cancelled)
      return;
    host_.log(log_level::info, "shutting down: draining client requests");
    services_.health().set_draining();
    drain_clients(stop_reason::signal);
  });
  run_loops();
  shut_down();
  return has_lost_data_ ? stop_reason::data_loss : drain_reason_.value_or(stop_reason::signal);
}

void running_server::run_loops() {
  const auto clients_watch = services_.watch(
      loop_.io(), "clients", [this](const std::string& password) { server_->set_password(password); });
  process_services::loop_watch consensus_watch;
  if (!arguments_.data_dir.empty()) {
    consensus_.start([this](net::loop_deputy& deputy) {
      storage_.run_quick_sync([&deputy](const auto& call) { deputy.run_blocking(call); });
    });
    consensus_watch = services_.watch(consensus_.io(), "Raft");
  }
  loop_.run([this] {
    if (auto events = sockets_.poll(); !events.empty())
      server_->receive(std::move(events));
    return never;
  });
}

void running_server::shut_down() {
  consensus_.stop();
  is_running_ = false;
  server_->stop();
  auto& clients = client_actors_;
  auto& consensus = consensus_.actors();
  do { // exiting actors may still send to each other
    clients.run_jobs();
    consensus.run_jobs();
  } while (clients.runnable() + consensus.runnable() > 0);
  storage_.stop(host_);
  if (witness_)
    witness_->sync_now();
  storage_.mark_clean_shutdown(host_);
}

/// Opens the directory, and serves until the node stops.
stop_reason run_once(server_arguments& args, process_services& services, shutdown_latch& shutdown) {
  services.health().set_waiting("the node is starting");
  auto node = args.data_dir.empty() ? in_memory_node() : open_data_directory(args, services, shutdown);
  if (!node)
    return stop_reason::signal;
  args.clients.password = services.password();
  try {
    running_server server(args, std::move(*node), services);
    args = server.restart_arguments();
    shutdown.arm();
    return server.run();
  } catch (const disk::log_damaged& damage) {
    disk::posix_file_system files(args.data_dir, disk::posix_file_system::access::exclusive);
    disk::lifecycle::on_log_damaged(files, damage);
    return stop_reason::data_loss;
  }
}

} // namespace

void run_node(server_arguments args, const actors::host& host) {
  process_services services(args, host);
  adjust_open_files_limit(args, host);
  shutdown_latch shutdown;
  while (!shutdown.is_set()) {
    auto reason = stop_reason::removed_before_start;
    try {
      reason = run_once(args, services, shutdown);
    } catch (const disk::member_removed&) { // a damaged node learns this when it asks for a new id
      if (!args.rejoins_after_removal)
        throw;
    }
    if (reason == stop_reason::signal)
      return;
    if (reason == stop_reason::original_found)
      throw disk::original_found(args.data_dir);
    if (reason == stop_reason::removed_while_running)
      return wait_after_removal(services, shutdown);
    if (reason == stop_reason::removed_before_start)
      set_aside_removed_directory(args.data_dir, host);
  }
}

} // namespace troupe::app
