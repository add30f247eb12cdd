#include "app/replica/serve.hpp"

#include "actors/disk/metadata_file.hpp"
#include "actors/json/json_transport.hpp"
#include "actors/replica.hpp"
#include "actors/runtime/event_loop.hpp"
#include "actors/runtime/loop_scheduler.hpp"
#include "actors/simulator/socket_reader.hpp"
#include "app/any_storage.hpp"
#include "app/key_value_marker.hpp"
#include "app/replica/start_record.hpp"
#include "app/replica/tracing.hpp"
#include "app/version.hpp"
#include "protocol/quote.hpp"
#include "protocol/utf8.hpp"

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
void log_line(const std::string& id, const std::string& text) {
  static std::mutex mutex;
  auto line = fmt::format("{}: {}", id, printable(text, text.size()));
  line.resize(utf8_boundary(line, std::min<std::size_t>(line.size(), PIPE_BUF - 1)));
  line.push_back('\n');
  const std::lock_guard lock(mutex);
  pollfd out{STDERR_FILENO, POLLOUT, 0};
  if (::poll(&out, 1, 0) == 1 && (out.revents & POLLOUT) != 0) {
    [[maybe_unused]] const auto ignored = ::write(STDERR_FILENO, line.data(), line.size());
  }
}

/// Words an error, and adds what to do if the log is damaged. Unlike a server, a replica cannot get a new id,
/// and under its old one it would break the promises of its lost votes and acknowledgements.
std::string describe_error(const std::exception& error, bool has_peers) {
  if (dynamic_cast<const disk::log_damaged*>(&error) == nullptr)
    return error.what();
  return fmt::format(
      "{}. {}", error.what(),
      has_peers
          ? "This replica cannot rejoin its cluster: leave it stopped. The others go on while a majority "
            "of the cluster runs. Starting it with an empty directory or an older copy can lose "
            "acknowledged writes. To start a new cluster without any keys, stop all replicas and empty "
            "all their directories"
          : "Replace the directory with an older copy, which loses the writes since then, or empty it, "
            "which deletes all keys");
}

actors::host make_host(const replica_arguments& args, tracing& tracer) {
  const auto id = to_string(args.directory.self());
  const bool has_peers = args.directory.members().size() > 1;
  return {.log =
              [id, max = args.log_level](log_level level, const std::string& text) {
                if (level <= max)
                  log_line(id, text);
              },
          .fatal =
              [id, &tracer](const std::string& reason) {
                log_line(id, "fatal: " + reason);
                tracer.record_violation(reason);
                log_line(id, tracer.dump());
                ::_exit(70);
              },
          .describe_exception = [has_peers](const auto& error) { return describe_error(error, has_peers); },
          .recorder = tracer.recorder(),
          .self = args.directory.self()};
}

std::unique_ptr<actors::simulator_socket> connect(asio::io_context& io, const replica_arguments& args) {
  if (const auto* udp = std::get_if<datagram_port>(&args.simulator))
    return actors::simulator_socket::datagram(io, udp->port);
  const auto& socket_path = std::get<unix_path>(args.simulator);
  return socket_path.kind ? actors::simulator_socket::unix_socket(io, socket_path.path, *socket_path.kind)
                          : actors::simulator_socket::unix_socket(io, socket_path.path);
}

/// The course's JSON protocol on top of the socket.
struct simulator_transport {
  simulator_transport(const replica_arguments& args, actors::simulator_socket& socket,
                      const actors::host& host)
      : limits{json::max_message_bytes(socket.kind())},
        json(json::codec(args.directory, limits), socket,
             [&host](const std::string& text) { host.log(log_level::warning, text); }) {}
  json::limits limits;
  json::json_transport json;
};

actors::replica_setup make_setup(const replica_arguments& args, simulator_transport& transport,
                                 actors::storage& storage, const actors::host& host) {
  return {.self = args.directory.self(),
          .members = {args.directory.members(), {}},
          .transport = transport.json,
          .disk = &storage,
          .host = host,
          .raft = json::fit_to_transport(args.raft, transport.limits),
          .router = args.router};
}

