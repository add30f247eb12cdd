#include "app/server/serve.hpp"

#include "actors/network/http/http_port.hpp"
#include "actors/network/peer/server_link.hpp"
#include "actors/network/raft_thread.hpp"
#include "actors/network/redis/limits.hpp"
#include "actors/network/redis/metrics.hpp"
#include "actors/network/redis/redis_port.hpp"
#include "actors/server.hpp"
#include "app/any_storage.hpp"
#include "app/command_line.hpp"
#include "app/server/chronicle.hpp"
#include "app/server/cluster_trace.hpp"
#include "app/server/facts.hpp"
#include "app/server/identity.hpp"
#include "app/server/listeners.hpp"
#include "app/server/live_page.hpp"
#include "app/server/logging.hpp"
#include "app/server/rejoin.hpp"
#include "app/server/shutdown_latch.hpp"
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

actors::host make_host(const server_arguments& a) {
  actors::host h;
  h.log = make_logger(a.log_level);
  h.stop = [log = h.log](const std::string& why) {
    log(log_level::error, "fatal: " + why);
    std::_Exit(70);
  };
  // Round up, so that the TTL after an EXPIREAT never appears longer than the client intended.
  h.calendar = [] {
    using namespace std::chrono;
    return wall_time{ceil<milliseconds>(system_clock::now().time_since_epoch()).count()};
  };
  return h;
}

/// Unique per incarnation, and short because every log entry contains it.
std::string new_session() {
  constexpr std::string_view letters = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz-_";
  std::random_device random;
  std::string session;
  for (int n = 0; n < 8; ++n)
    session += letters[random() % letters.size()];
  return session + '/';
}

/// With this threshold, a snapshot of a few hundred MB costs no more CPU than the writes since the last one.
actors::server_router_options router_options(const actors::server_timeouts& timeouts,
                                             const redis::settings& clients) {
  return {.saving = {.snapshot_after_bytes = 64 * mebibyte},
          .patience = timeouts.request,
          .silence = std::max<duration>(actors::server_router_options{}.silence, timeouts.election),
          .answered_at_once_bytes = redis::most_unread_bytes_at_all,
          .max_reply_batch_bytes = clients.max_client_memory};
}

/// Raises the open file limit, often 1,024 by default, and lowers maxclients if it still does not fit.
/// @param ports  the number of listeners, each of which accepts up to maxclients
void make_room_for_clients(redis::settings& s, rlim_t ports, const actors::host& host) {
  constexpr rlim_t own = 320; // for log files, peers, HTTP and the event loops
  rlimit files{};
  ::getrlimit(RLIMIT_NOFILE, &files);
  files.rlim_cur = files.rlim_max;
  ::setrlimit(RLIMIT_NOFILE, &files);
  s.possible_clients =
      std::clamp<rlim_t>((std::max(files.rlim_cur, own) - own) / ports, 1, s.possible_clients);
  if (s.possible_clients >= s.max_clients)
    return;
  s.max_clients = s.possible_clients;
  host.log(log_level::warning,
           fmt::format("maxclients reduced to {} because the open file limit is {} (ulimit -n)",
                       s.max_clients, files.rlim_cur));
}

/// All components of a node, declared in dependency order.
class running_server {
 public:
  explicit running_server(server_arguments a);
  /// Runs until shutdown. Returns true if the node stopped because it detected data loss.
  bool run();
  /// The arguments that reopen the same directory on the same client and peer ports.
  server_arguments restart_arguments() const;

 private:
  net::server_link::neighbours neighbours_of_link();
  net::redis_port::neighbours neighbours_of_clients();
  cluster_trace::neighbours neighbours_of_trace();
  void hear(replica_id from, const std::string& address, const nodes::notice& n);
  void on_peer_message(replica_id from, nodes::message message);
  void on_rejoin_request(const nodes::contact& requester, const net::server_link::rejoin_handler& respond);
  void stop_voting(replica_id member, const std::string& evidence);
  disk::owner find_self();
  actors::server_setup setup();
  void listen_to_clients();
  void listen_to_browsers();
  void tell_where();
  void report();
  void publish();
  redis::cluster_facts cluster();
  bool is_alone() const;
  void end();

