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

/// One line on standard error, in one piece: several replicas share a terminal, several threads a replica.
/// A pipe that is full loses the line: a replica that waits for its reader would be taken for dead. A pipe
/// that is ready takes PIPE_BUF bytes without waiting.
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
            say(id, "stops: " + why);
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

/// The socket, and the course's JSON on it.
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

/// The log grows with each put, so every other one would wait for the kernel to find a new page of memory.
/// This gets the pages for a whole scenario beforehand, and leaves them with malloc.
void warm_up_heap() {
  constexpr int bytes = 2 << 20;
  ::mallopt(M_MMAP_THRESHOLD, 32 << 20); // both as high as glibc would raise them by itself
  ::mallopt(M_TRIM_THRESHOLD, 64 << 20);
  const auto memory = std::make_unique_for_overwrite<char[]>(bytes);
  ::explicit_bzero(memory.get(), bytes); // the compiler would leave out a memset
}

/// Lets in what the simulator sends, and signals.
class entrance {
 public:
  entrance(net::event_loop& loop, asio::signal_set& signals, net::socket_edge& edge, actors::replica& replica,
           const actors::host& host, tracing& t)
      : loop_(loop), signals_(signals), edge_(edge), intake_(edge, replica), host_(host), tracing_(t) {
    await_signal();
  }

  /// Until a signal or the simulator ends it.
  void run() {
    loop_.run([this] { return await_messages(); });
  }

 private:
  /// Returns when to call this again. Actors on other threads may have to catch up first, and nothing tells
  /// when they have.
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
      receive(); // what arrived before is still served
      loop_.stop();
    });
  }

  bool receive() {
    const bool open = intake_.receive();
    if (edge_.counted().foreign > 0 && !std::exchange(told_foreign_, true))
      host_.log(log_level::warning,
                "dropped a datagram that did not come from the simulator (more are counted, not told)");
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
  net::event_loop loop(this_thread.scheduler(), 1); // the socket has whatever else there is
  asio::signal_set signals(loop.io(), SIGTERM, SIGINT, SIGUSR1);
  any_storage storage(a.data, {a.directory.self(), a.directory.members()}, host);
  const auto edge = connect(loop.io(), a);
  host.log(log_level::info,
           fmt::format("troupe-replica {}, peers: {}, by {}, {}", version, a.directory.members().size() - 1,
                       to_string(edge->kind()),
                       a.data.empty() ? "forgets everything when it ends" : "its log is in " + a.data));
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
  storage.stop(host); // when nobody hands anything over any more
  if (const auto error = t.end(); !error.empty())
    host.log(log_level::error, "the trace is not whole: " + error);
  return 0;
}

} // namespace troupe::app