/// Marks a new directory. Refuses a log without the mark, whose Redis commands would silently have no effect.
/// @throws disk::disk_error
void claim_directory(const std::string& path) {
  disk::posix_file_system files(path, disk::posix_file_system::access::exclusive);
  if (disk::file_exists(files, key_value_marker::type_name))
    return;
  if (disk::file_exists(files, disk::identity_name))
    throw disk::disk_error(fmt::format(
        "{}: was written by troupe-server, or has lost its file {}. For a server's data, use that program. "
        "Give this replica an empty directory only if it has never run in its cluster",
        path, key_value_marker::type_name));
  disk::write_metadata(files, key_value_marker{});
}

/// @throws disk::disk_error
any_storage open_storage(const replica_arguments& args, const actors::host& host) {
  try {
    if (!args.data_dir.empty())
      claim_directory(args.data_dir);
    return {args.data_dir, {args.directory.self(), args.directory.members()}, host};
  } catch (const disk::log_damaged& damage) {
    throw disk::disk_error(host.describe_exception(damage));
  }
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
class input_dispatcher {
 public:
  input_dispatcher(actors::event_loop& loop, asio::signal_set& signals, actors::simulator_socket& transport,
                   actors::replica& replica, const actors::host& host, tracing& tracer)
      : loop_(loop), signals_(signals), transport_(transport), reader_(transport, replica), host_(host),
        tracing_(tracer) {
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
    if (read_pending_)
      return never;
    if (reader_.is_full())
      return {std::chrono::steady_clock::now().time_since_epoch() + std::chrono::milliseconds(1)};
    read_pending_ = true;
    transport_.await_readable([this] {
      read_pending_ = false;
      if (!receive())
        loop_.stop();
    });
    return never;
  }

  void await_signal() {
    signals_.async_wait([this](boost::system::error_code, int signal) {
      if (signal == SIGUSR1) {
        host_.log(log_level::error, tracing_.dump());
        return await_signal();
      }
      receive(); // drain messages that have already arrived
      loop_.stop();
    });
  }

  bool receive() {
    const bool open = reader_.receive();
    if (transport_.stats().wrong_sender > 0 && !std::exchange(warned_wrong_sender_, true))
      host_.log(log_level::warning,
                "dropped a datagram that did not come from the simulator (further messages suppressed)");
    if (!open)
      host_.log(log_level::info, "the simulator has closed the connection");
    return open;
  }

  actors::event_loop& loop_;
  asio::signal_set& signals_;
  actors::simulator_socket& transport_;
  actors::socket_reader reader_;
  const actors::host& host_;
  tracing& tracing_;
  bool read_pending_ = false;
  bool warned_wrong_sender_ = false;
};

} // namespace

int serve(const replica_arguments& args) {
  tracing tracer(args);
  const auto host = make_host(args, tracer);
  actors::loop_scheduler this_thread(actors::time_source::real);
  actors::event_loop loop(this_thread, 1); // further input stays in the socket buffer
  asio::signal_set signals(loop.io(), SIGTERM, SIGINT, SIGUSR1);
  auto storage = open_storage(args, host);
  if (const auto* udp = std::get_if<datagram_port>(&args.simulator))
    record_start(udp->port, args.directory.self(), !args.data_dir.empty());
  const auto transport = connect(loop.io(), args);
  host.log(log_level::info,
           fmt::format("troupe-replica {}, peers: {}, transport: {}, {}", version,
                       args.directory.members().size() - 1, to_string(transport->kind()),
                       args.data_dir.empty() ? "in-memory storage" : "data directory: " + args.data_dir));
  if (!tracer.path().empty())
    host.log(log_level::info, "tracing to " + tracer.path());
  simulator_transport simulator(args, *transport, host);
  std::optional<actors::threaded_system> threads;
  if (args.threads > 0)
    threads.emplace(args.threads);
  actors::replica replica(threads ? actors::spawner(threads->system()) : this_thread,
                          make_setup(args, simulator, storage.get(), host));
  warm_up_heap();
  input_dispatcher(loop, signals, *transport, replica, host, tracer).run();
  replica.stop();
  if (threads)
    threads->system().await_all_actors_done();
  else
    this_thread.run_jobs();
  storage.stop(host); // the actors have stopped writing
  if (const auto error = tracer.finish(); !error.empty())
    host.log(log_level::error, "incomplete trace: " + error);
  return 0;
}

} // namespace troupe::app