  server_arguments arguments_;
  actors::host host_;
  std::optional<asio::ssl::context> tls_, peer_tls_;
  trace::recorder recorder_; ///< active only during TROUPE TRACE; must outlive the actors
  actors::loop_system client_actors_{actors::time_source::real}, raft_actors_{actors::time_source::real};
  net::event_loop loop_{client_actors_.scheduler()};
  net::raft_thread raft_{raft_actors_.scheduler(), loop_};
  bool has_ended_ = false;     ///< destructors still run queued handlers, which must not use the actors
  bool has_lost_data_ = false; ///< belongs to the Raft thread
  net::server_link link_;
  disk::owner self_;
  rejoin_service rejoin_{arguments_.data, self_, host_};
  facts_of_server facts_;
  chronicle chronicle_;
  any_storage storage_;
  std::string session_ = new_session();
  net::redis_port port_;
  std::optional<net::redis_port> sentinel_;
  std::optional<net::http_port> http_;
  recording recording_{loop_.io(), recorder_, arguments_.data};
  cluster_trace trace_{loop_.io(), recording_, self_.self, nodes::initial_request_id(session_),
                       neighbours_of_trace()};
  std::optional<actors::server> server_;
  asio::steady_timer next_report_{loop_.io()};
  asio::signal_set signals_{loop_.io(), SIGTERM, SIGINT};
};

running_server::running_server(server_arguments a)
    : arguments_(std::move(a)), host_(make_host(arguments_)), tls_(tls_for_clients(arguments_.tls)),
      peer_tls_(tls_for_servers(arguments_.peer_tls)),
      link_(raft_.io(), pointer_to(peer_tls_), neighbours_of_link()), self_(find_self()),
      facts_(self_.self, self_.cluster_name),
      storage_(arguments_.data, self_, host_, disk::background_storage::who::who_hands_it),
      port_(loop_, arguments_.clients, session_, neighbours_of_clients()) {
  server_.emplace(client_actors_.system(), raft_actors_.system(), setup());
  static_cast<kv::keyspace&>(server_->state()).tell(port_.server());
  listen_to_clients();
  listen_to_browsers();
  link_.introduce({self_.cluster_name, self_.self, arguments_.clients.name});
  seek_join_host(link_, arguments_);
  tell_where();
}

/// These callbacks run on the Raft thread.
net::server_link::neighbours running_server::neighbours_of_link() {
  return {.hear =
              [this](replica_id from, peer_message m) {
                if (!has_lost_data_)
                  server_->receive({from, std::move(m)});
              },
          .hear_server = [this](replica_id from, nodes::message m) { on_peer_message(from, std::move(m)); },
          .hear_notice =
              [this](replica_id from, const std::string& address, nodes::notice n) {
                asio::post(loop_.io(), [this, from, address, n = std::move(n)] { hear(from, address, n); });
              },
          .lost = [this](replica_id from) { asio::post(loop_.io(), [this, from] { facts_.lose(from); }); },
          .on_rejoin_request = std::bind_front(&running_server::on_rejoin_request, this),
          .on_superseded =
              [this](replica_id current_id) {
                stop_voting(current_id, "its directory dates from when it had id " + to_string(self_.self));
              },
          .log = [this](const std::string& text) { host_.log(log_level::info, text); }};
}

void running_server::on_peer_message(replica_id from, nodes::message message) {
  const auto* const loss = std::get_if<nodes::loss_notice>(&message);
  if (loss == nullptr)
    server_->receive(from, std::move(message));
  else if (loss->member == self_.self)
    stop_voting(self_.self, fmt::format("it acknowledged entry {} to the leader and no longer has it",
                                        loss->match.value));
}

void running_server::on_rejoin_request(const nodes::contact& requester,
                                       const net::server_link::rejoin_handler& respond) {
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
  arguments.clients.port = port_.port();
  arguments.peer_port = link_.port();
  return arguments;
}

