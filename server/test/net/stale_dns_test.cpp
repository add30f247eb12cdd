// Real transports on loopback addresses, each with its own view of DNS.

#include "server/peer/frames.hpp"
#include "server/peer/tcp_transport.hpp"
#include "server/test/net/test_certificates.hpp"

#include <future>
#include <mutex>
#include <set>

namespace troupe::test::stale_dns {
namespace {

using namespace std::chrono_literals;

const std::array<std::string, 3> names{"alpha", "beta", "gamma"};
constexpr std::size_t alpha = 0, beta = 1, gamma = 2;
/// Answers of the name server, besides the last byte of an address.
constexpr int no_answer = 0, hangs = -1;

std::string ip_of(int host) { return fmt::format("127.0.41.{}", host); }
replica_id id_of(std::size_t node) { return {static_cast<std::uint16_t>(node + 1)}; }

/// Lookups run on threads that may outlive the test.
struct name_server {
  net::resolver::result look_up(std::size_t asker, const std::string& name) {
    std::unique_lock lock(mutex);
    const int host = answers.at(asker).at(name);
    lock.unlock();
    if (host == hangs)
      released.wait();
    if (host <= no_answer)
      return {.error = "no such host"};
    return {{asio::ip::make_address(ip_of(host))}};
  }

  std::mutex mutex;
  std::array<std::map<std::string, int>, 3> answers; ///< by asking node
  std::shared_future<void> released;
};

/// Node N starts on host N + 1. All nodes use the same port, as pods do.
class named_cluster {
 public:
  explicit named_cluster(bool has_tls) : has_tls_(has_tls) {
    dns_->released = release_.get_future().share();
    for (auto& answers : dns_->answers)
      answers = {{"alpha", 1}, {"beta", 2}, {"gamma", 3}};
    for (const auto node : {alpha, beta, gamma})
      start(node, static_cast<int>(node) + 1);
    await_all_links();
  }
  ~named_cluster() {
    for (const auto node : {alpha, beta, gamma})
      stop(node);
  }
  named_cluster(const named_cluster&) = delete;
  named_cluster& operator=(const named_cluster&) = delete;

  void set_answer(std::size_t asker, std::size_t node, int host) {
    const std::scoped_lock lock(dns_->mutex);
    dns_->answers.at(asker)[names.at(node)] = host;
  }
  void stop(std::size_t node) { transports_.at(node).reset(); }
  void start(std::size_t node, int host, const std::string& cluster_name = "ours") {
    auto& transport = transports_.at(node);
    transport = std::make_unique<peer::tcp_transport>(
        io_, has_tls_ ? &tls_.at(names.at(node)) : nullptr,
        peer::tcp_transport::callbacks{
            std::bind_front(&named_cluster::on_events, this, node),
            [this, node](const std::string& line) { logs_.at(node).push_back(line); }},
        [dns = dns_, node](const std::string& name) { return dns->look_up(node, name); });
    transport->listen(ip_of(host), port_);
    transport->advertise({names.at(node)});
    transport->set_identity({cluster_name, id_of(node), names.at(node)});
    std::vector<cluster::peer_info> members;
    for (const auto member : {alpha, beta, gamma})
      members.push_back({id_of(member), names.at(member), address_of(member)});
    transport->set_peers(members);
  }
  std::string address_of(std::size_t node) const { return fmt::format("{}:{}", names.at(node), port_); }

