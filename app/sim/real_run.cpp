#include "app/sim/real_run.hpp"

#include "app/sim/child_process.hpp"
#include "app/sim/network_tracer.hpp"
#include "app/sim/replica_socket.hpp"
#include "app/sim/scratch_directory.hpp"
#include "testkit/course/simulation.hpp"

#include <algorithm>
#include <csignal>
#include <fmt/format.h>
#include <poll.h>
#include <system_error>
#include <thread>

namespace troupe::sim {

namespace {

constexpr auto progress_interval = std::chrono::milliseconds(200);
/// A message is dropped if a stream socket stays full for this long.
constexpr auto stream_send_timeout = std::chrono::milliseconds(10);
/// Time for a replica to exit after SIGTERM. The course's simulator waits indefinitely.
constexpr duration grace_period = std::chrono::seconds(5);
/// Grace period after the user has interrupted the simulator.
constexpr duration interrupt_grace_period = std::chrono::milliseconds(500);
/// How long to wait for the exit status after a replica has closed its socket or output.
constexpr auto exit_status_timeout = std::chrono::seconds(1);
/// Read size of the course's datagram simulator. A replica that prints faster blocks.
constexpr std::size_t output_read_bytes = 1500;
/// Output lines shown per replica and run.
constexpr std::size_t max_output_lines = 1000;
constexpr std::uint64_t peer_order_stream = 301; ///< RNG stream ID

instant read_clock() { return {std::chrono::steady_clock::now().time_since_epoch()}; }

void poll_for(std::vector<pollfd>& fds, duration timeout) {
  timeout = std::max(timeout, duration(0));
  const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(timeout);
  const timespec spec{seconds.count(), (timeout - seconds).count()};
  // After an error such as EINTR, report no events; the caller polls again.
  if (ppoll(fds.data(), fds.size(), &spec, nullptr) < 0)
    for (auto& entry : fds)
      entry.revents = 0;
}

class real_run {
 public:
  real_run(const run_plan& plan, const real_run_config& config, run_observer& observer)
      : plan_(plan), config_(config), observer_(observer), replicas_(spawn()),
        start_(config.recorder ? config.start_time : read_clock()),
        simulation_(*plan.scenario, plan.seed, start_), tracer_(config.recorder, simulation_) {}

  std::optional<run_result> run() {
    while (!simulation_.finished() && !stopped_)
      run_once();
    simulation_.finish(read_clock());
    stop_replicas();
    publish_events();
    if (config_.recorder)
      config_.recorder->end(read_clock());
    if (stopped_)
      return std::nullopt;
    return make_result(plan_, simulation_.stats(), simulation_.errors());
  }

 private:
  struct running_replica {
    replica_id id;
    std::unique_ptr<replica_socket> socket;
    child_process process;
    std::size_t lines = 0;
    bool disconnected = false; ///< no longer tracked by the simulator
  };
  /// Listener, connection, stdout and stderr.
  static constexpr std::size_t fds_per_replica = 4;

  bool uses_transport(json::transport_kind kind) const { return plan_.scenario->transport == kind; }

  /// Opens all sockets before starting the first replica.
  std::vector<running_replica> spawn() {
    if (plan_.durable)
      directory_.emplace();
    std::vector<replica_id> ids;
    std::vector<std::unique_ptr<replica_socket>> sockets;
    for (std::size_t i = 0; i < plan_.scenario->replicas; ++i) {
      ids.push_back({static_cast<std::uint16_t>(i)});
      sockets.push_back(replica_socket::open(plan_.scenario->transport, ids.back()));
    }
    std::vector<running_replica> replicas;
    random_source rng(plan_.seed, peer_order_stream);
    for (auto id : ids) {
      auto& socket = sockets[id.value];
      child_process process(command_of(id, *socket, ids, rng), config_.guard, environment_of(id));
      replicas.push_back({id, std::move(socket), std::move(process)});
    }
    return replicas;
  }

  /// Shuffles the peers, so that replicas cannot rely on their order.
  std::vector<std::string> command_of(replica_id id, const replica_socket& socket,
                                      std::vector<replica_id> peers, random_source& rng) const {
    std::vector<std::string> args{config_.replica};
    for (auto& arg : socket.arguments())
      args.push_back(std::move(arg));
    args.push_back(to_string(id));
    std::erase(peers, id);
    while (!peers.empty()) {
      const auto next = rng.pick(peers);
      args.push_back(to_string(next));
      std::erase(peers, next);
    }
    return args;
  }

