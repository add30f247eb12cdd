#include "app/replica/serve.hpp"

#include "actors/network/event_loop.hpp"
#include "actors/network/json/intake.hpp"
#include "actors/network/json/json_edge.hpp"
#include "actors/replica.hpp"
#include "actors/runtime/loop.hpp"
#include "app/any_storage.hpp"
#include "app/replica/tracing.hpp"
#include "app/version.hpp"

#include <boost/asio/signal_set.hpp>
#include <fmt/format.h>
#include <malloc.h>
#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <climits>
#include <csignal>
#include <cstring>
#include <mutex>

namespace troupe::app {

namespace {

using actors::log_level;

/// Writes one line to standard error atomically, since replicas and threads share it. Drops the line if the
/// pipe is full, because a blocked replica would appear dead. A writable pipe accepts PIPE_BUF bytes without
/// blocking.
void say(const std::string& id, const std::string& text) {
  static std::mutex one_at_a_time;
  auto line = fmt::format("{}: {}", id, text);
  line.resize(std::min<std::size_t>(line.size(), PIPE_BUF - 1));
  line.push_back('\n');
  const std::lock_guard lock(one_at_a_time);
  pollfd out{STDERR_FILENO, POLLOUT, 0};
  if (::poll(&out, 1, 0) == 1 && (out.revents & POLLOUT) != 0) {
    [[maybe_unused]] const auto ignored = ::write(STDERR_FILENO, line.data(), line.size());
  }
}

actors::host make_host(const replica_arguments& a, tracing& t) {
  const auto id = to_string(a.directory.self());
  return {[id, most = a.log_level](log_level level, const std::string& text) {
            if (level <= most)
              say(id, text);
          },
          [id, &t](const std::string& why) {
            say(id, "fatal: " + why);
            t.note_violation(why);
            say(id, t.keep());
            ::_exit(70);
          },
          nullptr, t.recorder(), a.directory.self()};
}

std::unique_ptr<net::socket_edge> connect(asio::io_context& io, const replica_arguments& a) {
  if (const auto* d = std::get_if<datagram_port>(&a.simulator))
    return net::socket_edge::datagram(io, d->port);
  const auto& u = std::get<unix_path>(a.simulator);
  return u.kind ? net::socket_edge::unix_socket(io, u.path, *u.kind)
                : net::socket_edge::unix_socket(io, u.path);
}

/// The course's JSON protocol on top of the socket.
struct simulator_edge {
  simulator_edge(const replica_arguments& a, net::socket_edge& s, const actors::host& host)
      : limits{wire::max_message_bytes(s.kind())},
        json(wire::codec(a.directory, limits), s,
             [&host](const std::string& text) { host.log(log_level::warning, text); }) {}
  wire::limits limits;
  wire::json_edge json;
};

actors::replica_setup make_setup(const replica_arguments& a, simulator_edge& edge, actors::storage& storage,
                                 const actors::host& host) {
  return {.self = a.directory.self(),
          .members = {a.directory.members(), {}},
          .outside = edge.json,
          .disk = &storage,
          .host = host,
          .raft = wire::fit(a.raft, edge.limits),
          .router = a.router};
}

/// Pre-faults enough heap for a whole scenario. Otherwise the growing log would cause a page fault on every
/// other put.
void warm_up_heap() {
  constexpr int bytes = 2 << 20;
  ::mallopt(M_MMAP_THRESHOLD, 32 << 20); // both are the maxima of glibc's dynamic thresholds
  ::mallopt(M_TRIM_THRESHOLD, 64 << 20);
  const auto memory = std::make_unique_for_overwrite<char[]>(bytes);
  ::explicit_bzero(memory.get(), bytes); // a memset would be optimized away
}

/// Dispatches simulator messages and signals.
class entrance {
 public:
  entrance(net::event_loop& loop, asio::signal_set& signals, net::socket_edge& edge, actors::replica& replica,
           const actors::host& host, tracing& t)
      : loop_(loop), signals_(signals), edge_(edge), intake_(edge, replica), host_(host), tracing_(t) {
    await_signal();
  }

  /// Runs until SIGTERM or SIGINT, or until the simulator disconnects.
  void run() {
    loop_.run([this] { return await_messages(); });
  }

 private:
  /// Returns when to call again. Applies backpressure: while the mailboxes are full, it stops reading the
  /// socket and polls, because actors on other threads do not signal when they have caught up.
  instant await_messages() {
    if (awaits_messages_)
      return never;
    if (intake_.is_full())
      return {std::chrono::steady_clock::now().time_since_epoch() + std::chrono::milliseconds(1)};
    awaits_messages_ = true;
    edge_.await_input([this] {
      awaits_messages_ = false;
      if (!receive())
        loop_.stop();
    });
    return never;
  }

  void await_signal() {
    signals_.async_wait([this](boost::system::error_code, int signal) {
      if (signal == SIGUSR1) {
        host_.log(log_level::error, tracing_.keep());
        return await_signal();
      }
      receive(); // drain messages that have already arrived
      loop_.stop();
    });
  }

  bool receive() {
    const bool open = intake_.receive();
    if (edge_.counted().foreign > 0 && !std::exchange(told_foreign_, true))
      host_.log(log_level::warning,
                "dropped a datagram that did not come from the simulator (further messages suppressed)");
    if (!open)
      host_.log(log_level::info, "the simulator has closed the connection");
    return open;
  }

  net::event_loop& loop_;
  asio::signal_set& signals_;
  net::socket_edge& edge_;
  net::intake intake_;
  const actors::host& host_;
  tracing& tracing_;
  bool awaits_messages_ = false;
  bool told_foreign_ = false;
};

} // namespace

int serve(const replica_arguments& a) {
  tracing t(a);
  const auto host = make_host(a, t);
  actors::loop_system this_thread(actors::time_source::real);
  net::event_loop loop(this_thread.scheduler(), 1); // further input stays in the socket buffer
  asio::signal_set signals(loop.io(), SIGTERM, SIGINT, SIGUSR1);
  any_storage storage(a.data, {a.directory.self(), a.directory.members()}, host);
  const auto edge = connect(loop.io(), a);
  host.log(log_level::info, fmt::format("troupe-replica {}, peers: {}, transport: {}, {}", version,
                                        a.directory.members().size() - 1, to_string(edge->kind()),
                                        a.data.empty() ? "in-memory storage" : "data directory: " + a.data));
  simulator_edge simulator(a, *edge, host);
  std::optional<actors::threaded_system> threads;
  if (a.threads > 0)
    threads.emplace(a.threads);
  actors::replica replica(threads ? threads->system() : this_thread.system(),
                          make_setup(a, simulator, storage.get(), host));
  warm_up_heap();
  entrance(loop, signals, *edge, replica, host, t).run();
  replica.stop();
  if (threads)
    threads->system().await_all_actors_done();
  else
    this_thread.scheduler().run_jobs();
  storage.stop(host); // the actors have stopped writing
  if (const auto error = t.end(); !error.empty())
    host.log(log_level::error, "incomplete trace: " + error);
  return 0;
}

} // namespace troupe::app
