// Replicas on virtual time: a discrete-event loop in which an event is the arrival of a message or a
// replica's turn.

#include "app/sim/processes/clusters.hpp"
#include "app/sim/processes/replica_socket.hpp"
#include "app/sim/processes/virtual_process.hpp"
#include "app/sim/system/scratch_directory.hpp"
#include "app/sim/system/stop_signal.hpp"

#include <algorithm>
#include <poll.h>

namespace troupe::sim {

namespace {

constexpr instant virtual_start{std::chrono::seconds(1)};
/// The calendar starts at a random time in 2025, because replicas seed their random numbers with it.
constexpr duration first_unix_time = std::chrono::seconds(1'735'689'600);
constexpr duration unix_time_range = std::chrono::days(365);
/// Replicas start one after the other, so that those that seed their random numbers with the clock's
/// milliseconds get different ones.
constexpr duration start_interval = std::chrono::milliseconds(2);
constexpr duration start_jitter = std::chrono::milliseconds(1);
/// A message takes between one and two times this long to reach a replica.
constexpr duration min_latency = std::chrono::microseconds(25);
constexpr std::uint64_t process_stream = 302; ///< RNG stream IDs
constexpr std::uint64_t latency_stream = 303;

duration random_duration(random_source& rng, duration bound) {
  return duration(rng.below(static_cast<std::uint64_t>(bound.count())));
}

class virtual_time_cluster final : public process_cluster {
 public:
  virtual_time_cluster(process_config config, process_listener& listener)
      : config_(std::move(config)), listener_(listener), arguments_(id_arguments(config_)),
        process_rng_(config_.seed, process_stream), latency_rng_(config_.seed, latency_stream),
        unix_epoch_offset_(first_unix_time + random_duration(process_rng_, unix_time_range)),
        overlay_(config_.guard), replicas_(config_.replicas) {
    for (std::size_t i = 0; i < replicas_.size(); ++i)
      restart({static_cast<std::uint16_t>(i)});
  }

  instant now() const override { return now_; }
  std::uint64_t idle_turns() const override { return idle_turns_; }

  wake_up run_until(instant deadline) override {
    for (has_activity_ = false; !has_activity_;) {
      interrupted_ = interrupted_ || stop_requested(config_.stop_fd);
      if (interrupted_)
        return wake_up::interrupted;
      if (!step(deadline)) {
        now_ = std::max(now_, deadline);
        return wake_up::idle;
      }
    }
    return wake_up::activity;
  }

  void send(replica_id id, std::string message, instant give_up) override {
    auto& to = *replicas_[id.value];
    const auto arrival = now_ + min_latency + random_duration(latency_rng_, min_latency);
    if (to.is_connected() && !to.inbox.enqueue(std::move(message), arrival, give_up) &&
        !uses(process_transport::datagram))
      listener_.on_send_blocked(id);
  }

  void learn_address(replica_id id) override {
    replicas_[id.value]->inbox.send_to_port(replicas_[id.value]->last_port);
  }

  /// A handler of SIGTERM runs in later turns.
  void kill(replica_id id, bool force) override {
    auto& victim = *replicas_[id.value];
    if (force)
      return discard(victim);
    if (!victim.is_connected())
      return;
    victim.inbox.close();
    victim.process->terminate();
    victim.is_paused = false;
    victim.exit_deadline = now_ + exit_grace_period;
  }

  void restart(replica_id id) override {
    auto& slot = replicas_[id.value];
    if (slot)
      discard(*slot);
    slot = std::make_unique<virtual_replica>(id, config_.transport);
    std::vector<std::string> command{config_.program};
    if (uses(process_transport::datagram))
      command.push_back(std::to_string(preload::simulator_port));
    command.insert(command.end(), arguments_[id.value].begin(), arguments_[id.value].end());
    slot->process.emplace(virtual_process::launch{config_, id, std::move(command), slot->inbox,
                                                  std::filesystem::canonical(overlay_.path()),
                                                  unix_epoch_offset_,
                                                  now_ + id.value * start_interval +
                                                      random_duration(process_rng_, start_jitter)},
                          process_rng_);
  }

  void pause(replica_id id) override { replicas_[id.value]->is_paused = replicas_[id.value]->is_connected(); }
  void resume(replica_id id) override { replicas_[id.value]->is_paused = false; }

  void stop() override {
    for (auto& replica : replicas_)
      kill(replica->id, interrupted_);
    while (!interrupted_ && step(never)) {
    }
  }

 private:
  struct virtual_replica {
    virtual_replica(replica_id name, process_transport transport)
        : id(name), inbox(transport),
          splitter(transport == process_transport::stream ? stream_terminator : "\n"),
          is_unannounced(transport == process_transport::standard_io) {}
    bool is_connected() const { return process && exit_deadline == never; }
    instant next_turn() const { return is_paused ? never : process->next_due(); }

    replica_id id;
    replica_inbox inbox;
    std::optional<virtual_process> process; ///< until it has ended
    message_splitter splitter;
    std::array<output_lines, 2> output{output_lines(output_stream::standard_output),
                                       output_lines(output_stream::standard_error)};
    std::uint16_t last_port = 0;
    instant exit_deadline = never; ///< set by SIGTERM
    bool is_unannounced;
    bool is_paused = false;
  };

  bool uses(process_transport transport) const { return config_.transport == transport; }

  instant next_event_of(const virtual_replica& replica) const {
    if (!replica.process)
      return never;
    return replica.is_unannounced
               ? instant{}
               : std::min({replica.next_turn(), replica.inbox.next_due(), replica.exit_deadline});
  }

  /// Handles the next event. Returns false if there is none until the deadline.
  bool step(instant deadline) {
    virtual_replica* next = nullptr;
    auto due = never;
    for (auto& replica : replicas_)
      if (const auto at = next_event_of(*replica); at < due) {
        due = at;
        next = replica.get();
      }
    if (!next || due > std::max(deadline, now_))
      return false;
    now_ = std::max(now_, due);
    if (std::exchange(next->is_unannounced, false))
      report_connection(*next);
    else if (next->exit_deadline <= now_)
      end_grace_period(*next);
    else if (next->inbox.next_due() <= now_)
      deliver(*next);
    else
      run_turn(*next);
    return true;
  }

  void deliver(virtual_replica& to) {
    const auto result = to.inbox.deliver(now_);
    if (result.any)
      to.process->notify_input();
    for (int i = 0; i < result.dropped; ++i)
      listener_.on_send_blocked(to.id);
    if (result.gave_up)
      report_hang(to, course::replica_error::not_reading, "socket buffer full, sender blocked");
  }

  void run_turn(virtual_replica& replica) {
    using enum virtual_process::outcome;
    const auto messages = replica.process->progress();
    const auto outcome = replica.process->run_turn(
        now_, [&](const auto& header, std::string_view bytes) { on_record(replica, header, bytes); });
    idle_turns_ += replica.process->progress() == messages ? 1 : 0;
    replica.inbox.retry();
    switch (outcome) {
    case waiting:
      return check_descriptors(replica);
    case ended:
      return report_exit(replica, "exited");
    case computes_forever:
      return report_hang(replica, course::replica_error::not_waiting,
                         "loops without waiting for a message or reading the clock");
    case prints_forever:
      return report_hang(replica, course::replica_error::not_waiting,
                         "prints without end, and never waits for a message");
    case interrupted:
      interrupted_ = true;
      return discard(replica);
    }
  }

  void on_record(virtual_replica& replica, const preload::record_header& header, std::string_view bytes) {
    if (header.kind == preload::record_kind::standard_output ||
        header.kind == preload::record_kind::standard_error)
      return replica.output[header.kind == preload::record_kind::standard_error].append(bytes,
                                                                                        printer_of(replica));
    if (!replica.is_connected())
      return;
    if (header.kind == preload::record_kind::connected) {
      replica.inbox.accept();
      return report_connection(replica);
    }
    const auto report = [&](std::string_view message) {
      has_activity_ = true;
      listener_.on_message(replica.id, message);
    };
    replica.last_port = header.port;
    if (uses(process_transport::datagram))
      report(bytes);
    else if (uses(process_transport::seqpacket))
      report(bytes.substr(0, socket_read_bytes));
    else
      replica.splitter.append(bytes, report);
  }

  output_lines::line_sink printer_of(const virtual_replica& replica) {
    return [this, id = replica.id](output_stream stream, const std::string& line) {
      listener_.on_output(id, stream, line);
    };
  }

  /// As on real time, a replica is dead once its connection or output closes.
  void check_descriptors(virtual_replica& replica) {
    const auto [out, err] = replica.process->child().pipes();
    std::array<pollfd, 3> fds{{{replica.inbox.connection(), POLLRDHUP, 0}, {out, 0, 0}, {err, 0, 0}}};
    if (!replica.is_connected() || poll(fds.data(), fds.size(), 0) <= 0)
      return;
    if (fds[0].revents != 0)
      report_exit(replica, "closed its connection");
    else if (uses(process_transport::datagram) ||
             (uses(process_transport::standard_io) && fds[1].revents != 0))
      report_exit(replica, "closed its output");
  }

  void report_connection(const virtual_replica& replica) {
    has_activity_ = true;
    listener_.on_connected(replica.id);
  }

  void report_exit(virtual_replica& replica, const std::string& otherwise) {
    const bool is_expected = !replica.is_connected();
    const auto reason = replica.process->child().exit_description().value_or(otherwise);
    discard(replica);
    if (is_expected)
      return;
    has_activity_ = true;
    listener_.on_exit(replica.id, reason);
  }

  void report_hang(virtual_replica& replica, course::replica_error kind, const std::string& reason) {
    discard(replica);
    has_activity_ = true;
    listener_.on_hang(replica.id, kind, reason);
  }

  /// As on real time, only the process that the simulator has started must exit.
  void end_grace_period(virtual_replica& replica) {
    if (replica.process->child().exit_description())
      return discard(replica);
    report_hang(replica, course::replica_error::not_exiting, "still running after SIGTERM");
  }

  /// Kills what is left of the replica. Its pipes hold only what bypassed the library, such as the dynamic
  /// loader's errors.
  void discard(virtual_replica& replica) {
    if (!replica.process)
      return;
    for (auto& stream : replica.output)
      stream.flush(printer_of(replica));
    replica.process->child().read_output(printer_of(replica));
    replica.process.reset();
    replica.inbox.close();
  }

  process_config config_;
  process_listener& listener_;
  std::vector<std::vector<std::string>> arguments_;
  random_source process_rng_;
  random_source latency_rng_;
  duration unix_epoch_offset_;
  scratch_directory overlay_; ///< must outlive the replicas
  std::vector<std::unique_ptr<virtual_replica>> replicas_;
  instant now_ = virtual_start;
  std::uint64_t idle_turns_ = 0;
  bool has_activity_ = false;
  bool interrupted_ = false;
};

} // namespace

std::unique_ptr<process_cluster> start_virtual_time_cluster(process_config config,
                                                            process_listener& listener) {
  return std::make_unique<virtual_time_cluster>(std::move(config), listener);
}

} // namespace troupe::sim