  /// Uses environment variables because third-party replicas accept only the course's arguments. Inherited
  /// values are unset, or all replicas would write to the same path.
  std::vector<std::string> environment_of(replica_id id) const {
    return {config_.trace.empty() ? "TROUPE_TRACE"
                                  : fmt::format("TROUPE_TRACE={}.{}", config_.trace, to_string(id)),
            directory_ ? fmt::format("TROUPE_DATA={}", (directory_->path() / to_string(id)).string())
                       : "TROUPE_DATA"};
  }

  /// One event loop iteration: reads each ready socket once, then runs the events that are due.
  void run_once() {
    build_poll_set();
    poll_for(poll_fds_, simulation_.next_due() - read_clock());
    stopped_ = poll_fds_[0].revents != 0;
    bool woken = false;
    for (std::size_t i = 0; i < replicas_.size(); ++i)
      woken = serve(replicas_[i], &poll_fds_[1 + i * fds_per_replica]) || woken;
    if (woken || read_clock() >= simulation_.next_due())
      while (simulation_.advance(read_clock(), actions_))
        execute();
    if (const auto now = read_clock(); now >= next_progress_) {
      next_progress_ = now + progress_interval;
      observer_.on_progress(now - start_, simulation_.leader());
    }
    publish_events();
  }

  void build_poll_set() {
    poll_fds_.assign(1, {config_.stop_fd, POLLIN, 0});
    for (const auto& replica : replicas_) {
      const auto [out, err] = replica.process.pipes();
      for (const int fd : {replica.socket->listener(), replica.socket->connection(), out, err})
        poll_fds_.push_back({fd, POLLIN, 0});
    }
  }

  /// Returns whether the course's simulator would have woken up. Only its datagram variant polls the
  /// replicas' output.
  bool serve(running_replica& replica, const pollfd* fds) {
    const bool has_connection = fds[0].revents != 0;
    const bool has_message = fds[1].revents != 0;
    const bool has_output = fds[2].revents != 0 || fds[3].revents != 0;
    if (has_connection && replica.socket->accept())
      simulation_.on_connected(replica.id);
    if (has_message)
      receive_from(replica);
    const bool reads_output = uses_transport(json::transport_kind::datagram);
    if (has_output)
      read_output_of(replica, reads_output ? output_read_bytes : child_process::max_read_bytes);
    return has_connection || has_message || (has_output && reads_output);
  }

  void receive_from(running_replica& replica) {
    const bool open = replica.socket->receive([&](std::string_view message) {
      const trace::context_scope scope({});
      simulation_.receive(replica.id, message, read_clock(), actions_);
      tracer_.record_drops_and_replies(message, actions_, read_clock());
      execute();
    });
    if (!open)
      on_disconnect(replica, "closed its connection");
  }

  /// The simulator treats a replica as dead once its connection or output closes.
  void on_disconnect(running_replica& replica, const std::string& reason) {
    if (std::exchange(replica.disconnected, true) || !simulation_.is_alive(replica.id))
      return;
    replica.socket->close();
    const bool exited = await_exit(replica, exit_status_timeout);
    simulation_.on_exit(replica.id, exited ? *replica.process.exit_description() : reason, read_clock());
  }

  void execute() {
    for (auto& action : actions_)
      std::visit([this](auto& concrete) { execute(concrete); }, action);
    actions_.clear();
  }

