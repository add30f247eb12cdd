// Real transports of different shards on loopback addresses.

#include "actors/net/frame_reader.hpp"
#include "server/peer/frames.hpp"
#include "server/peer/tcp_transport.hpp"
#include "server/test/net/test_certificates.hpp"

#include <boost/asio/write.hpp>

#include <list>
#include <numeric>

namespace troupe::test::shard_link {
namespace {

using namespace std::chrono_literals;
using id_list = std::vector<std::uint64_t>;

cluster::shard_message numbered(std::uint64_t id, std::size_t bytes = 0) {
  return cluster::forwarded_publications{{{"", id, "", std::string(bytes, 'x')}}};
}

std::uint64_t number_of(const cluster::shard_message& message) {
  return std::get<cluster::forwarded_publications>(message).list.at(0).sequence;
}

id_list ids_below(std::size_t end) {
  id_list ids(end);
  std::iota(ids.begin(), ids.end(), 0);
  return ids;
}

struct node_options {
  std::string certificate = {}; ///< empty for plaintext
  std::uint16_t port = 0;
  bool is_sharded = true;
  peer::shard_link_limits limits = {};
};

/// A transport, and all that it has reported.
struct node {
  node(asio::io_context& io, asio::ssl::context* tls, const std::string& shard, const std::string& name,
       const node_options& options)
      : transport(io, tls,
                  {[this](const auto& events) { on_events(events); },
                   [this](const std::string& line) { log.push_back(line); }}) {
    transport.listen("127.0.0.1", options.port);
    transport.set_identity({shard, {1}, name});
    if (options.is_sharded)
      transport.enable_shards(options.limits);
    contact = {shard, name, fmt::format("127.0.0.1:{}", transport.port())};
  }
  void on_events(const std::vector<cluster::link_event>& events) {
    for (const auto& event : events)
      if (const auto* const received = std::get_if<cluster::from_shard>(&event)) {
        ids.push_back(number_of(received->message));
        last_sender = received->from;
      } else {
        failures.push_back(std::get<cluster::shard_unreachable>(event).reason);
        may_be_running = std::get<cluster::shard_unreachable>(event).may_be_running;
      }
  }
  void send(const cluster::shard_contact& to, std::uint64_t id, std::size_t bytes = 0) {
    transport.send(cluster::to_shard{to, numbered(id, bytes)});
  }
  std::ptrdiff_t count_logged(std::string_view text) const {
    return std::ranges::count_if(log, [=](const auto& line) { return line.find(text) != line.npos; });
  }

  id_list ids;
  cluster::shard_contact contact, last_sender;
  std::vector<std::string> failures, log;
  bool may_be_running = false; ///< in the last failure
  peer::tcp_transport transport;
};

/// A socket on which the test plays the node `rogue` of the shard `other`.
struct raw_node {
  explicit raw_node(asio::io_context& io) : socket(io) {}
  void write(const std::string& bytes) { asio::write(socket, asio::buffer(bytes)); }
  void send(const cluster::shard_message& message) {
    std::string bytes;
    peer::append_shard_frame(bytes, message);
    write(bytes);
  }
  void read() {
    socket.async_read_some(frames.prepare(), [this](boost::system::error_code error, std::size_t bytes) {
      frames.commit(bytes);
      has_ended = error.failed();
      if (!reply)
        reply = frames.next(peer::max_handshake_frame_bytes, peer::decode_frame);
      while (const auto message =
                 reply ? frames.next(peer::max_frame_bytes, peer::decode_shard_frame) : std::nullopt)
        ids.push_back(number_of(*message));
      if (!has_ended)
        read();
    });
  }

  asio::ip::tcp::socket socket;
  net::frame_reader frames;
  std::optional<peer::frame> reply;
  id_list ids;
  bool has_ended = false;
};

class fixture {
 public:
  node& start(const std::string& shard, const std::string& name, const node_options& options = {}) {
    if (!options.certificate.empty() && tls_.empty())
      tls_ = make_tls_contexts({"alpha", "beta"});
    return nodes_.emplace_back(io, options.certificate.empty() ? nullptr : &tls_.at(options.certificate),
                               shard, name, options);
  }
  void stop(const node& stopped) {
    nodes_.remove_if([&](const node& candidate) { return &candidate == &stopped; });
  }
  /// Returns after the reply to the hello. Nothing listens at the address that the hello advertises.
  raw_node& connect_raw(const node& to, std::uint64_t incarnation = 1) {
    auto& raw = raw_nodes_.emplace_back(io);
    raw.socket.connect({asio::ip::address_v4::loopback(), to.transport.port()});
    std::string bytes;
    peer::append_frame(
        bytes, peer::shard_hello{{peer::peer_protocol_version, "other", {1}, "rogue", 1}, incarnation});
    raw.write(bytes);
    raw.read();
    run_until([&] { return raw.reply.has_value(); });
    return raw;
  }
  void run_until(const std::function<bool()>& is_done) {
    for (const auto deadline = std::chrono::steady_clock::now() + 30s; !is_done();) {
      REQUIRE((std::chrono::steady_clock::now() < deadline));
      io.restart();
      io.run_one_for(10ms);
    }
  }
  /// Why a message for the address, as from CLUSTER MEET, has not arrived.
  std::string meet_error(node& sender, const std::string& address) {
    sender.failures.clear();
    sender.send({"", "", address}, 0);
    run_until([&] { return !sender.failures.empty(); });
    return sender.failures.front();
  }
  /// An address at which connections open, and nothing answers.
  cluster::shard_contact silent_contact(const std::string& shard, const std::string& name) const {
    return {shard, name, net::format_endpoint(silent_.local_endpoint())};
  }