net::redis_port::neighbours running_server::neighbours_of_clients() {
  return {
      .hand_in = [this](std::vector<client_request> list) { server_->receive(std::move(list)); },
      .describe = [this] { return facts_.facts(*server_); },
      .cluster = [this] { return cluster(); },
      .cluster_time =
          [this] {
            return server_->router().unix_time({std::chrono::steady_clock::now().time_since_epoch()});
          },
      .used_memory = [this] { return static_cast<const kv::keyspace&>(server_->state()).used_bytes(); },
      .held_by =
          [this](int database, std::string_view key) {
            return static_cast<const kv::keyspace&>(server_->state())
                .held_by(static_cast<std::size_t>(database), key);
          },
      .record = [this](request_id who, std::chrono::seconds length) { trace_.begin(std::move(who), length); },
      .warn = [this](const std::string& text) { host_.log(log_level::warning, text); }};
}

/// Runs on the client thread.
void running_server::hear(replica_id from, const std::string& address, const nodes::notice& n) {
  if (const auto* const report = std::get_if<nodes::report>(&n))
    facts_.hear(*server_, from, address, *report);
  else if (const auto* const digest = std::get_if<nodes::state_digest>(&n))
    facts_.hear(from, *digest);
  else if (const auto* const request = std::get_if<nodes::record_request>(&n))
    trace_.hear(from, *request);
  else
    trace_.hear(from, std::get<nodes::recorded>(n));
}

cluster_trace::neighbours running_server::neighbours_of_trace() {
  return {.cluster = [this] { return cluster(); },
          .tell =
              [this](replica_id to, nodes::notice n) {
                asio::post(raft_.io(), [this, to, n = std::move(n)] { link_.send(to, n); });
              },
          .answer = [this](client_reply r) { port_.answer(std::move(r)); }};
}

redis::cluster_facts running_server::cluster() {
  auto c = facts_.cluster(*server_);
  c.syncs = storage_.sync_delays();
  return c;
}

/// Listens for peers first, because they connect to a joining node before its JOIN returns.
disk::owner running_server::find_self() {
  make_room_for_clients(arguments_.clients, arguments_.sentinel_port ? 2 : 1, host_);
  if (!arguments_.data.empty()) // a node without a disk cannot be a member
    listen_for_peers(link_, arguments_);
  arguments_.clients.peer_port = link_.port();
  return find_identity(arguments_, link_.port());
}

actors::server_setup running_server::setup() {
  auto host = host_;
  host.recorder = &recorder_;
  return {.self = {self_.self, arguments_.clients.name, {}},
          .founders = self_.cluster,
          .session = session_,
          .outside = {link_, port_},
          .disk = &storage_.get(),
          .host = std::move(host),
          .raft = actors::raft_options_of_servers(arguments_.timeouts),
          .router = router_options(arguments_.timeouts, arguments_.clients),
          .make_state = [] { return std::make_unique<kv::keyspace>(); }};
}

void running_server::listen_to_clients() {
  const auto open = [&](net::redis_port& at, std::uint16_t port) {
    listen_at(arguments_.bind, port, [&](const std::string& address, std::uint16_t p) {
      at.listen(address, p, pointer_to(tls_));
      return at.port();
    });
  };
  open(port_, arguments_.clients.port);
  auto& settings = port_.server().settings();
  settings.port = port_.port();
  if (!arguments_.sentinel_port)
    return;
  auto about_data = settings;
  about_data.service = redis::service::sentinel;
  sentinel_.emplace(loop_, about_data, session_, neighbours_of_clients());
  open(*sentinel_, *arguments_.sentinel_port);
  facts_.own().sentinel_port = sentinel_->port();
}

void running_server::listen_to_browsers() {
  const auto& a = arguments_;
  if (!a.http_port)
    return;
  const bool is_protected = !a.clients.password.empty() || (a.tls && !a.tls->authority.empty());
  http_.emplace(pointer_to(tls_), a.clients.password);
  listen_at(is_protected ? a.bind : own_addresses, *a.http_port,
            [&](const std::string& address, std::uint16_t p) {
              http_->listen(address, p);
              return http_->port();
            });
  http_->publish("/", "text/html; charset=utf-8", std::string(live_page()));
  if (is_protected || !a.peer_tls) // otherwise the port is loopback only, and peers are remote
    facts_.own().http_port = http_->port();
}

