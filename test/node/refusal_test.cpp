// Wrong options, directories, peers and certificates get one clear error, and lose nothing.

#include "actors/net/dialer.hpp"
#include "actors/node/network/frames.hpp"
#include "test/node/node_fixture.hpp"

#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/read.hpp>
#include <boost/asio/write.hpp>

#include <fstream>

namespace troupe::test::node_refusal_test {

using namespace std::chrono_literals;
namespace asio = boost::asio;
namespace files = std::filesystem;

namespace {

/// Returns the message of the exception with which the node refuses to start.
std::string refusal_of(const node_options& options) try {
  const node started(options);
  return "it has started";
} catch (const std::exception& error) {
  return error.what();
}

#define CHECK_REFUSED(options, part)                                                                         \
  CHECK(refusal_of(options).c_str() == doctest::Contains(std::string(part).c_str()))

struct intruder {
  explicit intruder(std::size_t n) {
    socket.connect({asio::ip::make_address(node_fixture::host()), node_fixture::port_of(n)});
  }
  /// Returns once the node has closed the connection.
  void send_and_await_close(const std::string& bytes) {
    boost::system::error_code closed;
    asio::write(socket, asio::buffer(bytes), closed);
    std::string ignored;
    asio::read(socket, asio::dynamic_buffer(ignored), closed);
  }
  asio::io_context io;
  asio::ip::tcp::socket socket{io};
};

} // namespace

TEST_CASE_FIXTURE(node_fixture, "node: a wrong option is named, and leaves no directory") {
  const std::vector<std::pair<std::function<void(node_options&)>, std::string>> cases{
      {[](auto& o) { o.application = ""; }, "application: \"\" is not a name"},
      {[](auto& o) { o.name = "../a"; }, "name: \"../a\" is not a name"},
      {[](auto& o) { o.name = "d"; }, "initial_cluster: does not list this node, d"},
      {[](auto& o) { o.make_state = nullptr; }, "make_state: the function is empty"},
      {[](auto& o) { o.make_state = [] { return nullptr; }; }, "make_state: the function returned null"},
      {[](auto& o) { o.initial_cluster["b"] = "127.0.0.1"; },
       "initial_cluster: \"127.0.0.1\" is not HOST:PORT"},
      {[](auto& o) { o.initial_cluster["b"] = o.initial_cluster["c"]; }, "twice"},
      {[](auto& o) {
         o.initial_cluster = {{"a", "LOCALHOST:1"}, {"b", "localhost:1"}};
       },
       "lists localhost:1 twice"},
      {[](auto& o) { o.initial_cluster["b"] = "0.0.0.0:1"; }, "a wildcard belongs in the option listen"},
      {[](auto& o) { o.initial_cluster["b"] = "b.example:1"; }, "peer_certs: is required"},
      {[](auto& o) { o.listen = "0.0.0.0:7111"; }, "peer_certs: is required"},
      {[](auto& o) { o.listen = "localhost:7111"; }, "listen: localhost is not an IP address"},
      {[](auto& o) { o.data = ""; }, "data: a node needs a directory"},
      {[](auto& o) { o.timeout = 0ms; }, "timeout: 0 ms is not"},
      {[](auto& o) { o.max_call_time = std::chrono::milliseconds::max(); }, "max_call_time: "},
      {[](auto& o) { o.max_pending_bytes = 0; }, "max_pending_bytes: "},
      {[](auto& o) { o.peer_certs = "/nowhere"; }, "/nowhere/a.pem: No such file"}};
  for (const auto& [spoil, message] : cases) {
    auto options = options_of(0);
    spoil(options);
    CHECK_REFUSED(options, message);
    CHECK_FALSE(files::exists(directory / "a"));
  }
}

TEST_CASE_FIXTURE(node_fixture, "node: a port or a directory that is in use is refused") {
  start(0);
  auto options = options_of(0);
  options.data = directory / "other";
  CHECK_REFUSED(options, fmt::format("cannot listen at {}: Address already in use", address_of(0)));
  options = options_of(1);
  options.data = directory / "a";
  CHECK_REFUSED(options, directory / "a");
  options = options_of(1);
  options.trace = directory / "no/such/folder";
  CHECK_REFUSED(options, "no/such/folder");
  start_all();
}

TEST_CASE_FIXTURE(node_fixture, "node: a directory is refused by another application, name or address") {
  start_all();
  execute(0, {"SET", "k", "v"});
  nodes[0].reset();
  auto options = options_of(0);
  options.application = "other";
  CHECK_REFUSED(options, "belongs to the application test, not other");
  options = options_of(0);
  options.initial_cluster["a"] = address_of(5);
  CHECK_REFUSED(options, "belongs to a at " + address_of(0));
  nodes[0].emplace(options_of(0, 1));
  await_problem(0, "initial_cluster lists only this node");
  nodes[0].reset();
  nodes[1].reset();
  options = options_of(1);
  options.data = directory / "a";
  CHECK_REFUSED(options, "belongs to the node a, not b");
  options.data = directory.path();
  CHECK_REFUSED(options, "It belongs to another program");
  start_all();
  CHECK(execute(0, {"GET", "k"}) == "v");
}

TEST_CASE_FIXTURE(node_fixture, "node: the loss or the damage of any file is refused") {
  start_all();
  execute(0, {"SET", "k", "v"});
  nodes[0].reset();
  files::copy(directory / "a", directory / "intact");
  std::size_t count = 0;
  for (const auto& file : files::directory_iterator(directory / "intact")) {
    const auto name = file.path().filename().string();
    CAPTURE(name);
    const bool has_slots = name == "replies" || name == "peer-positions"; // a power cut can tear those
    if (file.file_size() == 0 || name == "lock" || name == "clean-shutdown" || has_slots)
      continue;
    ++count;
    for (const bool is_lost : {true, false}) {
      files::remove_all(directory / "a");
      files::copy(directory / "intact", directory / "a");
      if (is_lost)
        files::remove(directory / ("a/" + name));
      else
        std::fstream(directory / ("a/" + name), std::ios::in | std::ios::out) << "garbage";
      CHECK_REFUSED(options_of(0), directory / "a");
    }
  }
  CHECK(count == 3); // the node's file, the identity and a segment
  files::remove_all(directory / "a");
  files::create_directory(directory / "a");
  files::copy_file(directory / "intact/node", directory / "a/node");
  CHECK_REFUSED(options_of(0), "this node has had a log. Stop the node if it runs, move what");
}

TEST_CASE_FIXTURE(node_fixture,
                  "node: a wiped node joins only with a majority, so an acknowledged write survives") {
  const auto first = start_all();
  const auto stale = (first + 1) % size, wiped = (first + 2) % size;
  nodes.at(stale).reset();
  REQUIRE(nodes.at(first)->submit({"SET", "k", "acknowledged"}).get().outcome == outcome::ok);
  nodes.at(wiped).reset();
  nodes.at(first).reset();
  files::remove_all(directory / name_of(wiped));
  start(stale);
  start(wiped);
  await_problem(wiped, "it has no leader");
  CHECK_FALSE(nodes.at(stale)->wait_until_ready(3s)); // longer than an election takes
  start(first);
  CHECK(execute(stale, {"GET", "k"}) == "acknowledged");
  CHECK(execute(wiped, {"GET", "k"}) == "acknowledged");
}

TEST_CASE_FIXTURE(node_fixture, "node: both ends say why a peer of another application or list is refused") {
  start(0);
  auto options = options_of(1);
  options.application = "other";
  nodes[1].emplace(options);
  await_problem(0, "it refuses this node: a runs the application test, and b runs other");
  await_log("b runs the application other, and a runs test");
  nodes[1].reset();
  files::remove_all(directory / "b");
  nodes[1].emplace(options_of(1, 2));
  await_problem(0, "initial_cluster differs");
  nodes[1].reset();
  start_all();
}

TEST_CASE_FIXTURE(node_fixture, "node: a member of another cluster at the same address is refused") {
  start_all();
  execute(0, {"SET", "k", "old cluster"});
  for (auto& next : nodes)
    next.reset();
  files::rename(directory / "a", directory / "old");
  files::remove_all(directory / "b");
  files::remove_all(directory / "c");
  start_all();
  nodes[0].reset();
  auto options = options_of(0);
  options.data = directory / "old";
  nodes[0].emplace(options);
  await_problem(0, "it refuses this node: a belongs to the cluster");
  CHECK(execute(1, {"GET", "k"}) == "");
}

TEST_CASE_FIXTURE(node_fixture, "node: garbage and silence at the port disturb nothing") {
  start_all();
  for (const auto& garbage :
       {std::string("GET / HTTP/1.1\r\n\r\n"), std::string("\3\0\0\0abc", 7), std::string("\1\0\0\0\103", 5),
        std::string(1 << 20, '\xff'), std::string(4, '\0'), std::string("\x16\3\1\2")})
    intruder(0).send_and_await_close(garbage);
  await_log("it does not speak the protocol of troupe::node");
  std::vector<std::unique_ptr<intruder>> idle;
  for (int i = 0; i < 100; ++i)
    idle.push_back(std::make_unique<intruder>(0));
  nodes[1].reset();
  start(1);
  nodes[2].reset();
  CHECK(nodes[1]->submit({"SET", "k", "v"}).get().outcome == outcome::ok);
  idle.back()->send_and_await_close("");
}

TEST_CASE_FIXTURE(node_fixture, "node: a peer that is no member cannot tell it that it has been removed") {
  nodes[0].emplace(options_of(0, 1)).wait_until_ready();
  intruder outsider(0);
  asio::ip::tcp::acceptor port(outsider.io, {asio::ip::make_address(host()), port_of(5)});
  std::string hello, refusal;
  actors::frames::encode(hello, actors::frames::hello{.application = "test",
                                                      .cluster = "",
                                                      .sender = {"x", address_of(5)},
                                                      .receiver = "a",
                                                      .credentials = {}});
  actors::frames::encode(refusal, actors::frames::refusal{.reason = "go away", .has_left = {true}});
  asio::write(outsider.socket, asio::buffer(hello));
  auto dialed_back = port.accept();
  asio::write(dialed_back, asio::buffer(refusal));
  port.accept(); // it has read the refusal, and tries again
  CHECK(execute(0, {"GET", "k"}) == "");
}

TEST_CASE_FIXTURE(node_fixture, "node: a peer whose name does not resolve is dialed where it was last seen") {
  start(0);
  asio::io_context io;
  net::resolver names(io, [](const std::string&) { return net::resolver::result{.error = "no server"}; });
  for (const auto& hint : {std::string(), host()}) {
    std::optional<std::string> error;
    std::make_shared<net::dialer>(io, nullptr,
                                  net::dialer::target{.address = {"a.example", port_of(0)}, .hint = hint})
        ->start(names, [&](std::unique_ptr<net::stream>, const std::string& reason) { error = reason; });
    io.restart();
    io.run();
    CHECK(error == (hint.empty() ? "cannot resolve the host name: no server" : ""));
  }
}

TEST_CASE_FIXTURE(tls_fixture, "node: with certificates, only their holders take part") {
  start(0);
  start(1);
  issue("foreign", "c");
  auto options = options_of(2);
  options.peer_certs = directory / "foreign";
  nodes[2].emplace(options);
  await_problem(0, "certificate verify failed");
  nodes[2].reset();
  options.peer_certs.clear();
  nodes[2].emplace(options);
  await_log("a: warning: TLS handshake with");
  await_log("the peer uses TLS, but this node was started without peer certificates");
  nodes[2].reset();
  start_all();
  intruder(0).send_and_await_close("GET / HTTP/1.1\r\n\r\n");
  CHECK(nodes[2]->submit({"SET", "k", std::string(1 << 20, 'x')}).get().outcome == outcome::ok);
  CHECK(execute(1, {"GET", "k"}).size() == 1 << 20);
}

TEST_CASE_FIXTURE(tls_fixture, "node: a certificate of another name or CA is refused at the start") {
  for (const std::string suffix : {".pem", ".key"})
    files::copy_file(directory / ("certs/b" + suffix), directory / ("certs/a" + suffix),
                     files::copy_options::overwrite_existing);
  CHECK_REFUSED(options_of(0), R"(a.pem: issued to "b", but this node is "a")");
  issue("foreign", "");
  files::copy_file(directory / "foreign/ca.pem", directory / "certs/ca.pem",
                   files::copy_options::overwrite_existing);
  CHECK_REFUSED(options_of(1), "b.pem: not trusted by");
}

TEST_CASE_FIXTURE(node_fixture, "node: members may be listed by host name, and listen at another address") {
  adjust = [](node_options& options) {
    options.listen = options.initial_cluster.at(options.name);
    options.initial_cluster = {{"a", "localhost:1"}};
  };
  start(0);
  CHECK(execute(0, {"GET", "k"}) == "");
  intruder(0).send_and_await_close("garbage");
}

TEST_CASE("node: a list of members must not repeat a name") {
  CHECK_THROWS_WITH(member_addresses({{"a", "127.0.0.1:1"}, {"b", "127.0.0.1:2"}, {"a", "127.0.0.1:3"}}),
                    doctest::Contains("lists a name twice"));
  const std::vector<std::pair<std::string_view, const char*>> twice{{"a", "127.0.0.1:1"},
                                                                    {"a", "127.0.0.1:2"}};
  CHECK_THROWS_AS(member_addresses(twice.begin(), twice.end()), std::invalid_argument);
  CHECK_THROWS_AS(member_addresses(std::from_range, twice), std::invalid_argument);
}

TEST_CASE("node: a list of members is built like a map") {
  const std::map<std::string, std::string> expected{{"a", "127.0.0.1:1"}, {"b", "127.0.0.1:2"}};
  const std::vector<std::pair<std::string, std::string>> list(expected.rbegin(), expected.rend());
  node_options options{
      .application = "test", .name = "a", .initial_cluster = {list.begin(), list.end()}, .data = {}};
  CHECK(options.initial_cluster == expected);
  CHECK((options.initial_cluster = {}).empty());
  CHECK((options.initial_cluster = {list.data(), list.data() + 2}) == expected);
  CHECK((options.initial_cluster = {list.begin(), list.end(), expected.key_comp()}) == expected);
  CHECK((options.initial_cluster = {std::from_range, list}) == expected);
  CHECK((options.initial_cluster = {{"a", "127.0.0.1:1"}, {"b", "127.0.0.1:2"}}) == expected);
  CHECK((options.initial_cluster = {{"a", "127.0.0.1:1"}}).size() == 1);
  CHECK((options.initial_cluster = expected) == expected);
  CHECK(std::ranges::to<member_addresses>(list) == expected);
  CHECK((options.initial_cluster = std::ranges::to<std::map>(list)) == expected);
  static_assert(!std::constructible_from<member_addresses, const char*, const char*>);
}

TEST_CASE_FIXTURE(node_fixture, "node: a founder that spells the addresses differently is told so") {
  const auto port = [](std::size_t n) { return 20'000 + 3 * (::getpid() % 3'000) + static_cast<int>(n); };
  adjust = [&](node_options& options) {
    for (std::size_t n = 0; n < size; ++n)
      options.initial_cluster[name_of(n)] =
          fmt::format("{}:{}", options.name == "c" ? "localhost" : "127.0.0.1", port(n));
  };
  for (std::size_t n = 0; n < size; ++n)
    start(n);
  await_problem(2, "must spell a node's address in the same way");
}

} // namespace troupe::test::node_refusal_test
