// Backpressure in a multi-threaded replica: mailboxes must stay bounded while the raft actor is stalled.

#include "actors/log_store/memory_storage.hpp"
#include "actors/network/json/intake.hpp"
#include "actors/runtime/loop.hpp"
#include "test/support/replica_group.hpp"

#include "test/support/json_setup.hpp"

#include <doctest/doctest.h>

#include <poll.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cstring>
#include <filesystem>
#include <latch>
#include <thread>

using namespace troupe;
using namespace troupe::test;
using namespace std::chrono_literals;

namespace {

/// The simulator's end of a SOCK_SEQPACKET socket, which blocks the sender instead of dropping messages.
class packet_simulator {
 public:
  packet_simulator() {
    REQUIRE(::mkdtemp(folder_.data()) != nullptr);
    path_ = folder_ + "/0000";
    listener_ = ::socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    std::memcpy(address.sun_path, path_.data(), path_.size());
    REQUIRE(::bind(listener_, reinterpret_cast<sockaddr*>(&address), sizeof address) == 0);
    REQUIRE(::listen(listener_, 1) == 0);
    edge = net::socket_edge::unix_socket(io, path_, wire::transport_kind::seqpacket);
    socket_ = ::accept(listener_, nullptr, nullptr);
    REQUIRE(socket_ >= 0);
  }
  ~packet_simulator() {
    ::close(socket_);
    ::close(listener_);
    std::filesystem::remove_all(folder_);
  }
  packet_simulator(const packet_simulator&) = delete;
  packet_simulator& operator=(const packet_simulator&) = delete;

  /// Returns false if the socket buffer is full.
  bool send(const std::string& message) {
    return ::send(socket_, message.data(), message.size(), MSG_DONTWAIT) >= 0;
  }
  /// Returns an empty string if no message is available.
  std::string receive() {
    std::string bytes(1 << 16, '\0');
    const auto n = ::recv(socket_, bytes.data(), bytes.size(), MSG_DONTWAIT);
    bytes.resize(n < 0 ? 0 : static_cast<std::size_t>(n));
    return bytes;
  }

  asio::io_context io;
  std::unique_ptr<net::socket_edge> edge;

 private:
  std::string folder_ = (std::filesystem::temp_directory_path() / "troupe-intake-XXXXXX").string();
  std::string path_;
  int listener_ = -1;
  int socket_ = -1;
};

} // namespace

TEST_CASE("backpressure: mailboxes stay bounded while an actor is stalled, and no request is lost") {
  // One input can cause several messages: a proposal, a flush, a reply and a write.
  constexpr std::size_t most_from_one = 4;
  constexpr int requests = 20'000;

  packet_simulator simulator;
  actors::memory_storage disk;
  std::latch stuck(1);
  std::latch let_go(1);
  std::atomic<bool> sticks = false;
  actors::threaded_system system(2);
  raft::options raft;
  raft.start_quiet = 1ms;
  raft.election_timeout_min = 20ms;
  raft.election_timeout_max = 30ms;
  raft.heartbeat_interval = 10ms;
  raft.lease = 0ms;
  const auto after_step = [&](const raft::core&, const raft::effects&) {
    if (sticks.exchange(false)) {
      stuck.count_down();
      let_go.wait();
    }
  };
  std::atomic<int> stops = 0;
  actors::host host{[](actors::log_level, const std::string&) {}, [&](const std::string&) { ++stops; }};
  json_side side("0000", {}, *simulator.edge);
  auto setup = side.setup(disk, host, raft);
  setup.after_step = after_step;
  actors::replica replica(system.system(), std::move(setup));
  net::intake intake(*simulator.edge, replica);

  int sent = 0;
  int answers = 0;
  std::size_t deepest = 0;
  const auto turn = [&](int most) {
    while (sent < most && simulator.send(get_message("0000", fmt::format("M{}", sent), "k")))
      ++sent;
    REQUIRE(intake.receive());
    simulator.io.restart();
    simulator.io.poll();
    deepest = std::max(deepest, replica.depths().sum());
    while (field_of(simulator.receive(), "type") == "ok")
      ++answers;
  };
  while (answers < 1) // wait until the replica serves requests as leader
    turn(1);
  sticks = true;
  while (!stuck.try_wait())
    turn(2);

  // Without backpressure, this many iterations would admit every request.
  for (int i = 0; i < 2 * requests; ++i)
    turn(requests);
  CHECK(intake.is_full());
  CHECK(sent < requests);
  CHECK(deepest >= net::intake::max_waiting);

  let_go.count_down();
  while (answers < requests)
    turn(requests);
  CHECK(deepest <= most_from_one * (net::intake::max_waiting + net::intake::messages_per_turn));
  CHECK(stops == 0);
  replica.stop();
  system.system().await_all_actors_done();
}