  /// Meanwhile, each node keeps sending to each other a message that names its receiver.
  void run_until(const std::function<bool()>& is_done) {
    for (int round = 0; !is_done(); ++round) {
      REQUIRE(round < 1'500);
      for (const auto& transport : transports_)
        if (transport) {
          transport->broadcast({}, {});
          for (const auto to : {alpha, beta, gamma})
            transport->send(id_of(to), cluster::notice(cluster::record_request{to}));
        }
      io_.restart();
      io_.run_for(20ms);
    }
  }
  void await_all_links() {
    const auto running = static_cast<std::size_t>(
        std::ranges::count_if(transports_, [](const auto& transport) { return transport != nullptr; }));
    io_.poll();
    links_.clear();
    run_until([&] { return links_.size() == running * (running - 1); });
  }
  std::ptrdiff_t count_logged(std::size_t node, std::string_view text) const {
    return std::ranges::count_if(logs_.at(node),
                                 [=](const auto& line) { return line.find(text) != line.npos; });
  }
  void await_log(std::size_t node, std::string_view text) {
    run_until([&] { return count_logged(node, text) > 0; });
  }

 private:
  void on_events(std::size_t node, const std::vector<cluster::link_event>& events) {
    for (const auto& event : events) {
      const auto* const received = std::get_if<cluster::notice_received>(&event);
      if (const auto* const request =
              received ? std::get_if<cluster::record_request>(&received->notice) : nullptr) {
        CHECK(request->id == node);
        CHECK(received->address == address_of(received->from.value - 1U)); // this is what gets replicated
        links_.emplace(received->from, node);
      }
    }
  }

  bool has_tls_;
  std::promise<void> release_;
  std::shared_ptr<name_server> dns_ = std::make_shared<name_server>();
  std::map<std::string, asio::ssl::context> tls_ = make_tls_contexts({"alpha", "beta", "gamma"});
  asio::io_context io_;
  asio::ip::tcp::acceptor reserved_{io_, {asio::ip::address_v4::loopback(), 0}};
  std::uint16_t port_ = reserved_.local_endpoint().port();
  std::array<std::vector<std::string>, 3> logs_;
  std::set<std::pair<replica_id, std::size_t>> links_; ///< sender and receiver
  std::array<std::unique_ptr<peer::tcp_transport>, 3> transports_;
};

void with_and_without_tls(const std::function<void(named_cluster&, bool has_tls)>& test) {
  for (const bool has_tls : {false, true}) {
    CAPTURE(has_tls);
    named_cluster nodes(has_tls);
    test(nodes, has_tls);
  }
}

} // namespace

TEST_CASE("stale DNS: a node that has moved is reached although its name is stale, absent or hangs") {
  for (const int answer : {3, no_answer, hangs})
    with_and_without_tls([answer](named_cluster& nodes, bool) {
      CAPTURE(answer);
      nodes.set_answer(alpha, gamma, answer);
      nodes.set_answer(beta, gamma, answer);
      nodes.stop(gamma);
      nodes.start(gamma, 13);
      nodes.await_all_links();
      CHECK(nodes.count_logged(alpha, "connected to gamma (id 0003) at 127.0.41.13:") == 1);
      CHECK(nodes.count_logged(alpha, "DNS may be out of date") >= 1);
    });
}

TEST_CASE("stale DNS: two nodes that have moved and cannot resolve each other meet through a third") {
  with_and_without_tls([](named_cluster& nodes, bool) {
    nodes.stop(beta);
    nodes.stop(gamma);
    nodes.start(beta, 12);
    nodes.start(gamma, 13);
    nodes.await_all_links();
    nodes.stop(alpha);
    nodes.await_all_links();
  });
}

TEST_CASE("stale DNS: nodes that have swapped their addresses find each other") {
  with_and_without_tls([](named_cluster& nodes, bool) {
    for (const auto node : {alpha, beta, gamma})
      nodes.stop(node);
    nodes.start(alpha, 2);
    nodes.start(beta, 3);
    nodes.start(gamma, 1);
    nodes.await_all_links();
  });
}

TEST_CASE("stale DNS: an address that accepts connections and stays silent delays no other") {
  with_and_without_tls([](named_cluster& nodes, bool) {
    nodes.stop(gamma);
    asio::io_context io;
    const asio::ip::tcp::acceptor silent(
        io, {asio::ip::make_address(ip_of(3)), parse_host_port(nodes.address_of(gamma))->port});
    int rounds = 0;
    nodes.run_until([&] { return ++rounds > 10; });
    nodes.start(gamma, 13);
    nodes.await_all_links();
  });
}

TEST_CASE("wrong node: a member at another's address gets none of its messages, and the logs say so once") {
  with_and_without_tls([](named_cluster& nodes, bool has_tls) {
    nodes.stop(beta);
    nodes.stop(gamma);
    nodes.start(beta, 3);
    const auto* const reason = has_tls ? "wrong node: the certificate there is issued to beta, not gamma"
                                       : "wrong node: this is beta (id 0002), not gamma (id 0003)";
    nodes.await_log(alpha, reason);
    nodes.await_log(beta, has_tls ? reason : "wrong node: the address leads back to beta (id 0002) itself");
    nodes.await_all_links();
    int rounds = 0;
    nodes.run_until([&] { return ++rounds > 60; }); // long enough for a retry
    CHECK(nodes.count_logged(alpha, reason) == 1);
    CHECK(nodes.count_logged(beta, "rejected connection from alpha") == (has_tls ? 0 : 1));
  });
}

TEST_CASE("wrong node: a node of another cluster is refused, even with the same id and name") {
  with_and_without_tls([](named_cluster& nodes, bool) {
    nodes.stop(gamma);
    nodes.start(gamma, 3, "theirs");
    nodes.await_log(alpha, "rejected: cluster name mismatch: expected theirs, got ours");
    nodes.await_log(gamma, "rejected connection from alpha");
  });
}

TEST_CASE("log limiter: admits a topic once a minute, and a bounded number of topics") {
  net::log_limiter limiter;
  const net::log_limiter::time_point start;
  CHECK(limiter.admit("a", start));
  CHECK_FALSE(limiter.admit("a", start + 59s));
  int admitted = 0;
  for (int topic = 0; topic < 1'000; ++topic)
    admitted += limiter.admit(std::to_string(topic), start) ? 1 : 0;
  CHECK(admitted == 31);
  CHECK(limiter.admit("a", start + 60s));
}

} // namespace troupe::test::stale_dns
