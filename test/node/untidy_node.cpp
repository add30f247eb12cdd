// A program that ends while its three nodes write, for exit_test.cpp:
//
//   untidy_node WHO ROLE OWNER HOST
//
// WHO calls `exit`: main, thread, callback, apply, is_read or on_log. ROLE says at which node: leader or
// follower. OWNER is global if a global variable destroys the nodes, and otherwise nothing does.
//
// The nodes use the certificates in ./certs. The program prints the number of acknowledged writes after each.

#include "actors/node/node.hpp"
#include "test/node/tally.hpp"

#include <fmt/format.h>
#include <openssl/ssl.h>
#include <unistd.h>

#include <array>
#include <mutex>
#include <thread>

namespace troupe::test {

namespace {

using namespace std::chrono_literals;

// The threads use these until the process has ended, so they have no destructors.
std::string_view who, host;
std::atomic<std::size_t> exiting = 0, writing = 0, restarting = 0;
std::atomic<bool> is_exit_due = false;
std::atomic<std::uint64_t> acknowledged = 0;

std::mutex shared_lock; ///< of the state machines and a callback

void exit_if(std::string_view caller, std::size_t n) {
  if (who == caller && is_exit_due && n == exiting && is_exit_due.exchange(false))
    std::exit(0);
}

void use_openssl() {
  auto* const context = SSL_CTX_new(TLS_method());
  if (!context)
    std::abort();
  SSL_CTX_free(context);
}

struct exiting_tally : tally {
  explicit exiting_tally(std::size_t own) : n(own) {}
  bool is_read(const command& cmd) const override {
    exit_if("is_read", n);
    return tally::is_read(cmd);
  }
  std::string apply(const command& cmd, const apply_context& context) override {
    if (const auto lock = n == exiting ? std::unique_lock(shared_lock) : std::unique_lock<std::mutex>(); lock)
      exit_if("apply", n);
    return tally::apply(cmd, context);
  }
  std::size_t n;
};

std::unique_ptr<node> start(std::size_t n) {
  const std::string name(1, static_cast<char>('a' + n));
  node_options options{.application = "test",
                       .make_state = [n] { return std::make_unique<exiting_tally>(n); },
                       .name = name,
                       .initial_cluster = {},
                       .data = name,
                       .peer_certs = "certs",
                       .max_call_time = 100ms,
                       .trace = "trace-" + name,
                       .on_log = [n](std::string_view) { exit_if("on_log", n); }};
  for (const char member : {'a', 'b', 'c'})
    options.initial_cluster[{member}] = fmt::format("{}:{}", host, 7111 + member - 'a');
  return std::make_unique<node>(std::move(options));
}

void await_writes(std::uint64_t count) {
  for (const auto target = acknowledged + count; acknowledged < target;)
    std::this_thread::sleep_for(1ms);
}

/// Destroyed after the nodes.
struct first_global {
  ~first_global() { use_openssl(); }
} first;

std::array<std::unique_ptr<node>, 3> nodes;
std::array<node*, 3> users{}; ///< through which the callbacks reach the nodes
bool is_owner = false;

/// Destroyed before the nodes, but after all that they have created. Meanwhile a peer connects, and a segment
/// ends.
struct last_global {
  ~last_global() {
    if (!users[0])
      return;
    nodes.at(restarting).reset();
    users.at(restarting) = (nodes.at(restarting) = start(restarting)).get();
    nodes.at(restarting)->wait_until_ready();
    await_writes(200);
    for (auto& next : nodes)
      if (!is_owner)
        std::ignore = next.release();
  }
} last;

/// Writes of two sizes, because only small ones make the log fill ahead. 200 of them exceed a segment.
void write_again(std::uint64_t number) {
  users.at(writing)->submit({"ADD", "w", std::to_string(number), std::string(number % 2 * 200'000, 'x')},
                            [number](const reply& result) {
                              if (result.outcome == outcome::ok) {
                                const auto line = std::to_string(++acknowledged) + '\n';
                                std::ignore = ::write(STDOUT_FILENO, line.data(), line.size());
                              }
                              write_again(number + 1);
                            });
}

/// Keeps the callbacks' thread of the exiting node busy with what the caller of `exit` may hold.
void read_again() {
  users.at(exiting)->submit({"TOTAL"}, [](const reply& result) {
    if (const std::lock_guard lock(shared_lock); result.outcome != outcome::ok)
      return;
    read_again();
  });
}

void run(std::string_view role) {
  use_openssl();
  for (std::size_t n = 0; n < nodes.size(); ++n)
    users.at(n) = (nodes.at(n) = start(n)).get();
  std::string leader;
  while (leader.empty())
    leader = nodes[0]->wait_until_ready() ? nodes[0]->status().leader : "";
  exiting = (static_cast<std::size_t>(leader[0] - 'a') + (role == "leader" ? 0 : 1)) % 3;
  writing = (exiting + 1) % 3;
  restarting = (exiting + 2) % 3;
  write_again(1);
  if (who == "apply" || who == "is_read")
    read_again();
  await_writes(10);
  is_exit_due = true;
  if (who == "main")
    return;
  if (who == "thread")
    std::thread([] { std::exit(0); }).detach();
  if (who == "on_log") // the node logs that
    nodes.at(exiting)->submit({"TOTAL"}, [](const reply&) { throw std::runtime_error("for the log"); });
  if (who == "callback" || who == "is_read")
    nodes.at(exiting)->submit({"TOTAL"}, [](const reply&) { exit_if("callback", exiting); });
  for (;;)
    ::pause();
}

} // namespace

} // namespace troupe::test

int main(int argc, char** argv) {
  using namespace troupe::test;
  if (argc != 5)
    return 2;
  who = argv[1];
  is_owner = argv[3] == std::string_view("global");
  host = argv[4];
  run(argv[2]);
}
