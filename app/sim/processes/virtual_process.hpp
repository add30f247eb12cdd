#pragma once
// The processes and threads of one replica on virtual time. They run only during `run_turn`.

#include "app/sim/processes/preload/shared_state.hpp"
#include "app/sim/processes/replica_inbox.hpp"
#include "app/sim/system/child_process.hpp"
#include "protocol/random_source.hpp"

#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

namespace troupe::sim {

/// The library that the replicas preload, as an ELF file. Empty if it does not support this processor.
std::string_view preload_library();

class virtual_process {
 public:
  struct launch {
    const process_config& config;
    replica_id id;
    std::vector<std::string> command;
    const replica_inbox& inbox;
    std::filesystem::path overlay; ///< receives the files that the replica writes
    duration unix_epoch_offset;
    instant start;
  };
  /// Gets messages, output and connections, in the order in which they happened.
  using record_sink = std::function<void(const preload::record_header&, std::string_view)>;
  enum class outcome { waiting, ended, computes_forever, prints_forever, interrupted };

  /// Throws needs_real_time or std::system_error.
  virtual_process(const launch& setup, random_source& rng);

  /// When a thread wants to run without any input.
  instant next_due() const;
  /// Wakes the threads that may be waiting for input.
  void notify_input();
  /// Takes effect in the next turn.
  void terminate();
  /// Runs threads until all of them wait. Throws needs_real_time.
  outcome run_turn(instant now, const record_sink& sink);

  /// Rises whenever a message comes or goes.
  std::uint64_t progress() const { return state_->progress; }
  child_process& child() { return *child_; }

 private:
  struct unmap {
    void operator()(preload::shared_state* state) const;
  };
  /// A period in which one thread runs, and no message comes or goes.
  struct busy_stretch {
    std::uint64_t id = 0;
    pid_t thread = 0;
    duration first_cpu_time{0};
    int times_asleep = 0;
    std::size_t output_bytes = 0;
  };
  busy_stretch& current_stretch();
  void spawn(const launch& setup);
  std::optional<outcome> await_turn();
  outcome classify_endless_computation();
  std::string locate_goroutine();
  void read_outbox(const record_sink& sink);
  void remove_process(pid_t process);
  void require_library_loaded() const;

  const process_config& config_;
  file_descriptor memory_;
  std::unique_ptr<preload::shared_state, unmap> state_;
  std::string settings_; ///< a copy of the start of `state_`, to notice if the replica overwrites it
  std::optional<child_process> child_;
  instant busy_until_;
  busy_stretch stretch_;
  bool has_started_ = false; ///< it has connected or sent a message
  bool has_input_ = false;
  bool is_terminating_ = false;
};

} // namespace troupe::sim
