#pragma once
// Real nodes in the process of the test.

#include "actors/node/node.hpp"
#include "test/support/process.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>
#include <unistd.h>

#include <array>
#include <mutex>
#include <optional>

namespace troupe::test {

/// Three nodes named a, b and c, which are not started yet. Each test process has a loopback address of its
/// own.
class node_fixture {
 public:
  static constexpr std::size_t size = 3;
  static std::string name_of(std::size_t n) { return {static_cast<char>('a' + n)}; }
  static std::string host() {
    const auto pid = static_cast<unsigned>(::getpid());
    return fmt::format("127.{}.{}.{}", 64 + (pid >> 16U), pid >> 8U & 255U, pid & 255U);
  }
  static std::uint16_t port_of(std::size_t n) { return static_cast<std::uint16_t>(7111 + n); }
  static std::string address_of(std::size_t n) { return fmt::format("{}:{}", host(), port_of(n)); }

  node_options options_of(std::size_t n, std::size_t members = size) {
    node_options options{.application = "test",
                         .make_state = make_state,
                         .name = name_of(n),
                         .initial_cluster = {},
                         .data = directory / name_of(n),
                         .timeout = std::chrono::milliseconds(hang_timeout_ms),
                         .on_log = [this, n](std::string_view line) {
                           const std::lock_guard lock(mutex_);
                           log_ += fmt::format("{}: {}\n", name_of(n), line);
                         }};
    for (std::size_t member = 0; member < members; ++member)
      options.initial_cluster[name_of(member)] = address_of(member);
    if (adjust)
      adjust(options);
    return options;
  }
  node& start(std::size_t n) { return nodes.at(n).emplace(options_of(n)); }
  /// Returns the leader.
  std::size_t start_all() {
    for (std::size_t n = 0; n < size; ++n)
      if (!nodes.at(n))
        start(n);
    return leader();
  }
  /// Waits until the nodes that have not stopped are ready, and agree on one of themselves.
  std::size_t leader() {
    std::string name;
    const auto agree = [&] {
      name.clear();
      for (const auto& next : nodes)
        if (const auto status = next ? next->status() : stopped_; status.phase != node_phase::stopped) {
          if (status.phase != node_phase::ready || (!name.empty() && status.leader != name))
            return false;
          name = status.leader;
        }
      const auto n = name.empty() ? size : static_cast<std::size_t>(name[0] - 'a');
      return n < size && nodes.at(n) && nodes.at(n)->status().leader == name;
    };
    const bool has_leader = eventually(agree);
    REQUIRE_MESSAGE(has_leader, log());
    return static_cast<std::size_t>(name[0] - 'a');
  }

  /// Returns the reply, or the outcome and its reason.
  static std::string text_of(const reply& result) {
    return result.outcome == outcome::ok ? result.value
                                         : fmt::format("{}: {}", to_string(result.outcome), result.value);
  }
  std::string execute(std::size_t n, command cmd) {
    return text_of(nodes.at(n)->submit(std::move(cmd)).get());
  }

  std::string log() {
    const std::lock_guard lock(mutex_);
    return log_;
  }
  void await_log(const std::string& part) {
    const bool appears = eventually([&] { return log().find(part) != std::string::npos; });
    CHECK_MESSAGE(appears, part, " in ", log());
  }
  void await_problem(std::size_t n, const std::string& part) {
    const bool appears =
        eventually([&] { return nodes.at(n)->status().problem.find(part) != std::string::npos; });
    CHECK_MESSAGE(appears, part, " in ", nodes.at(n)->status().problem);
  }

  temp_directory directory;
  state_machine_factory make_state = actors::make_key_value_store;
  std::function<void(node_options&)> adjust;

 private:
  const node_status stopped_{node_phase::stopped, "", {}, ""};
  std::mutex mutex_;
  std::string log_;

 public:
  std::array<std::optional<node>, size> nodes; ///< last, because their callbacks use the other members
};

/// The same, with certificates.
struct tls_fixture : node_fixture {
  tls_fixture() {
    issue("certs", "a b c");
    adjust = [this](node_options& options) { options.peer_certs = directory / "certs"; };
  }
  /// Creates a CA in the folder, and a certificate for each name.
  void issue(const std::string& folder, const std::string& names) const {
    const auto result = run_process(directory, {"/bin/sh", "-ec",
                                                fmt::format(R"(mkdir {0}; cd {0}
        new="openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc"
        $new -subj /CN={0} -keyout ca.key -out ca.pem
        for n in {1}; do $new -subj /CN=$n -CA ca.pem -CAkey ca.key -keyout $n.key -out $n.pem; done)",
                                                            folder, names)});
    REQUIRE_MESSAGE(result.status == 0, result.err);
  }
};

} // namespace troupe::test
