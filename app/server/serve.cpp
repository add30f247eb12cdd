#include "app/server/serve.hpp"

#include "actors/network/http/http_server.hpp"
#include "actors/network/peer/tcp_transport.hpp"
#include "actors/network/raft_thread.hpp"
#include "actors/network/redis/limits.hpp"
#include "actors/network/redis/metrics.hpp"
#include "actors/network/redis/redis_server.hpp"
#include "actors/server.hpp"
#include "app/any_storage.hpp"
#include "app/command_line.hpp"
#include "app/server/cluster_trace.hpp"
#include "app/server/identity.hpp"
#include "app/server/listeners.hpp"
#include "app/server/live_page.hpp"
#include "app/server/logging.hpp"
#include "app/server/rejoin.hpp"
#include "app/server/shutdown_latch.hpp"
#include "app/server/status_collector.hpp"
#include "app/server/status_history.hpp"
#include "app/server/tls.hpp"
#include "app/version.hpp"
#include "store/keyspace.hpp"

#include <boost/asio/post.hpp>
#include <boost/asio/signal_set.hpp>
#include <boost/asio/steady_timer.hpp>
#include <fmt/format.h>
#include <sys/resource.h>

#include <cstdlib>
#include <random>

namespace troupe::app {

namespace {

using actors::log_level;

constexpr std::size_t mebibyte = 1 << 20;

actors::host make_host(const server_arguments& args) {
  actors::host host;
  host.log = make_logger(args.log_level);
  host.fatal = [log = host.log](const std::string& reason) {
    log(log_level::error, "fatal: " + reason);
    std::_Exit(70);
  };
  // Round up, so that the TTL after an EXPIREAT never appears longer than the client intended.
  host.wall_clock = [] {
    using namespace std::chrono;
    return wall_time{ceil<milliseconds>(system_clock::now().time_since_epoch()).count()};
  };
  return host;
}

/// Returns a session id: unique per incarnation, and short because every log entry contains it.
std::string new_session() {
  constexpr std::string_view alphabet = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz-_";
  std::random_device random;
  std::string session;
  for (int n = 0; n < 8; ++n)
    session += alphabet[random() % alphabet.size()];
  return session + '/';
}

/// The snapshot threshold is chosen so that a snapshot of a few hundred MB costs no more CPU than the writes
/// since the last one.
actors::server_router_options router_options(const actors::server_timeouts& timeouts,
                                             const redis::settings& clients) {
  return {.snapshots = {.snapshot_after_bytes = 64 * mebibyte},
          .request_timeout = timeouts.request,
          .retransmit_timeout =
              std::max<duration>(actors::server_router_options{}.retransmit_timeout, timeouts.election),
          .max_client_reply_batch_bytes = redis::output_hard_limit,
          .max_reply_batch_bytes = clients.max_client_memory};
}

/// Raises the open file limit, often 1,024 by default, and lowers maxclients if it still does not fit.
/// @param ports  the number of listeners, each of which accepts up to maxclients
void adjust_open_files_limit(redis::settings& settings, rlim_t ports, const actors::host& host) {
  constexpr rlim_t reserved_fds = 320; // for log files, peers, HTTP and the event loops
  rlimit files{};
  ::getrlimit(RLIMIT_NOFILE, &files);
  files.rlim_cur = files.rlim_max;
  ::setrlimit(RLIMIT_NOFILE, &files);
  settings.max_clients_limit = std::clamp<rlim_t>(
      (std::max(files.rlim_cur, reserved_fds) - reserved_fds) / ports, 1, settings.max_clients_limit);
  if (settings.max_clients_limit >= settings.max_clients)
    return;
  settings.max_clients = settings.max_clients_limit;
  host.log(log_level::warning,
           fmt::format("maxclients reduced to {} because the open file limit is {} (ulimit -n)",
                       settings.max_clients, files.rlim_cur));
}

/// All components of a node, declared in dependency order.
class running_server {
 public:
  explicit running_server(server_arguments args);
  /// Runs until shutdown. Returns true if the node stopped because it detected data loss.
  bool run();
  /// The arguments that reopen the same directory on the same client and peer ports.
  server_arguments restart_arguments() const;

 private:
  network::tcp_transport::callbacks peer_callbacks();
  network::redis_server::callbacks client_callbacks();
  cluster_trace::callbacks trace_callbacks();
  void on_peer_notice(replica_id from, const std::string& address, const cluster::notice& notice);
  void on_peer_message(replica_id from, cluster::message message);
  void on_rejoin_request(const cluster::peer_info& requester,
                         const network::tcp_transport::rejoin_handler& respond);
  void stop_voting(replica_id member, const std::string& evidence);
  disk::log_identity init_identity();
  actors::server_setup setup();
  void listen_for_clients();
  void listen_for_http();
  void log_startup();
  void status_tick();
  void publish_http();
  redis::cluster_status cluster();
  bool is_single_node() const;
  void shut_down();

