// Real transports of which two have the same identity (server/docs/design/membership.md).

#include "server/peer/frames.hpp"
#include "server/peer/tcp_transport.hpp"

#include <doctest/doctest.h>

#include <list>
#include <thread>

namespace troupe::test::copies {
namespace {

using namespace std::chrono_literals;

constexpr replica_id alpha_id{1}, beta_id{2};

/// A transport with an event loop of its own, so that it can be paused.
struct node {
  node(replica_id id, const std::string& name, const std::string& cluster_name) : self{id, name, {}} {
    transport.listen("127.0.0.1", 0);
    transport.set_identity({cluster_name, id, name});
    transport.on_original_found([this] { has_found_original = true; });
    self.address = fmt::format("127.0.0.1:{}", transport.port());
  }
  void on_events(const std::vector<cluster::link_event>& received) {
    for (const auto& event : received)
      if (const auto* const notice = std::get_if<cluster::notice_received>(&event))
        senders.insert(std::get<cluster::status_report>(notice->notice).client_port);
      else
        events.push_back(event);
  }
  bool hears(const node& other) const { return senders.contains(other.transport.port()); }
  bool has_logged(std::string_view text) const { return log.find(text) != log.npos; }

  cluster::peer_info self;
  bool is_paused = false;
  bool has_found_original = false;
  std::set<std::uint16_t> senders;         ///< the peer ports of those whose reports have arrived
  std::vector<cluster::link_event> events; ///< all others
  std::string log;
  asio::io_context io;
  peer::tcp_transport transport{
      io, nullptr, {std::bind_front(&node::on_events, this), [this](const std::string& line) {
                      log += line;
                    }}};
};

struct transports {
  node& start(replica_id id, const std::string& name, const std::string& cluster_name = "ours") {
    return nodes.emplace_back(id, name, cluster_name);
  }
  /// Only a process that is clearly younger than its rival takes itself for the copy.
  node& start_copy(replica_id id, const std::string& name) {
    std::this_thread::sleep_for(100ms);
    return start(id, name);
  }
  void run_until(const std::function<bool()>& is_done) {
    for (const auto deadline = std::chrono::steady_clock::now() + 30s; !is_done();) {
      REQUIRE((std::chrono::steady_clock::now() < deadline));
      for (auto& next : nodes)
        if (!next.is_paused) {
          cluster::status_report report;
          report.client_port = next.transport.port();
          next.transport.broadcast(report, {});
          next.io.restart();
          next.io.run_for(1ms);
        }
    }
  }

  std::list<node> nodes;
};

struct two_members : transports {
  two_members() {
    alpha.transport.set_peers(members);
    beta.transport.set_peers(members);
    run_until([this] { return alpha.hears(beta) && beta.hears(alpha); });
  }
  void expect_refusal(const node& copy) {
    run_until([&] { return copy.has_found_original; });
    alpha.senders.clear();
    beta.senders.clear();
    run_until([this] { return alpha.hears(beta) && beta.hears(alpha); });
    CHECK_FALSE(alpha.hears(copy));
    CHECK(alpha.events.size() + beta.events.size() + copy.events.size() == 0);
    CHECK_FALSE(beta.has_found_original);
  }