  void execute(course::deliver& message) {
    const trace::context_scope scope({});
    tracer_.record_delivery(message, read_clock());
    auto& to = find(message.to);
    const auto bytes = to.socket->frame(std::move(message.bytes));
    if (uses_transport(json::transport_kind::stream) && !await_writable(to, stream_send_timeout))
      return simulation_.on_send_blocked(to.id, read_clock());
    for (std::string_view rest = bytes;;) {
      const auto outcome = to.socket->send(rest);
      if (outcome == replica_socket::send_result::done)
        return;
      if (outcome == replica_socket::send_result::closed)
        return on_disconnect(to, "closed its connection");
      if (!await_writable(to, simulation_.end_time() - read_clock()))
        return simulation_.on_hang(to.id, course::replica_error::not_reading,
                                   "socket buffer full, sender blocked", read_clock());
    }
  }
  void execute(const course::update_address& action) { find(action.replica).socket->learn_address(); }
  void execute(const course::freeze& action) { find(action.victim).process.signal(SIGSTOP); }
  void execute(const course::thaw& action) { find(action.victim).process.signal(SIGCONT); }
  void execute(const course::kill& action) {
    auto& victim = find(action.victim);
    victim.socket->close();
    victim.process.signal(action.force ? SIGKILL : SIGTERM);
    victim.process.signal(SIGCONT); // a stopped process cannot handle SIGTERM
    if (!await_exit(victim, grace_period))
      report_ignored_sigterm(victim);
  }

  running_replica& find(replica_id id) { return replicas_[id.value]; }

  /// Keeps draining the replica's output, because it may be blocked on a full pipe.
  bool await_writable(running_replica& replica, duration timeout) {
    const auto deadline = read_clock() + timeout;
    do {
      const auto [out, err] = replica.process.pipes();
      std::vector<pollfd> fds{{config_.stop_fd, POLLIN, 0},
                              {replica.socket->connection(), POLLOUT, 0},
                              {out, POLLIN, 0},
                              {err, POLLIN, 0}};
      poll_for(fds, deadline - read_clock());
      if (fds[1].revents != 0 || fds[1].fd < 0)
        return true;
      stopped_ = fds[0].revents != 0;
      read_output_of(replica);
    } while (!stopped_ && read_clock() < deadline);
    return false;
  }

  /// Returns false on timeout. Keeps draining the replica's output, like await_writable.
  bool await_exit(running_replica& replica, duration timeout) {
    const auto deadline = read_clock() + timeout;
    while (!replica.process.exit_description() && read_clock() < deadline) {
      read_output_of(replica);
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
    }
    read_output_of(replica);
    return replica.process.exit_description().has_value();
  }

  void report_ignored_sigterm(const running_replica& replica) {
    simulation_.on_hang(replica.id, course::replica_error::not_exiting, "still running after SIGTERM",
                        read_clock());
  }

  void read_output_of(running_replica& replica, std::size_t max_bytes = child_process::max_read_bytes) {
    const auto since_start = read_clock() - start_;
    replica.process.read_output(
        [&](const std::string& line) {
          if (++replica.lines <= max_output_lines)
            observer_.on_replica_output(replica.id, since_start, line);
          else if (replica.lines == max_output_lines + 1)
            observer_.on_replica_output(replica.id, since_start, "(further output suppressed)");
        },
        max_bytes);
    const auto [out, err] = replica.process.pipes();
    if (uses_transport(json::transport_kind::datagram) && (out < 0 || err < 0))
      on_disconnect(replica, "closed its output");
  }

  void publish_events() {
    for (const auto& event : simulation_.take_log_messages()) {
      observer_.on_event(event.at - start_, event.text);
      tracer_.record_event(event);
    }
  }

  /// Replicas that do not exit are killed by ~child_process.
  void stop_replicas() {
    for (auto& replica : replicas_) {
      replica.disconnected = true;
      replica.socket->close();
      replica.process.terminate();
      replica.process.signal(SIGCONT);
    }
    const auto deadline = read_clock() + (stopped_ ? interrupt_grace_period : grace_period);
    for (auto& replica : replicas_)
      if (!await_exit(replica, deadline - read_clock()) && !stopped_)
        report_ignored_sigterm(replica);
  }

  const run_plan& plan_;
  const real_run_config& config_;
  run_observer& observer_;
  std::optional<scratch_directory> directory_; ///< holds the logs; must outlive replicas_
  std::vector<running_replica> replicas_;
  std::vector<pollfd> poll_fds_;
  instant start_;
  course::simulation simulation_;
  network_tracer tracer_;
  course::action_list actions_;
  instant next_progress_;
  bool stopped_ = false;
};

} // namespace

std::optional<run_result> run_real(const run_plan& plan, const real_run_config& config,
                                   run_observer& observer) {
  return real_run(plan, config, observer).run();
}

} // namespace troupe::sim
