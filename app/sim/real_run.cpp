#include "app/sim/real_run.hpp"

#include "app/sim/child_process.hpp"
#include "app/sim/passages.hpp"
#include "app/sim/replica_socket.hpp"
#include "app/sim/scratch_directory.hpp"
#include "testkit/course/world.hpp"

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
constexpr auto patience_for_room = std::chrono::milliseconds(10);
/// Time for a replica to exit after SIGTERM. The course's simulator waits indefinitely.
constexpr duration grace = std::chrono::seconds(5);
/// Grace period after the user has interrupted the simulator.
constexpr duration short_grace = std::chrono::milliseconds(500);
/// How long to wait for the exit status after a replica has closed its socket or output.
constexpr auto farewell = std::chrono::seconds(1);
/// Read size of the course's datagram simulator. A replica that prints faster blocks.
constexpr std::size_t output_bytes = 1500;
/// Output lines shown per replica and run.
constexpr std::size_t most_lines = 1000;
constexpr std::uint64_t for_peers = 301; ///< RNG stream ID

instant read_clock() { return {std::chrono::steady_clock::now().time_since_epoch()}; }

void await(std::vector<pollfd>& files, duration longest) {
  longest = std::max(longest, duration(0));
  const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(longest);
  const timespec timeout{seconds.count(), (longest - seconds).count()};
  // After an error such as EINTR, report no events; the caller polls again.
  if (ppoll(files.data(), files.size(), &timeout, nullptr) < 0)
    for (auto& file : files)
      file.revents = 0;
}

class real_run {
 public:
  real_run(const run_plan& plan, const real_setting& setting, spectator& spectator)
      : plan_(plan), setting_(setting), spectator_(spectator), replicas_(spawn()),
        start_(setting.recorder ? setting.began : read_clock()), world_(*plan.scenario, plan.seed, start_),
        passages_(setting.recorder, world_) {}

  std::optional<run_result> play() {
    while (!world_.finished() && !stopped_)
      turn();
    world_.finish(read_clock());
    end_replicas();
    show_news();
    if (setting_.recorder)
      setting_.recorder->end(read_clock());
    if (stopped_)
      return std::nullopt;
    return make_result(plan_, world_.figures(), world_.complaints());
  }

 private:
  struct running_replica {
    replica_id id;
    std::unique_ptr<replica_socket> socket;
    child_process process;
    std::size_t lines = 0;
    bool lost = false; ///< no longer tracked by the simulator
  };
  /// Listener, connection, stdout and stderr.
  static constexpr std::size_t files_each = 4;

