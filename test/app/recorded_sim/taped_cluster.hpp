#pragma once
// Records what the replica processes of a run do, or plays that back without them.

#include "app/sim/processes/process_cluster.hpp"
#include "test/app/recorded_sim/tape.hpp"
#include "testkit/course/history_hash.hpp"

#include <algorithm>
#include <filesystem>
#include <utility>

namespace troupe::test {

/// On virtual time, the same calls cause the same callbacks. A playback therefore only has to check that it
/// gets the calls that were recorded, which it does by their hash.
class taped_cluster final : public sim::process_cluster, sim::process_listener {
 public:
  /// @param is_recording  whether to start the processes and write the tape, or to read it
  taped_cluster(sim::process_config config, process_listener& listener, tape& events, bool is_recording)
      : listener_(listener), tape_(events) {
    if (!config.virtual_time)
      give_up("a run on real time cannot be recorded");
    calls_.add('c', {}, no_replica,
               std::to_string(config.seed) + ' ' + std::to_string(config.replicas) + ' ' +
                   std::to_string(std::to_underlying(config.transport)));
    if (is_recording)
      live_ = process_cluster::start(std::move(config), *this);
    now_ = {duration(call('N', no_replica, "", [&] { return live_->now().since_start.count(); }))};
  }

  instant now() const override { return now_; }
  std::uint64_t idle_turns() const override { return idle_turns_; }

  wake_up run_until(instant deadline) override {
    const auto result =
        static_cast<wake_up>(call('W', no_replica, std::to_string(deadline.since_start.count()),
                                  [&] { return std::to_underlying(live_->run_until(deadline)); }));
    if (result == wake_up::idle)
      now_ = std::max(now_, deadline);
    return result;
  }
  void send(replica_id to, std::string bytes, instant deadline) override {
    command('S', to, bytes, [&] { live_->send(to, bytes, deadline); });
  }
  void learn_address(replica_id id) override {
    command('A', id, "", [&] { live_->learn_address(id); });
  }
  void kill(replica_id id, bool force) override {
    command('K', id, force ? "force" : "", [&] { live_->kill(id, force); });
  }
  void restart(replica_id id) override {
    command('R', id, "", [&] { live_->restart(id); });
  }
  void pause(replica_id id) override {
    command('P', id, "", [&] { live_->pause(id); });
  }
  void resume(replica_id id) override {
    command('U', id, "", [&] { live_->resume(id); });
  }
  void stop() override {
    command('T', no_replica, "", [&] { live_->stop(); });
    idle_turns_ = call('I', no_replica, "", [&] { return live_->idle_turns(); });
    if (const auto hash = call('H', no_replica, "", [&] { return calls_.value(); }); hash != calls_.value())
      give_up("the simulator treats the replicas differently than in the recording");
  }

 private:
  /// The kinds of the callbacks. The return from a call has a capital letter.
  enum callback : char {
    connected = 'c',
    message = 'm',
    output = 'o',
    exited = 'e',
    send_blocked = 'b',
    hang = 'h'
  };

  /// Returns the result of `live_call`, or the recorded one. The call's callbacks come first.
  template <class Call>
  std::uint64_t call(char kind, replica_id replica, std::string_view argument, const Call& live_call) {
    calls_.add(kind, now_, replica, argument);
    if (!live_)
      return play_until(kind);
    const auto result = static_cast<std::uint64_t>(live_call());
    tape_.write({.kind = kind, .value = result});
    return result;
  }

  template <class Call>
  void command(char kind, replica_id replica, std::string_view argument, const Call& live_call) {
    call(kind, replica, argument, [&] { return live_call(), 0; });
  }

  std::uint64_t play_until(char kind) {
    for (;;) {
      auto event = tape_.read();
      if (event.kind == kind)
        return event.value;
      report(event);
    }
  }

  void record(tape_event event) {
    event.delay = live_->now() - now_;
    tape_.write(event);
    report(event);
  }

  void report(const tape_event& event) {
    now_ = now_ + event.delay;
    switch (event.kind) {
    case connected:
      return listener_.on_connected(event.replica);
    case message:
      return listener_.on_message(event.replica, event.text);
    case output:
      return listener_.on_output(event.replica, static_cast<sim::output_stream>(event.value),
                                 replace_all(event.text, directory_mark, directory_));
    case exited:
      return listener_.on_exit(event.replica, event.text);
    case send_blocked:
      return listener_.on_send_blocked(event.replica);
    case hang:
      return listener_.on_hang(event.replica, static_cast<course::replica_error>(event.value), event.text);
    default:
      give_up("the simulator makes other calls than in the recording");
    }
  }

  void on_connected(replica_id id) override { record({connected, id}); }
  void on_message(replica_id id, std::string_view bytes) override {
    record({message, id, 0, std::string(bytes)});
  }
  void on_output(replica_id id, sim::output_stream stream, const std::string& line) override {
    record({output, id, static_cast<std::uint64_t>(stream), replace_all(line, directory_, directory_mark)});
  }
  void on_exit(replica_id id, const std::string& reason) override { record({exited, id, 0, reason}); }
  void on_send_blocked(replica_id id) override { record({send_blocked, id}); }
  void on_hang(replica_id id, course::replica_error kind, const std::string& reason) override {
    record({hang, id, static_cast<std::uint64_t>(kind), reason});
  }

  static std::string replace_all(std::string text, std::string_view from, std::string_view to) {
    for (auto at = text.find(from); at != std::string::npos; at = text.find(from, at + to.size()))
      text.replace(at, from.size(), to);
    return text;
  }

  /// Stands for the working directory, which is part of the paths in a traceback.
  static constexpr std::string_view directory_mark = "$PWD";
  std::string directory_ = std::filesystem::current_path().string();
  process_listener& listener_;
  tape& tape_;
  std::unique_ptr<process_cluster> live_; ///< null in a playback
  course::history_hash calls_;
  instant now_;
  std::uint64_t idle_turns_ = 0;
};

} // namespace troupe::test