void running_server::tell_where() {
  const auto& a = arguments_;
  const auto tell = [this](const std::string& text) { host_.log(log_level::info, text); };
  tell(fmt::format("troupe-server {} \"{}\": {}", version, a.clients.name,
                   a.data.empty() ? "in-memory storage, data is lost on exit" : "data directory " + a.data));
  if (link_.port() != 0)
    tell(fmt::format("listening for peers on port {}", link_.port()));
  if (sentinel_)
    tell(fmt::format("listening for Sentinel clients on port {}, master name mymaster", sentinel_->port()));
  if (http_)
    tell(fmt::format("listening for HTTP on port {}: http{}://localhost:{}", http_->port(), a.tls ? "s" : "",
                     http_->port()));
  tell(fmt::format("listening for clients on port {}: redis-cli{} -p {}", port_.port(), a.tls ? " --tls" : "",
                   port_.port()));
}

/// Runs every second: proposes address updates, verifies the checksum and sends this node's status to peers.
void running_server::report() {
  std::vector<client_request> moves;
  for (auto& m : facts_.moves(*server_))
    moves.push_back({{session_ + "0", std::to_string(moves.size())}, std::move(m)}); // no client has id 0
  if (!moves.empty())
    server_->receive(std::move(moves));
  if (const auto why = facts_.why_to_end(*server_); !why.empty())
    host_.stop(why);
  const auto r = facts_.report(*server_, port_.server());
  asio::post(raft_.io(), [this, r, compared = server_->router().compared()] {
    if (has_ended_)
      return;
    link_.send(r, compared);
    asio::post(loop_.io(), [this, t = link_.traffic(), stored = server_->core().stored_index()]() mutable {
      facts_.note(std::move(t));
      facts_.own().stored = stored;
    });
  });
  if (http_)
    publish();
  next_report_.expires_after(std::chrono::seconds(1));
  next_report_.async_wait([this](boost::system::error_code cancelled) {
    if (!cancelled)
      report();
  });
}

/// Refreshes the cached HTTP responses.
void running_server::publish() {
  http_->publish("/metrics", "text/plain; version=0.0.4; charset=utf-8", redis::metrics(port_.server()));
  chronicle_.note(cluster(), host_.calendar());
  http_->publish("/live.json", "application/json", chronicle_.json());
}

bool running_server::is_alone() const {
  const auto& all = server_->router().cluster().members();
  return all.size() == 1 && all.front().id == self_.self;
}

bool running_server::run() {
  signals_.async_wait([this](boost::system::error_code cancelled, int) {
    if (cancelled)
      return;
    host_.log(log_level::info, "shutting down: draining client requests");
    server_->hand_over();
    constexpr duration min_drain = std::chrono::seconds(5), max_drain = std::chrono::seconds(30);
    port_.close(std::clamp(server_->router().request_timeout(), min_drain, max_drain),
                [this] { loop_.stop(); });
  });
  report();
  loop_.run([this] {
    rejoin_.save_peers(server_->router().cluster());
    port_.end_turn();
    if (sentinel_)
      sentinel_->end_turn();
    if (!raft_.has_begun() && !is_alone()) {
      storage_.leave_to_worker(); // a sync must not block peer traffic
      raft_.begin();
    }
    return raft_.turn();
  });
  end();
  return has_lost_data_;
}

void running_server::end() {
  raft_.stop();
  loop_.io().poll(); // handlers posted by the Raft thread still need the actors
  has_ended_ = true;
  server_->stop();
  do { // exiting actors may still send to each other
    client_actors_.scheduler().run_jobs();
    raft_actors_.scheduler().run_jobs();
  } while (client_actors_.scheduler().runnable() + raft_actors_.scheduler().runnable() > 0);
  storage_.stop(host_);
  storage_.mark_clean_shutdown(host_);
}

} // namespace

int serve(server_arguments a) {
  shutdown_latch shutdown;
  while (!shutdown.is_set()) {
    try {
      if (!a.bootstrap && must_rejoin(a.data)) {
        shutdown.arm();
        if (!rejoin(a, make_host(a)))
          break;
        continue;
      }
      running_server server(a);
      a = server.restart_arguments();
      shutdown.arm();
      if (!server.run())
        break;
    } catch (const disk::log_damaged& damage) {
      mark_damaged(a.data, damage.evidence());
    }
  }
  return 0;
}

} // namespace troupe::app