  bool is_by(wire::transport_kind kind) const { return plan_.scenario->transport == kind; }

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
    random_source random(plan_.seed, for_peers);
    for (auto id : ids) {
      auto& socket = sockets[id.value];
      child_process process(command_of(id, *socket, ids, random), setting_.guard, environment_of(id));
      replicas.push_back({id, std::move(socket), std::move(process)});
    }
    return replicas;
  }

  /// Shuffles the peers, so that replicas cannot rely on their order.
  std::vector<std::string> command_of(replica_id id, const replica_socket& socket,
                                      std::vector<replica_id> peers, random_source& random) const {
    std::vector<std::string> words{setting_.replica};
    for (auto& word : socket.arguments())
      words.push_back(std::move(word));
    words.push_back(to_string(id));
    std::erase(peers, id);
    while (!peers.empty()) {
      const auto next = random.pick(peers);
      words.push_back(to_string(next));
      std::erase(peers, next);
    }
    return words;
  }

  /// Uses environment variables because third-party replicas accept only the course's arguments. Inherited
  /// values are unset, or all replicas would write to the same path.
  std::vector<std::string> environment_of(replica_id id) const {
    return {setting_.trace.empty() ? "TROUPE_TRACE"
                                   : fmt::format("TROUPE_TRACE={}.{}", setting_.trace, to_string(id)),
            directory_ ? fmt::format("TROUPE_DATA={}", (directory_->path() / to_string(id)).string())
                       : "TROUPE_DATA"};
  }

  /// One event loop iteration: reads each ready socket once, then runs the events that are due.
  void turn() {
    watch_files();
    await(files_, world_.next_due() - read_clock());
    stopped_ = files_[0].revents != 0;
    bool woken = false;
    for (std::size_t i = 0; i < replicas_.size(); ++i)
      woken = serve(replicas_[i], &files_[1 + i * files_each]) || woken;
    if (woken || read_clock() >= world_.next_due())
      while (world_.advance(read_clock(), actions_))
        carry_out();
    if (const auto now = read_clock(); now >= next_progress_) {
      next_progress_ = now + progress_interval;
      spectator_.progressed(now - start_, world_.leader());
    }
    show_news();
  }

  void watch_files() {
    files_.assign(1, {setting_.stop, POLLIN, 0});
    for (const auto& replica : replicas_) {
      const auto [out, err] = replica.process.pipes();
      for (const int file : {replica.socket->listener(), replica.socket->connection(), out, err})
        files_.push_back({file, POLLIN, 0});
    }
  }

  /// Returns whether the course's simulator would have woken up. Only its datagram variant polls the
  /// replicas' output.
  bool serve(running_replica& replica, const pollfd* files) {
    const bool has_come = files[0].revents != 0;
    const bool has_sent = files[1].revents != 0;
    const bool has_printed = files[2].revents != 0 || files[3].revents != 0;
    if (has_come && replica.socket->accept())
      world_.connected(replica.id);
    if (has_sent)
      receive_from(replica);
    const bool reads_output = is_by(wire::transport_kind::datagram);
    if (has_printed)
      read_output_of(replica, reads_output ? output_bytes : child_process::most_read_bytes);
    return has_come || has_sent || (has_printed && reads_output);
  }

  void receive_from(running_replica& replica) {
    const bool open = replica.socket->receive([&](std::string_view message) {
      const trace::within passage({});
      world_.receive(replica.id, message, read_clock(), actions_);
      passages_.note_rest(message, actions_, read_clock());
      carry_out();
    });
    if (!open)
      lose(replica, "closed its connection");
  }

  /// The simulator treats a replica as dead once its connection or output closes.
  void lose(running_replica& replica, const std::string& how) {
    if (std::exchange(replica.lost, true) || !world_.lives(replica.id))
      return;
    replica.socket->close();
    const bool ended = await_end(replica, farewell);
    world_.ended(replica.id, ended ? *replica.process.ended() : how, read_clock());
  }

  void carry_out() {
    for (auto& action : actions_)
      std::visit([this](auto& what) { carry_out(what); }, action);
    actions_.clear();
  }

  void carry_out(course::deliver& message) {
    const trace::within sending({});
    passages_.note_delivery(message, read_clock());
    auto& to = find(message.to);
    const auto bytes = to.socket->frame(std::move(message.bytes));
    if (is_by(wire::transport_kind::stream) && !await_room(to, patience_for_room))
      return world_.blocked(to.id, read_clock());
    for (std::string_view rest = bytes;;) {
      const auto outcome = to.socket->send(rest);
      if (outcome == replica_socket::sending::done)
        return;
      if (outcome == replica_socket::sending::gone)
        return lose(to, "closed its connection");
      if (!await_room(to, world_.ends() - read_clock()))
        return world_.stands_still(to.id, course::misdeed::no_reading, "socket buffer full, sender blocked",
                                   read_clock());
    }
  }
  void carry_out(const course::locate& l) { find(l.who).socket->locate(); }
  void carry_out(const course::freeze& f) { find(f.victim).process.signal(SIGSTOP); }
  void carry_out(const course::thaw& t) { find(t.victim).process.signal(SIGCONT); }
  void carry_out(const course::kill& k) {
    auto& victim = find(k.victim);
    victim.socket->close();
    victim.process.signal(k.at_once ? SIGKILL : SIGTERM);
    victim.process.signal(SIGCONT); // a stopped process cannot handle SIGTERM
    if (!await_end(victim, grace))
      complain_of_survivor(victim);
  }

  running_replica& find(replica_id id) { return replicas_[id.value]; }

  /// Keeps draining the replica's output, because it may be blocked on a full pipe.
  bool await_room(running_replica& replica, duration longest) {
    const auto deadline = read_clock() + longest;
    do {
      const auto [out, err] = replica.process.pipes();
      std::vector<pollfd> files{{setting_.stop, POLLIN, 0},
                                {replica.socket->connection(), POLLOUT, 0},
                                {out, POLLIN, 0},
                                {err, POLLIN, 0}};
      await(files, deadline - read_clock());
      if (files[1].revents != 0 || files[1].fd < 0)
        return true;
      stopped_ = files[0].revents != 0;
      read_output_of(replica);
    } while (!stopped_ && read_clock() < deadline);
    return false;
  }

  /// Returns false on timeout. Keeps draining the replica's output, like await_writable.
  bool await_end(running_replica& replica, duration longest) {
    const auto deadline = read_clock() + longest;
    while (!replica.process.ended() && read_clock() < deadline) {
      read_output_of(replica);
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
    }
    read_output_of(replica);
    return replica.process.ended().has_value();
  }

  void complain_of_survivor(const running_replica& replica) {
    world_.stands_still(replica.id, course::misdeed::no_end, "still running after SIGTERM", read_clock());
  }

  void read_output_of(running_replica& replica, std::size_t most_bytes = child_process::most_read_bytes) {
    const auto since_start = read_clock() - start_;
    replica.process.read_output(
        [&](const std::string& line) {
          if (++replica.lines <= most_lines)
            spectator_.replica_said(replica.id, since_start, line);
          else if (replica.lines == most_lines + 1)
            spectator_.replica_said(replica.id, since_start, "(further output suppressed)");
        },
        most_bytes);
    const auto [out, err] = replica.process.pipes();
    if (is_by(wire::transport_kind::datagram) && (out < 0 || err < 0))
      lose(replica, "closed its output");
  }

  void show_news() {
    for (const auto& item : world_.take_news()) {
      spectator_.happened(item.at - start_, item.text);
      passages_.note_news(item);
    }
  }

  /// Replicas that do not exit are killed by ~child_process.
  void end_replicas() {
    for (auto& replica : replicas_) {
      replica.lost = true;
      replica.socket->close();
      replica.process.terminate();
      replica.process.signal(SIGCONT);
    }
    const auto deadline = read_clock() + (stopped_ ? short_grace : grace);
    for (auto& replica : replicas_)
      if (!await_end(replica, deadline - read_clock()) && !stopped_)
        complain_of_survivor(replica);
  }

  const run_plan& plan_;
  const real_setting& setting_;
  spectator& spectator_;
  std::optional<scratch_directory> directory_; ///< holds the logs; must outlive replicas_
  std::vector<running_replica> replicas_;
  std::vector<pollfd> files_;
  instant start_;
  course::world world_;
  passages passages_;
  course::action_list actions_;
  instant next_progress_;
  bool stopped_ = false;
};

} // namespace

std::optional<run_result> play_real(const run_plan& plan, const real_setting& setting, spectator& spectator) {
  return real_run(plan, setting, spectator).play();
}

} // namespace troupe::sim