  server_arguments arguments_;
  actors::host host_;
  std::optional<asio::ssl::context> tls_, peer_tls_;
  trace::recorder recorder_; ///< active only during TROUPE TRACE; must outlive the actors
  actors::loop_system client_actors_{actors::time_source::real}, raft_actors_{actors::time_source::real};
  network::event_loop loop_{client_actors_.scheduler()};
  network::raft_thread raft_{raft_actors_.scheduler(), loop_};
  bool stopped_ = false;       ///< destructors still run queued handlers, which must not use the actors
  bool has_lost_data_ = false; ///< belongs to the Raft thread
  network::tcp_transport transport_;
  disk::log_identity identity_;
  rejoin_service rejoin_{arguments_.data_dir, identity_, host_};
  status_collector status_;
  status_history history_;
  any_storage storage_;
  std::string session_ = new_session();
  network::redis_server clients_;
  std::optional<network::redis_server> sentinel_;
  std::optional<network::http_server> http_;
  recording recording_{loop_.io(), recorder_, arguments_.data_dir};
  cluster_trace trace_{loop_.io(), recording_, identity_.self, cluster::initial_request_id(session_),
                       trace_callbacks()};
  std::optional<actors::server> server_;
  asio::steady_timer status_timer_{loop_.io()};
  asio::signal_set signals_{loop_.io(), SIGTERM, SIGINT};
};

running_server::running_server(server_arguments args)
    : arguments_(std::move(args)), host_(make_host(arguments_)), tls_(client_listener_tls(arguments_.tls)),
      peer_tls_(peer_tls_context(arguments_.peer_tls)),
      transport_(raft_.io(), pointer_to(peer_tls_), peer_callbacks()), identity_(init_identity()),
      status_(identity_.self, identity_.cluster_name),
      storage_(arguments_.data_dir, identity_, host_, disk::background_storage::sync_mode::caller),
      clients_(loop_, arguments_.clients, session_, client_callbacks()) {
  server_.emplace(client_actors_.system(), raft_actors_.system(), setup());
  static_cast<store::keyspace&>(server_->state()).set_observer(clients_.server());
  listen_for_clients();
  listen_for_http();
  transport_.set_identity({identity_.cluster_name, identity_.self, arguments_.clients.name});
  add_join_seed(transport_, arguments_);
  log_startup();
}

/// These callbacks run on the Raft thread.
network::tcp_transport::callbacks running_server::peer_callbacks() {
  return {
      .on_raft_message =
          [this](replica_id from, peer_message message) {
            if (!has_lost_data_)
              server_->receive({from, std::move(message)});
          },
      .on_router_message = [this](replica_id from,
                                  cluster::message message) { on_peer_message(from, std::move(message)); },
      .on_notice =
          [this](replica_id from, const std::string& address, cluster::notice notice) {
            asio::post(loop_.io(), [this, from, address, notice = std::move(notice)] {
              on_peer_notice(from, address, notice);
            });
          },
      .on_disconnect =
          [this](replica_id from) {
            asio::post(loop_.io(), [this, from] { status_.mark_unreachable(from); });
          },
      .on_rejoin_request = std::bind_front(&running_server::on_rejoin_request, this),
      .on_superseded =
          [this](replica_id current_id) {
            stop_voting(current_id, "its directory dates from when it had id " + to_string(identity_.self));
          },
      .log = [this](const std::string& text) { host_.log(log_level::info, text); }};
}

void running_server::on_peer_message(replica_id from, cluster::message message) {
  const auto* const loss = std::get_if<cluster::loss_notice>(&message);
  if (loss == nullptr)
    server_->receive(from, std::move(message));
  else if (loss->member == identity_.self)
    stop_voting(identity_.self, fmt::format("it acknowledged entry {} to the leader and no longer has it",
                                            loss->match.value));
}

void running_server::on_rejoin_request(const cluster::peer_info& requester,
                                       const network::tcp_transport::rejoin_handler& respond) {
  asio::post(loop_.io(), [this, requester, respond] {
    const auto response = rejoin_.handle_request(*server_, requester, {session_ + "0", "0"});
    asio::post(raft_.io(), [respond, response] { respond(response); });
  });
}

/// Runs in the Raft thread, so no later vote request or append reaches the core.
void running_server::stop_voting(replica_id member, const std::string& evidence) {
  if (std::exchange(has_lost_data_, true))
    return;
  rejoin_.mark_rolled_back(member, evidence);
  loop_.stop();
}

server_arguments running_server::restart_arguments() const {
  auto arguments = arguments_;
  arguments.bootstrap = false;
  arguments.clients.port = clients_.port();
  arguments.peer_port = transport_.port();
  return arguments;
}

network::redis_server::callbacks running_server::client_callbacks() {
  return {
      .on_requests = [this](std::vector<client_request> requests) { server_->receive(std::move(requests)); },
      .get_stats = [this] { return status_.stats(*server_); },
      .get_cluster_status = [this] { return cluster(); },
      .cluster_time =
          [this] {
            return server_->router().unix_time({std::chrono::steady_clock::now().time_since_epoch()});
          },
      .used_memory = [this] { return static_cast<const store::keyspace&>(server_->state()).used_bytes(); },
      .peek_key =
          [this](int database, std::string_view key) {
            return static_cast<const store::keyspace&>(server_->state())
                .peek(static_cast<std::size_t>(database), key);
          },
      .start_trace = [this](request_id client,
                            std::chrono::seconds length) { trace_.start(std::move(client), length); },
      .warn = [this](const std::string& text) { host_.log(log_level::warning, text); }};
}

/// Runs on the client thread.
void running_server::on_peer_notice(replica_id from, const std::string& address,
                                    const cluster::notice& notice) {
  if (const auto* const report = std::get_if<cluster::status_report>(&notice))
    status_.on_report(*server_, from, address, *report);
  else if (const auto* const checksum = std::get_if<cluster::state_checksum>(&notice))
    status_.on_checksum(from, *checksum);
  else if (const auto* const request = std::get_if<cluster::record_request>(&notice))
    trace_.on_message(from, *request);
  else
    trace_.on_message(from, std::get<cluster::record_response>(notice));
}

cluster_trace::callbacks running_server::trace_callbacks() {
  return {.cluster = [this] { return cluster(); },
          .send_to_peer =
              [this](replica_id to, cluster::notice notice) {
                asio::post(raft_.io(),
                           [this, to, notice = std::move(notice)] { transport_.send(to, notice); });
              },
          .reply = [this](client_reply reply) { clients_.send_reply(std::move(reply)); }};
}

redis::cluster_status running_server::cluster() {
  auto status = status_.cluster(*server_);
  status.sync_latency = storage_.sync_latency();
  return status;
}

/// Listens for peers first, because they connect to a joining node before its JOIN returns.
disk::log_identity running_server::init_identity() {
  adjust_open_files_limit(arguments_.clients, arguments_.sentinel_port ? 2 : 1, host_);
  if (!arguments_.data_dir.empty()) // a node without a disk cannot be a member
    listen_for_peers(transport_, arguments_);
  arguments_.clients.peer_port = transport_.port();
  return resolve_identity(arguments_, transport_.port());
}

actors::server_setup running_server::setup() {
  auto host = host_;
  host.recorder = &recorder_;
  return {.self = {identity_.self, arguments_.clients.name, {}},
          .initial_members = identity_.cluster,
          .session = session_,
          .transports = {transport_, clients_},
          .disk = &storage_.get(),
          .host = std::move(host),
          .raft = actors::server_raft_options(arguments_.timeouts),
          .router = router_options(arguments_.timeouts, arguments_.clients),
          .make_state = [] { return std::make_unique<store::keyspace>(); }};
}

void running_server::listen_for_clients() {
  const auto open = [&](network::redis_server& listener, std::uint16_t port) {
    listen_on(arguments_.bind, port, [&](const std::string& address, std::uint16_t bind_port) {
      listener.listen(address, bind_port, pointer_to(tls_));
      return listener.port();
    });
  };
  open(clients_, arguments_.clients.port);
  auto& settings = clients_.server().settings();
  settings.port = clients_.port();
  if (!arguments_.sentinel_port)
    return;
  auto sentinel_settings = settings;
  sentinel_settings.service = redis::service::sentinel;
  sentinel_.emplace(loop_, sentinel_settings, session_, client_callbacks());
  open(*sentinel_, *arguments_.sentinel_port);
  status_.local_report().sentinel_port = sentinel_->port();
}

void running_server::listen_for_http() {
  const auto& args = arguments_;
  if (!args.http_port)
    return;
  const bool is_protected = !args.clients.password.empty() || (args.tls && !args.tls->ca.empty());
  http_.emplace(pointer_to(tls_), args.clients.password);
  listen_on(is_protected ? args.bind : loopback_addresses, *args.http_port,
            [&](const std::string& address, std::uint16_t bind_port) {
              http_->listen(address, bind_port);
              return http_->port();
            });
  http_->publish("/", "text/html; charset=utf-8", std::string(live_page()));
  if (is_protected || !args.peer_tls) // otherwise the port is loopback only, and peers are remote
    status_.local_report().http_port = http_->port();
}

void running_server::log_startup() {
  const auto& args = arguments_;
  const auto log_info = [this](const std::string& text) { host_.log(log_level::info, text); };
  log_info(fmt::format("troupe-server {} \"{}\": {}", version, args.clients.name,
                       args.data_dir.empty() ? "in-memory storage, data is lost on exit"
                                             : "data directory " + args.data_dir));
  if (transport_.port() != 0)
    log_info(fmt::format("listening for peers on port {}", transport_.port()));
  if (sentinel_)
    log_info(
        fmt::format("listening for Sentinel clients on port {}, master name mymaster", sentinel_->port()));
  if (http_)
    log_info(fmt::format("listening for HTTP on port {}: http{}://localhost:{}", http_->port(),
                         args.tls ? "s" : "", http_->port()));
  log_info(fmt::format("listening for clients on port {}: redis-cli{} -p {}", clients_.port(),
                       args.tls ? " --tls" : "", clients_.port()));
}

/// Runs every second: proposes address updates, verifies the checksum and sends this node's status to peers.
void running_server::status_tick() {
  std::vector<client_request> updates;
  for (auto& update : status_.address_updates(*server_))
    updates.push_back(
        {{session_ + "0", std::to_string(updates.size())}, std::move(update)}); // no client has id 0
  if (!updates.empty())
    server_->receive(std::move(updates));
  if (const auto reason = status_.checksum_mismatch(*server_); !reason.empty())
    host_.fatal(reason);
  const auto report = status_.make_report(*server_, clients_.server());
  asio::post(raft_.io(), [this, report, checksum = server_->router().last_checksum()] {
    if (stopped_)
      return;
    transport_.send(report, checksum);
    asio::post(loop_.io(),
               [this, traffic = transport_.traffic(), stored = server_->core().stored_index()]() mutable {
                 status_.set_traffic(std::move(traffic));
                 status_.local_report().stored = stored;
               });
  });
  if (http_)
    publish_http();
  status_timer_.expires_after(std::chrono::seconds(1));
  status_timer_.async_wait([this](boost::system::error_code cancelled) {
    if (!cancelled)
      status_tick();
  });
}

/// Refreshes the cached HTTP responses.
void running_server::publish_http() {
  http_->publish("/metrics", "text/plain; version=0.0.4; charset=utf-8", redis::metrics(clients_.server()));
  history_.record(cluster(), host_.wall_clock());
  http_->publish("/live.json", "application/json", history_.json());
}

bool running_server::is_single_node() const {
  const auto& members = server_->router().cluster().members();
  return members.size() == 1 && members.front().id == identity_.self;
}

bool running_server::run() {
  signals_.async_wait([this](boost::system::error_code cancelled, int) {
    if (cancelled)
      return;
    host_.log(log_level::info, "shutting down: draining client requests");
    server_->transfer_leadership();
    constexpr duration min_drain = std::chrono::seconds(5), max_drain = std::chrono::seconds(30);
    clients_.drain(std::clamp(server_->router().request_timeout(), min_drain, max_drain),
                   [this] { loop_.stop(); });
  });
  status_tick();
  loop_.run([this] {
    rejoin_.save_peers(server_->router().cluster());
    clients_.before_sleep();
    if (sentinel_)
      sentinel_->before_sleep();
    if (!raft_.is_started() && !is_single_node()) {
      storage_.use_worker_thread(); // a sync must not block peer traffic
      raft_.start();
    }
    return raft_.poll();
  });
  shut_down();
  return has_lost_data_;
}

void running_server::shut_down() {
  raft_.stop();
  loop_.io().poll(); // handlers posted by the Raft thread still need the actors
  stopped_ = true;
  server_->stop();
  do { // exiting actors may still send to each other
    client_actors_.scheduler().run_jobs();
    raft_actors_.scheduler().run_jobs();
  } while (client_actors_.scheduler().runnable() + raft_actors_.scheduler().runnable() > 0);
  storage_.stop(host_);
  storage_.mark_clean_shutdown(host_);
}

} // namespace

int serve(server_arguments args) {
  shutdown_latch shutdown;
  while (!shutdown.is_set()) {
    try {
      if (!args.bootstrap && must_rejoin(args.data_dir)) {
        shutdown.arm();
        if (!rejoin(args, make_host(args)))
          break;
        continue;
      }
      running_server server(args);
      args = server.restart_arguments();
      shutdown.arm();
      if (!server.run())
        break;
    } catch (const disk::log_damaged& damage) {
      mark_damaged(args.data_dir, damage.evidence());
    }
  }
  return 0;
}

} // namespace troupe::app