  asio::io_context io;

 private:
  std::map<std::string, asio::ssl::context> tls_;
  asio::ip::tcp::acceptor silent_{io, {asio::ip::address_v4::loopback(), 0}};
  std::list<raw_node> raw_nodes_;
  std::list<node> nodes_; ///< last, because a transport that ends runs the handlers of the others
};

} // namespace

TEST_CASE_FIXTURE(fixture,
                  "shard link: a node that is known only by its address is reached, and can answer") {
  for (const bool has_tls : {false, true}) {
    auto& alpha = start("a", "alpha", {.certificate = has_tls ? "alpha" : ""});
    auto& beta = start("b", "beta", {.certificate = has_tls ? "beta" : ""});
    alpha.send({"", "", beta.contact.address}, 0, 1 << 20);
    run_until([&] { return !beta.ids.empty(); });
    CHECK(beta.last_sender.shard == "a");
    CHECK(beta.last_sender.node == "alpha");
    CHECK(beta.last_sender.address == alpha.contact.address);
    beta.send(beta.last_sender, 1);
    run_until([&] { return !alpha.ids.empty(); });
    CHECK(alpha.last_sender.shard == "b");
    CHECK(alpha.last_sender.node == "beta");
    CHECK(alpha.last_sender.address == beta.contact.address);
    CHECK(alpha.log.size() + beta.log.size() == 0);
  }
}

TEST_CASE_FIXTURE(fixture, "shard link: nothing is lost or reordered when both ends dial at once") {
  constexpr std::size_t count = 200;
  auto& alpha = start("a", "alpha");
  auto& beta = start("b", "beta");
  for (std::size_t id = 0; id < count; ++id) {
    alpha.send(beta.contact, id);
    beta.send(alpha.contact, id);
    io.poll_one();
  }
  run_until([&] { return alpha.ids.size() == count && beta.ids.size() == count; });
  CHECK(alpha.ids == ids_below(count));
  CHECK(beta.ids == ids_below(count));
}

TEST_CASE_FIXTURE(fixture, "shard link: a node that has moved is answered on the connection that it opens") {
  auto& alpha = start("a", "alpha");
  auto& beta = start("b", "beta");
  alpha.send(silent_contact("b", "beta"), 0);
  beta.send(alpha.contact, 7);
  run_until([&] { return !beta.ids.empty(); });
  alpha.send(silent_contact("b", "beta"), 1);
  run_until([&] { return beta.ids.size() == 2; });
  CHECK(beta.ids == ids_below(2));
}

TEST_CASE_FIXTURE(fixture,
                  "shard link: the connection of a restarted node replaces the one that it left behind") {
  auto& alpha = start("a", "alpha");
  auto& before = connect_raw(alpha, 1);
  before.send(numbered(0));
  run_until([&] { return alpha.ids.size() == 1; });
  auto& after = connect_raw(alpha, 2);
  after.send(numbered(1));
  run_until([&] { return alpha.ids.size() == 2; });
  alpha.send(alpha.last_sender, 0);
  run_until([&] { return before.has_ended && !after.ids.empty(); });
  CHECK(before.ids.empty());
}

TEST_CASE_FIXTURE(fixture, "shard link: a node is reached again after an outage, which is logged once") {
  auto& alpha = start("a", "alpha");
  auto& first = start("b", "beta");
  const auto contact = first.contact;
  const auto port = first.transport.port();
  stop(first);
  for (int attempt = 0; attempt < 3; ++attempt)
    CHECK(meet_error(alpha, contact.address) == "Connection refused");
  CHECK_FALSE(alpha.may_be_running);
  CHECK(alpha.log.size() == 1);
  auto& beta = start("b", "beta", {.port = port});
  alpha.send({"", "", contact.address}, 1);
  run_until([&] { return !beta.ids.empty(); });
  CHECK(beta.ids == id_list{1});
}

TEST_CASE_FIXTURE(fixture, "shard link: the sender learns why a node refuses it") {
  auto& alpha = start("a", "alpha");
  CHECK(meet_error(alpha, start("b", "beta", {.is_sharded = false}).contact.address) ==
        "rejected: beta does not run with --topology sharded");
  CHECK(meet_error(alpha, start("a", "gamma").contact.address) ==
        "rejected: gamma belongs to the same shard");
  auto& waiting = start("", "delta", {.is_sharded = false});
  waiting.transport.await_bootstrap(
      [](const auto&) { FAIL("another shard must not be taken for its cluster"); });
  CHECK(meet_error(alpha, waiting.contact.address) == "rejected: delta is still waiting for its own cluster");
  CHECK(meet_error(alpha, "192.0.2.1:7") == "an address other than loopback requires --peer-certs");
  CHECK(meet_error(alpha, ":7") == "invalid address");
}

TEST_CASE_FIXTURE(fixture, "shard link: a message does not reach another node or shard at the same address") {
  auto& alpha = start("a", "alpha");
  auto& beta = start("b", "beta");
  alpha.send(beta.contact, 0);
  run_until([&] { return !beta.ids.empty(); });
  alpha.send({"c", "beta", beta.contact.address}, 1);
  alpha.send({"b", "gamma", beta.contact.address}, 2);
  run_until([&] { return alpha.log.size() == 2; });
  CHECK(alpha.count_logged("wrong shard: beta belongs to b, not c") == 1);
  CHECK(alpha.count_logged("wrong node: this is beta, not gamma") == 1);
  CHECK(beta.ids == id_list{0});
  CHECK(alpha.failures.empty());
}

TEST_CASE_FIXTURE(fixture, "shard link: neither end may use a name that is not in its certificate") {
  auto& alpha = start("a", "alpha", {.certificate = "alpha"});
  auto& impostor = start("b", "gamma", {.certificate = "beta"});
  const std::string mismatch = "certificate name mismatch: issued to beta, presented by gamma";
  CHECK(meet_error(impostor, alpha.contact.address) == "rejected: " + mismatch);
  CHECK(meet_error(alpha, impostor.contact.address) == mismatch);
  CHECK(alpha.ids.size() + impostor.ids.size() == 0);
}

TEST_CASE_FIXTURE(fixture,
                  "shard link: a hostile frame closes the connection, and nothing after it is delivered") {
  std::string bytes, reason = "malformed frame";
  SUBCASE("no message") { bytes.assign("\1\0\0\0\0", 5); } // an empty frame would be a receipt
  SUBCASE("a frame of the own shard") { peer::append_frame(bytes, peer::raft_frame{timeout_now{{2}}}); }
  SUBCASE("too large") { std::tie(bytes, reason) = std::pair("\xff\xff\xff\x7f", "frame too large"); }
  SUBCASE("a slot out of range") {
    peer::append_shard_frame(bytes, cluster::slot_chunk{{"other", {1}, cluster::slot_count}});
    reason = "invalid slot_chunk";
  }
  peer::append_shard_frame(bytes, numbered(0));
  auto& alpha = start("a", "alpha");
  auto& rogue = connect_raw(alpha);
  rogue.write(bytes);
  run_until([&] { return rogue.has_ended; });
  CHECK(alpha.count_logged(reason) == 1);
  CHECK(alpha.ids.empty());
}

TEST_CASE_FIXTURE(fixture,
                  "shard link: an idle connection ends, without losing a message that is on its way") {
  auto& alpha = start("a", "alpha", {.limits = {.idle_time = 200ms}});
  auto& rogue = connect_raw(alpha);
  rogue.send(numbered(0));
  run_until([&] { return rogue.has_ended; });
  rogue.send(numbered(1));
  run_until([&] { return alpha.ids.size() == 2; });
}

TEST_CASE_FIXTURE(fixture, "shard link: the messages that wait are limited") {
  constexpr std::size_t message_bytes = 1'000;
  peer::shard_link_limits limits;
  SUBCASE("per node") { limits.node_queue_bytes = 3 * message_bytes; }
  SUBCASE("in total") { limits.total_queue_bytes = 3 * message_bytes; }
  auto& alpha = start("a", "alpha", {.limits = limits});
  auto& beta = start("b", "beta");
  for (const auto* const phase : {"connecting", "connected"}) {
    CAPTURE(phase);
    beta.ids.clear();
    for (std::uint64_t id = 0; id < 10; ++id)
      alpha.send(beta.contact, id, message_bytes);
    run_until([&] { return beta.ids.size() >= 3; });
    io.poll();
    alpha.send(beta.contact, 3);
    run_until([&] { return beta.ids.size() >= 4; });
    io.poll();
    CHECK(beta.ids == ids_below(4));
  }
  CHECK(alpha.count_logged("too many are waiting") == 1);
}

TEST_CASE_FIXTURE(fixture, "shard link: the connections are limited, and one node cannot use them up") {
  auto& alpha = start("a", "alpha", {.limits = {.connections = 5}});
  auto& oldest = connect_raw(alpha);
  for (int n = 0; n < 10; ++n)
    CHECK(std::holds_alternative<peer::shard_hello>(*connect_raw(alpha).reply));
  run_until([&] { return oldest.has_ended; });
  start("b", "beta").send(alpha.contact, 0);
  run_until([&] { return !alpha.ids.empty(); });
  auto& gamma = start("c", "gamma");
  CHECK(meet_error(gamma, alpha.contact.address) ==
        "rejected: alpha has too many connections to other shards");
  CHECK(meet_error(alpha, gamma.contact.address) == "too many connections to other shards");
}

} // namespace troupe::test::shard_link