  node& alpha = start(alpha_id, "alpha");
  node& beta = start(beta_id, "beta");
  std::vector<cluster::peer_info> members{alpha.self, beta.self};
};

} // namespace

TEST_CASE_FIXTURE(two_members, "copies: a member refuses a copy of its peer, and tells it why") {
  auto& copy = start_copy(beta_id, "beta");
  SUBCASE("at another address") { copy.transport.set_peers(members); }
  SUBCASE("with the address of the original") {
    copy.transport.advertise(parse_host_port(beta.self.address).value());
    copy.transport.set_peers(members);
  }
  SUBCASE("under another name") {
    copy.transport.set_identity({"ours", beta_id, "delta"});
    copy.transport.set_peers(members);
  }
  SUBCASE("which has lost data") {
    copy.transport.request_rejoin({alpha.self}, [](const auto&) {});
  }
  expect_refusal(copy);
}

TEST_CASE_FIXTURE(two_members, "copies: a copy waits while its original is paused") {
  beta.is_paused = true;
  auto& copy = start_copy(beta_id, "beta");
  copy.transport.set_peers(members);
  run_until([&] { return copy.has_logged("waiting to learn whether the previous process"); });
  CHECK_FALSE(copy.has_found_original);
  beta.is_paused = false;
  expect_refusal(copy);
}

TEST_CASE_FIXTURE(transports, "copies: an original proves itself although its address leads to the copy") {
  auto& alpha = start(alpha_id, "alpha");
  auto& beta = start(beta_id, "beta");
  auto& copy = start_copy(beta_id, "beta");
  const std::vector members{alpha.self, copy.self};
  beta.transport.advertise(parse_host_port(copy.self.address).value());
  beta.transport.set_peers(members);
  copy.is_paused = true;
  run_until([&] { return alpha.hears(beta); });
  copy.is_paused = false;
  copy.transport.set_peers(members);
  run_until([&] { return copy.has_found_original; });
  CHECK_FALSE(alpha.hears(copy));
  CHECK_FALSE(copy.hears(alpha));
}

TEST_CASE_FIXTURE(transports, "copies: an original does not believe a cluster of copies that it has dialed") {
  auto& alpha = start(alpha_id, "alpha");
  auto& beta = start(beta_id, "beta");
  auto& beta_copy = start(beta_id, "beta");
  const char* refusal = "another process with id 0001 is running";
  SUBCASE("it has a copy of the original") {
    auto& alpha_copy = start_copy(alpha_id, "alpha");
    beta_copy.transport.set_peers({alpha_copy.self, beta_copy.self});
  }
  SUBCASE("it has removed the original") {
    beta_copy.transport.set_peers({beta_copy.self});
    beta.transport.advertise(parse_host_port(beta_copy.self.address).value());
    beta.transport.set_peers({alpha.self, beta.self});
    beta_copy.is_paused = true;
    run_until([&] { return alpha.hears(beta); });
    beta_copy.is_paused = false;
    refusal = "it was removed";
  }
  alpha.transport.set_peers({alpha.self, beta_copy.self});
  run_until([&] { return beta_copy.has_logged(refusal); });
  int rounds = 0;
  run_until([&] { return ++rounds > 20; });
  CHECK_FALSE(alpha.has_found_original);
  CHECK(alpha.events.empty());
}

TEST_CASE_FIXTURE(transports,
                  "copies: an address that the list overrides is dialed only without a majority") {
  auto& alpha = start(alpha_id, "alpha");
  auto& beta = start(beta_id, "beta");
  auto& gamma = start({3}, "gamma");
  const std::vector members{alpha.self, beta.self, gamma.self};
  const auto connect_alpha = [&](const std::string& beta_address) {
    alpha.transport.use_contacts(
        {{"alpha", alpha.self.address}, {"beta", beta_address}, {"gamma", "127.0.0.1:1"}});
    alpha.transport.set_peers(members);
  };
  SUBCASE("the list is out of date") {
    connect_alpha("127.0.0.1:2");
    run_until([&] { return gamma.hears(alpha); });
  }
  const auto expect_no_contact = [&] {
    const auto deadline = std::chrono::steady_clock::now() + 800ms;
    run_until([&] { return gamma.hears(alpha) || std::chrono::steady_clock::now() > deadline; });
    CHECK_FALSE(gamma.hears(alpha));
  };
  SUBCASE("it was abandoned before a restart") {
    alpha.transport.use_overrides({{gamma.self.address}}, nullptr);
    beta.is_paused = true;
    connect_alpha("127.0.0.1:2");
    expect_no_contact();
    run_until([&] { return alpha.has_logged("not dialing gamma (id 0003) at " + gamma.self.address); });
  }
  SUBCASE("unless the member has moved away from the listed address") {
    alpha.transport.use_overrides({.abandoned = {}, .outdated = {{{"gamma", "127.0.0.1:1"}}}}, nullptr);
    beta.transport.set_peers({alpha.self, beta.self});
    run_until([&] { return alpha.hears(beta); });
    connect_alpha(beta.self.address);
    run_until([&] { return gamma.hears(alpha); });
  }
  SUBCASE("the list leads to a majority") {
    std::vector<std::string> saved;
    alpha.transport.use_overrides({}, [&saved](const auto& record) { saved = record.abandoned; });
    beta.transport.set_peers({alpha.self, beta.self});
    run_until([&] { return alpha.hears(beta); });
    connect_alpha(beta.self.address);
    expect_no_contact();
    CHECK(saved == std::vector{gamma.self.address});
    gamma.transport.set_peers(members);
    run_until([&] { return saved.empty(); });
    alpha.transport.use_overrides({}, nullptr);
  }
}

TEST_CASE_FIXTURE(transports, "copies: another shard refuses a copy of a node that a status has named") {
  auto& other = start(alpha_id, "other", "theirs");
  auto& leader = start(alpha_id, "alpha");
  auto& follower = start(beta_id, "beta");
  auto& copy = start_copy(beta_id, "beta");
  SUBCASE("under its name") {}
  SUBCASE("under another name") { copy.transport.set_identity({"ours", beta_id, "delta"}); }
  for (auto& next : nodes)
    next.transport.enable_shards();
  cluster::shard_status status;
  status.state.name = "ours";
  for (const auto* const member : {&leader, &follower})
    status.nodes.push_back({{"id", member->self.name, member->self.address, "127.0.0.1", 1}});
  const cluster::to_shard envelope{{"theirs", "other", other.self.address}, status};
  leader.transport.send(envelope);
  run_until([&] { return !other.events.empty(); });
  run_until([&] {
    copy.transport.send(envelope);
    return copy.has_found_original || other.events.size() > 1;
  });
  CHECK(other.events.size() == 1);
  // CLUSTER FORGET FORCE must not conclude that the other shard is stopped.
  copy.transport.send(cluster::to_shard{{"theirs", "", other.self.address}, status});
  run_until([&] { return !copy.events.empty(); });
  CHECK(std::get<cluster::shard_unreachable>(copy.events.front()).may_be_running);
  follower.transport.send(envelope);
  run_until([&] { return other.events.size() == 2; });
}

} // namespace troupe::test::copies
