#pragma once
// A process_cluster of one probe from test/app/replicas, with a record of all that it reports.

#include "app/sim/processes/process_cluster.hpp"
#include "test/support/process.hpp"

#include <array>
#include <chrono>
#include <deque>
#include <filesystem>
#include <fmt/format.h>
#include <string>
#include <vector>

namespace troupe::test {

inline const std::string python_probe = TROUPE_TEST_DIR "/app/replicas/probe.py";
inline constexpr std::array transport_names{"datagram", "stream", "seqpacket", "standard_io"};

struct probe_options {
  std::string program = python_probe;
  sim::process_transport transport = sim::process_transport::datagram;
  std::uint64_t seed = 1;
  bool virtual_time = true;
  std::string directory = "/";
  std::string setting = "PROBE_VERBOSE"; ///< one more change to the environment
  duration max_computation = std::chrono::seconds(30);
};

class probe_cluster final : sim::process_listener {
 public:
  static constexpr replica_id probe{0};

  /// Waits for the probe's hello.
  probe_cluster(const sim::watchdog& guard, const probe_options& options) {
    const auto environment = [options](replica_id) -> std::vector<std::string> {
      return {
          fmt::format("PROBE_TRANSPORT={}", transport_names.at(static_cast<std::size_t>(options.transport))),
          "PROBE_DIRECTORY=" + options.directory, options.setting};
    };
    cluster_ = sim::process_cluster::start({.program = options.program,
                                            .transport = options.transport,
                                            .replicas = 1,
                                            .seed = options.seed,
                                            .virtual_time = options.virtual_time,
                                            .guard = guard,
                                            .environment = environment,
                                            .max_computation = options.max_computation},
                                           *this);
    greeting = next();
  }

  sim::process_cluster* operator->() const { return cluster_.get(); }

  /// The next message without its braces, or the next incident. Empty if there is none in time.
  std::string next(duration timeout = std::chrono::milliseconds(hang_timeout_ms)) {
    for (const auto deadline = cluster_->now() + timeout; reports_.empty() && cluster_->now() < deadline;)
      cluster_->run_until(deadline);
    if (reports_.empty())
      return {};
    auto report = reports_.front();
    reports_.pop_front();
    return report;
  }

  void tell(const std::string& command) {
    cluster_->send(probe, '{' + command + '}', cluster_->now() + std::chrono::seconds(1));
  }

  std::string ask(const std::string& command) {
    tell(command);
    return next();
  }

  /// The seconds until the answer.
  double time(const std::string& command) {
    const auto start = cluster_->now();
    ask(command);
    return std::chrono::duration<double>(cluster_->now() - start).count();
  }

  std::string greeting;
  std::string messages; ///< each with its time
  std::string output;
  std::vector<instant> output_times;
  int blocked_sends = 0;

 private:
  void on_connected(replica_id) override {}
  void on_message(replica_id replica, std::string_view bytes) override {
    cluster_->learn_address(replica);
    messages += fmt::format("{} {}\n", cluster_->now().since_start.count(), bytes);
    reports_.emplace_back(bytes.substr(1, bytes.size() - 2));
  }
  void on_output(replica_id, sim::output_stream stream, const std::string& line) override {
    output += (stream == sim::output_stream::standard_error ? "stderr: " : "") + line + '\n';
    output_times.push_back(cluster_->now());
  }
  void on_exit(replica_id, const std::string& reason) override { reports_.push_back("exit: " + reason); }
  void on_send_blocked(replica_id) override { ++blocked_sends; }
  void on_hang(replica_id, course::replica_error, const std::string& reason) override {
    reports_.push_back("hang: " + reason);
  }

  std::deque<std::string> reports_;
  std::unique_ptr<sim::process_cluster> cluster_;
};

/// Writes an executable file, and returns its path.
inline std::string write_program(const temp_directory& dir, const std::string& name,
                                 const std::string& text) {
  auto path = dir.write(name, text);
  std::filesystem::permissions(path, std::filesystem::perms::owner_all);
  return path;
}

} // namespace troupe::test
