// Replicas on real time. The sockets and pipes behave like those of the course's simulators.

#include "app/sim/processes/clusters.hpp"
#include "app/sim/processes/replica_socket.hpp"
#include "app/sim/system/child_process.hpp"

#include <algorithm>
#include <csignal>
#include <optional>
#include <poll.h>
#include <thread>

namespace troupe::sim {

namespace {

/// Grace period after the user has interrupted the simulator.
constexpr duration interrupt_grace_period = std::chrono::milliseconds(500);
/// How long to wait for the exit status after a replica has closed its socket or output.
constexpr auto exit_status_timeout = std::chrono::seconds(1);
/// Read size of the course's datagram simulator. A replica that prints faster blocks.
constexpr std::size_t output_read_bytes = 1500;
/// Enough reads to empty a pipe, however much a surviving child process still prints.
constexpr int final_output_reads = 8;

void poll_for(std::vector<pollfd>& fds, duration timeout) {
  timeout = std::max(timeout, duration(0));
  const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(timeout);
  const timespec spec{seconds.count(), (timeout - seconds).count()};
  // After an error such as EINTR, report no events; the caller polls again.
  if (ppoll(fds.data(), fds.size(), &spec, nullptr) < 0)
    for (auto& entry : fds)
      entry.revents = 0;
}

class real_time_cluster final : public process_cluster {
 public:
  /// Opens all sockets before starting the first replica.
  real_time_cluster(process_config config, process_listener& listener)
      : config_(std::move(config)), listener_(listener), arguments_(id_arguments(config_)),
        replicas_(config_.replicas) {
    for (std::size_t i = 0; i < replicas_.size(); ++i) {
      replicas_[i].id = {static_cast<std::uint16_t>(i)};
      replicas_[i].socket = open_socket(replicas_[i].id);
    }
    for (auto& replica : replicas_)
      spawn(replica);
  }

  instant now() const override { return {std::chrono::steady_clock::now().time_since_epoch()}; }

  /// Reads each ready socket once.
  wake_up run_until(instant deadline) override {
    if (announce_started())
      return wake_up::activity;
    build_poll_set();
    poll_for(poll_fds_, deadline - now());
    interrupted_ = interrupted_ || poll_fds_[0].revents != 0;
    bool woken = false;
    for (std::size_t i = 0; i < replicas_.size(); ++i)
      woken = serve(replicas_[i], &poll_fds_[1 + i * fds_per_replica]) || woken;
    return interrupted_ ? wake_up::interrupted : woken ? wake_up::activity : wake_up::idle;
  }

  void send(replica_id id, std::string message, instant give_up) override {
    auto& to = replicas_[id.value];
    if (!to.running)
      return;
    const auto bytes = to.socket->frame(std::move(message));
    if (uses(process_transport::standard_io))
      return send_eventually(to, bytes);
    if (uses(process_transport::stream) && !await_writable(to, now() + stream_send_timeout))
      return listener_.on_send_blocked(id);
    for (std::string_view rest = bytes;;) {
      const auto outcome = to.socket->send(rest);
      if (outcome == replica_socket::send_result::done)
        return;
      if (outcome == replica_socket::send_result::closed)
        return on_disconnect(to, "closed its connection");
      if (await_writable(to, give_up))
        continue;
      if (!interrupted_)
        listener_.on_hang(id, course::replica_error::not_reading, "socket buffer full, sender blocked");
      return;
    }
  }

  void learn_address(replica_id id) override { replicas_[id.value].socket->learn_address(); }

  void kill(replica_id id, bool force) override {
    auto& victim = replicas_[id.value];
    if (!victim.running)
      return;
    ask_to_exit(victim, force ? SIGKILL : SIGTERM);
    if (!await_exit(victim, now() + exit_grace_period))
      report_ignored_sigterm(victim);
  }

  void restart(replica_id id) override {
    auto& replica = replicas_[id.value];
    replica.process.reset();
    replica.socket.reset(); // removes the socket file
    replica.socket = open_socket(id);
    spawn(replica);
  }

  void pause(replica_id id) override { replicas_[id.value].process->signal(SIGSTOP); }
  void resume(replica_id id) override { replicas_[id.value].process->signal(SIGCONT); }

  /// Replicas that do not exit are killed by ~child_process.
  void stop() override {
    for (auto& replica : replicas_)
      ask_to_exit(replica, SIGTERM);
    const auto deadline = now() + (interrupted_ ? interrupt_grace_period : exit_grace_period);
    for (auto& replica : replicas_)
      if (!await_exit(replica, deadline) && !interrupted_)
        report_ignored_sigterm(replica);
  }

 private:
  struct replica_process {
    replica_id id;
    std::unique_ptr<replica_socket> socket;
    std::optional<child_process> process;
    bool running = false;
    bool unannounced = false; ///< with standard_io, until the listener knows that it has started
    std::string backlog;      ///< with standard_io, what did not fit into the pipe
  };
  /// Listener, connection, stdout, stderr, and room for the backlog.
  static constexpr std::size_t fds_per_replica = 5;

  bool uses(process_transport transport) const { return config_.transport == transport; }

  std::unique_ptr<replica_socket> open_socket(replica_id id) const {
    using enum json::transport_kind;
    if (uses(process_transport::standard_io))
      return replica_socket::open_pipes();
    return replica_socket::open(uses(process_transport::datagram) ? datagram
                                : uses(process_transport::stream) ? stream
                                                                  : seqpacket,
                                id);
  }

