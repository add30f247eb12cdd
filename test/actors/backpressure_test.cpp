// Backpressure in a multi-threaded replica: mailboxes must stay bounded while the raft actor is stalled.

#include "actors/disk/memory_storage.hpp"
#include "actors/runtime/loop_scheduler.hpp"
#include "actors/simulator/socket_reader.hpp"
#include "actors/system/file_descriptor.hpp"

#include "test/support/json_setup.hpp"
#include "test/support/temp_directory.hpp"

#include <doctest/doctest.h>

#include <poll.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cstring>
#include <filesystem>
#include <latch>
#include <thread>

namespace troupe::test::backpressure_test {

using namespace std::chrono_literals;

namespace {

/// The simulator's end of a SOCK_SEQPACKET socket, which blocks the sender instead of dropping messages.
class packet_simulator {
 public:
  packet_simulator() {
    listener_ = file_descriptor(::socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0));
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    std::memcpy(address.sun_path, path_.data(), path_.size());
    REQUIRE(::bind(listener_.get(), reinterpret_cast<sockaddr*>(&address), sizeof address) == 0);
    REQUIRE(::listen(listener_.get(), 1) == 0);
    transport = actors::simulator_socket::unix_socket(io, path_, json::transport_kind::seqpacket);
    socket_ = file_descriptor(::accept(listener_.get(), nullptr, nullptr));
    REQUIRE(socket_.is_open());
  }

  /// Returns false if the socket buffer is full.
  bool send(const std::string& message) {
    return ::send(socket_.get(), message.data(), message.size(), MSG_DONTWAIT) >= 0;
  }
  /// Returns an empty string if no message is available.
  std::string receive() {
    std::string bytes(1 << 16, '\0');
    const auto n = ::recv(socket_.get(), bytes.data(), bytes.size(), MSG_DONTWAIT);
    bytes.resize(n < 0 ? 0 : static_cast<std::size_t>(n));
    return bytes;
  }

  asio::io_context io;
  std::unique_ptr<actors::simulator_socket> transport;

 private:
  temp_directory directory_;
  std::string path_ = directory_ / "0000";
  file_descriptor listener_;
  file_descriptor socket_;
};

} // namespace

TEST_CASE("backpressure: mailboxes stay bounded while an actor is stalled, and no request is lost") {
  // One input can cause several messages: a proposal, a flush, a reply and a write.
  constexpr std::size_t max_fan_out = 4;
  constexpr int requests = 20'000;

  packet_simulator simulator;
  actors::memory_storage disk;
  std::latch stalled(1);
  std::latch release(1);
  std::atomic<bool> should_stall = false;
  actors::threaded_system system(2);
  raft::options raft;
  raft.startup_delay = 1ms;
  raft.election_timeout_min = 20ms;
  raft.election_timeout_max = 30ms;
  raft.heartbeat_interval = 10ms;
  raft.lease = 0ms;
  const auto after_step = [&](const raft::core&, const raft::effects&) {
    if (should_stall.exchange(false)) {
      stalled.count_down();
      release.wait();
    }
  };
  std::atomic<int> stops = 0;
  actors::host host{[](actors::log_level, const std::string&) {}, [&](const std::string&) { ++stops; }};
  json_setup fixture("0000", {}, *simulator.transport);
  auto setup = fixture.setup(disk, host, raft);
  setup.after_step = after_step;
  actors::replica replica(system.system(), std::move(setup));
  actors::socket_reader socket_reader(*simulator.transport, replica);

  int sent = 0;
  int replies = 0;
  std::size_t max_depth = 0;
  const auto step = [&](int limit) {
    while (sent < limit && simulator.send(get_message("0000", fmt::format("M{}", sent), "k")))
      ++sent;
    REQUIRE(socket_reader.receive());
    simulator.io.restart();
    simulator.io.poll();
    max_depth = std::max(max_depth, replica.depths().total());
    while (field_of(simulator.receive(), "type") == "ok")
      ++replies;
  };
  while (replies < 1) // wait until the replica serves requests as leader
    step(1);
  should_stall = true;
  while (!stalled.try_wait())
    step(2);

  // Without backpressure, this many iterations would admit every request.
  for (int i = 0; i < 2 * requests; ++i)
    step(requests);
  CHECK(socket_reader.is_full());
  CHECK(sent < requests);
  CHECK(max_depth >= actors::socket_reader::max_queued);

  release.count_down();
  while (replies < requests)
    step(requests);
  CHECK(max_depth <=
        max_fan_out * (actors::socket_reader::max_queued + actors::socket_reader::max_batch_size));
  CHECK(stops == 0);
  replica.stop();
  system.system().await_all_actors_done();
}

} // namespace troupe::test::backpressure_test