  void spawn(replica_process& replica) {
    auto command = replica.socket->arguments();
    command.insert(command.begin(), config_.program);
    const auto& ids = arguments_[replica.id.value];
    command.insert(command.end(), ids.begin(), ids.end());
    const auto output = replica.socket->take_child_output();
    replica.process.emplace(command, config_.guard, config_.environment(replica.id),
                            child_options{.input = replica.socket->child_input(),
                                          .output = output.get(),
                                          .prepare = keep_descendants_in_group});
    replica.running = true;
    replica.unannounced = uses(process_transport::standard_io);
  }

  bool announce_started() {
    bool any = false;
    for (auto& replica : replicas_)
      if (std::exchange(replica.unannounced, false) && replica.running) {
        listener_.on_connected(replica.id);
        any = true;
      }
    return any;
  }

  void build_poll_set() {
    poll_fds_.assign(1, {config_.stop_fd, POLLIN, 0});
    for (const auto& replica : replicas_) {
      const auto [out, err] = replica.process->pipes();
      for (const int fd : {replica.socket->listener(), replica.socket->connection(), out, err})
        poll_fds_.push_back({fd, POLLIN, 0});
      poll_fds_.push_back({replica.backlog.empty() ? -1 : replica.socket->send_descriptor(), POLLOUT, 0});
    }
  }

  /// Returns whether the course's simulator would have woken up. Only its datagram variant polls the
  /// replicas' output.
  bool serve(replica_process& replica, const pollfd* fds) {
    const bool has_connection = fds[0].revents != 0;
    const bool has_message = fds[1].revents != 0;
    const bool has_output = fds[2].revents != 0 || fds[3].revents != 0;
    if (has_connection && replica.socket->accept())
      listener_.on_connected(replica.id);
    if (has_message &&
        !replica.socket->receive([&](std::string_view bytes) { listener_.on_message(replica.id, bytes); }))
      on_disconnect(replica,
                    uses(process_transport::standard_io) ? "closed its output" : "closed its connection");
    const bool reads_output = uses(process_transport::datagram);
    if (has_output)
      read_output_of(replica, reads_output ? output_read_bytes : child_process::max_read_bytes);
    if (fds[4].revents != 0)
      send_eventually(replica, {});
    return has_connection || has_message || (has_output && reads_output);
  }

  /// Maelstrom queues the messages for a node that is slow to read them.
  void send_eventually(replica_process& to, std::string_view bytes) {
    if (!bytes.empty() && to.backlog.size() > max_backlog_bytes)
      return listener_.on_send_blocked(to.id);
    std::string_view rest = to.backlog += bytes;
    to.socket->send(rest);
    to.backlog.erase(0, to.backlog.size() - rest.size());
  }

  /// The simulator treats a replica as dead once its connection or output closes.
  void on_disconnect(replica_process& replica, const std::string& reason) {
    if (!replica.running)
      return;
    disconnect(replica);
    const bool exited = await_exit(replica, now() + exit_status_timeout);
    listener_.on_exit(replica.id, exited ? *replica.process->exit_description() : reason);
  }

  static void disconnect(replica_process& replica) {
    replica.running = false;
    replica.backlog.clear();
    replica.socket->close();
  }

  static void ask_to_exit(replica_process& replica, int signal_number) {
    // A stopped process cannot handle SIGTERM. SIGCONT goes first, because it would cancel the stop that
    // LeakSanitizer waits for during the exit.
    if (signal_number != SIGKILL)
      replica.process->signal(SIGCONT);
    replica.process->signal(signal_number);
    disconnect(replica);
  }

  /// Keeps draining the replica's output, because it may be blocked on a full pipe.
  bool await_writable(replica_process& replica, instant deadline) {
    do {
      const auto [out, err] = replica.process->pipes();
      std::vector<pollfd> fds{{config_.stop_fd, POLLIN, 0},
                              {replica.socket->send_descriptor(), POLLOUT, 0},
                              {out, POLLIN, 0},
                              {err, POLLIN, 0}};
      poll_for(fds, deadline - now());
      if (fds[1].revents != 0 || fds[1].fd < 0)
        return true;
      interrupted_ = interrupted_ || fds[0].revents != 0;
      read_output_of(replica);
    } while (!interrupted_ && now() < deadline);
    return false;
  }

  /// Returns false on timeout. Keeps draining the replica's output, like await_writable.
  bool await_exit(replica_process& replica, instant deadline) {
    while (!replica.process->exit_description() && now() < deadline) {
      read_output_of(replica);
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
    }
    for (int i = 0; i < final_output_reads; ++i)
      read_output_of(replica);
    return replica.process->exit_description().has_value();
  }

  void report_ignored_sigterm(const replica_process& replica) {
    listener_.on_hang(replica.id, course::replica_error::not_exiting, "still running after SIGTERM");
  }

  void read_output_of(replica_process& replica, std::size_t max_bytes = child_process::max_read_bytes) {
    replica.process->read_output(
        [&](output_stream stream, const std::string& line) { listener_.on_output(replica.id, stream, line); },
        max_bytes);
    const auto [out, err] = replica.process->pipes();
    if (uses(process_transport::datagram) && (out < 0 || err < 0))
      on_disconnect(replica, "closed its output");
  }

  process_config config_;
  process_listener& listener_;
  std::vector<std::vector<std::string>> arguments_;
  std::vector<replica_process> replicas_;
  std::vector<pollfd> poll_fds_;
  bool interrupted_ = false;
};

} // namespace

std::unique_ptr<process_cluster> start_real_time_cluster(process_config config, process_listener& listener) {
  return std::make_unique<real_time_cluster>(std::move(config), listener);
}

} // namespace troupe::sim
