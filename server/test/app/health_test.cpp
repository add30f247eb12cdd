// The probes, `status`, reloading credentials, and settings at startup.

#include "server/test/app/process_cluster.hpp"
#include "server/test/app/server_support.hpp"

#include <openssl/pem.h>

#include <fstream>
#include <future>
#include <sstream>

namespace troupe::test::health_test {
namespace {

/// As a kubelet does, it names an address that is not local. Returns the status code and the body.
std::string probe(const server_process& node, const std::string& path) {
  redis_client client(node.http_port());
  client.send("GET " + path + " HTTP/1.0\r\nHost: 10.1.2.3:8080\r\n\r\n");
  const auto response = client.read_to_end();
  return response.substr(response.find(' ') + 1, 4) + response.substr(response.find("\r\n\r\n") + 4);
}

command_result status_of(const server_process& node, const std::string& options = "") {
  return run_admin_command(fmt::format("status 127.0.0.1:{} {}", node.port(), options));
}

std::string config_value(const server_process& node, const std::string& name) {
  redis_client client(node.port());
  client.call("CONFIG GET " + name);
  for (int line = 0; line < 3; ++line)
    client.read_line();
  return client.read_line();
}

/// Changes a value in the log so that its record keeps its checksum. Returns whether it was there.
bool corrupt_undetectably(const server_process& node, const std::string& value) {
  constexpr std::string_view crc32c_polynomial = "\xf1\x76\xec\x05\x01";
  std::fstream segment(find_segment(node, value));
  std::ostringstream bytes;
  bytes << segment.rdbuf();
  const auto offset = bytes.str().find(value);
  if (offset == std::string::npos)
    return false;
  segment.seekp(static_cast<std::streamoff>(offset));
  for (std::size_t n = 0; n < crc32c_polynomial.size(); ++n)
    segment.put(static_cast<char>(value[n] ^ crc32c_polynomial[n]));
  return true;
}

/// Two CAs, `old` and `new`, and the files that a node named alpha uses.
struct rotation_fixture {
  rotation_fixture() {
    for (const auto* const ca : {"old", "new"})
      REQUIRE(run_admin_command(fmt::format("certificates {} alpha beta 127.0.0.1", files / ca)).status == 0);
    shell("cp -r old live && echo first > password");
    const std::vector<std::string> peer_args{"--peer-certs", files / "old"};
    form_cluster({{node,
                   "alpha",
                   {"--peer-certs", files / "live", "--password-file", files / "password", "--tls-cert",
                    files / "live/127.0.0.1.pem", "--tls-key", files / "live/127.0.0.1.key"}},
                  {peer, "beta", peer_args}});
  }
  void shell(const std::string& command) const {
    REQUIRE(run_shell_command(fmt::format("cd {} && {}", files.path(), command)).status == 0);
  }
  void reload(std::string_view expected_log) {
    node.lines.clear();
    node.signal(SIGHUP);
    node.await_log(expected_log);
  }
  bool accepts(const std::string& ca, const std::string& password) const {
    return status_with(ca, password) == 0;
  }
  int status_with(const std::string& ca, const std::string& password) const {
    shell(fmt::format("echo {} > attempt", password));
    return status_of(node,
                     fmt::format("--tls-ca {}/ca.pem --password-file {}", files / ca, files / "attempt"))
        .status;
  }
  /// Makes the live certificate end in an hour, or an hour ago.
  void set_remaining_seconds(const std::string& name, long seconds) const {
    const auto open = [&](const std::string& path, const char* mode) {
      return std::unique_ptr<BIO, decltype(&BIO_free)>(BIO_new_file((files / path).c_str(), mode), BIO_free);
    };
    X509* const certificate = PEM_read_bio_X509(open("old/" + name, "r").get(), nullptr, nullptr, nullptr);
    EVP_PKEY* const key = PEM_read_bio_PrivateKey(open("old/ca.key", "r").get(), nullptr, nullptr, nullptr);
    X509_gmtime_adj(X509_getm_notBefore(certificate), -1'000'000);
    X509_gmtime_adj(X509_getm_notAfter(certificate), seconds);
    X509_sign(certificate, key, EVP_sha256());
    PEM_write_bio_X509(open("live/" + name, "w").get(), certificate);
    EVP_PKEY_free(key);
    X509_free(certificate);
  }

  temp_directory files;
  server_process node, peer;
};

} // namespace

TEST_CASE("health: status and /readyz follow the quorum, and /livez does not") {
  three_node_cluster servers({"--http-port", "0", "--checksum-interval", "1"});
  auto& [alpha, beta, gamma] = servers.nodes;
  const auto& observer = beta;
  await([&] { return probe(observer, "/readyz") == "200 ok\n"; });
  CHECK(probe(observer, "/metrics").starts_with("403"));
  await([&] { return observer.http_get("/metrics").find("\ntroupe_ready 1\n") != std::string::npos; });
  await([&] { return status_of(observer, "--json").contains(R"("checksum":"ok"}])"); });
  await([&] { return status_of(observer).status == 0; });

  gamma.kill();
  await([&] { return status_of(observer).status == 1; });
  CHECK(
      status_of(observer, "--json").contains(R"({"health":"degraded","problems":["gamma is unreachable"])"));
  CHECK(probe(observer, "/readyz") == "200 ok\n");

  alpha.kill();
  await([&] { return probe(observer, "/readyz") == "503 the node has no contact with a leader\n"; });
  CHECK(probe(observer, "/livez") == "200 ok\n");
  CHECK(status_of(observer).status == 2);
  beta.await_log("warning: writes fail: the node has no contact with a leader");
  CHECK(status_of(alpha, "--json").contains(R"({"health":"unavailable")"));
}

TEST_CASE("health: status, the dashboard, the metrics and the log all say why writes fail") {
  server_process node;
  node.start({"--http-port", "0"});
  const auto serves = [&](const std::string& path, std::string_view text) {
    return node.http_get(path).find(text) != std::string::npos;
  };
  redis_client client(node.port());
  REQUIRE(client.call("SET a 1") == "+OK");
  await([&] { return serves("/live.json", R"("health":"healthy","problems":[],"local":{"keys":1,)"); });
  REQUIRE(client.call("CONFIG SET maxmemory 1") == "+OK");
  REQUIRE(client.call("SET b 1").starts_with("-OOM"));
  const auto status = status_of(node);
  CHECK(status.status == 1);
  CHECK(status.contains("the data exceeds maxmemory"));
  node.await_log("warning: writes fail: the data exceeds maxmemory");
  await(
      [&] { return serves("/live.json", R"("degraded","problems":[{"text":"the data exceeds maxmemory)"); });
  await([&] { return serves("/metrics", R"(troupe_writes_failing{reason="maxmemory"} 1)"); });
  REQUIRE(client.call("CONFIG SET maxmemory 0") == "+OK");
  node.await_log("writes succeed again");
  await([&] { return status_of(node).status == 0; });
}

TEST_CASE("health: a draining node is not ready but serves, and the other nodes stay ready") {
  three_node_cluster servers({"--http-port", "0"});
  const auto &drained = servers.nodes[0], &other = servers.nodes[1];
  await([&] { return probe(drained, "/readyz") == "200 ok\n"; });
  redis_client client(drained.port());
  REQUIRE(client.call("CONFIG SET draining yes") == "+OK");
  await([&] { return probe(drained, "/readyz").starts_with("503 the node is draining"); });
  CHECK(status_of(drained).contains("the node is draining"));
  CHECK(client.call("INCR counter") == ":1");
  await([&] { return probe(other, "/readyz") == "200 ok\n"; });
  REQUIRE(client.call("CONFIG SET draining no") == "+OK");
  await([&] { return probe(drained, "/readyz") == "200 ok\n"; });
}

TEST_CASE("health: the peers report a node whose topology or data differs") {
  three_node_cluster servers;
  auto& [alpha, beta, gamma] = servers.nodes;
  const auto& victim = gamma;
  REQUIRE(redis_client(beta.port()).call("SET key original") == "+OK");
  await([&] { return corrupt_undetectably(victim, "original"); });
  gamma.kill();
  gamma.start({"--name", "gamma", "--topology", "cluster"});
  alpha.await_log("topology mismatch: gamma has --topology cluster, but this node has standalone");
  await([&] { return redis_client(victim.port()).call("EXISTS key") == ":1"; });
  REQUIRE(redis_client(beta.port()).call("TROUPE CHECKSUM") == "+OK");
  CHECK(gamma.wait() == "exited with status 70");
  alpha.await_log("checksum mismatch: the data of gamma differs");
}

TEST_CASE("health: status survives a malformed reply, and its JSON stays valid") {
  std::string reply = "-ERR \xff\r\n", expected = "ERR ?";
  SUBCASE("not UTF-8") {}
  SUBCASE("deeply nested") {
    for (reply = ":1\r\n"; reply.size() < 5'000;)
      reply.insert(0, "*1\r\n");
    expected = "nested too deeply";
  }
  const tcp_listener fake;
  auto status = std::async(std::launch::async, [&] {
    return run_admin_command(fmt::format("status --json 127.0.0.1:{}", fake.port()));
  });
  const auto connection = fake.accept();
  CHECK(::send(connection.get(), reply.data(), reply.size(), MSG_NOSIGNAL) == std::ssize(reply));
  const auto result = status.get();
  CHECK(result.status == 2);
  CHECK_MESSAGE(result.contains(expected), result.output);
}

TEST_CASE("health: a node that waits to found a cluster is live, but not ready") {
  server_process node;
  node.start({"--name", "n0", "--initial-cluster", "n0=127.0.0.1:1,n1=127.0.0.1:2,n2=127.0.0.1:3",
              "--peer-port", "0", "--http-port", "0"});
  await([&] { return probe(node, "/readyz") == "503 This node is not a member of a cluster yet\n"; });
  CHECK(probe(node, "/livez") == "200 ok\n");
  CHECK(status_of(node).status == 2);
  CHECK(node.http_get("/live.json").find(R"("unavailable","problems":[{"text":"This node is not a member)") !=
        std::string::npos);
}

TEST_CASE_FIXTURE(rotation_fixture, "health: credentials reload on SIGHUP, and when their files change") {
  await([&] { return accepts("old", "first"); });
  shell("cp new/alpha.* new/127.0.0.1.* live && cat old/ca.pem new/ca.pem > live/ca.pem");
  reload("reloaded the peer certificates");
  CHECK(accepts("new", "first"));
  CHECK_FALSE(accepts("old", "first"));
  shell("echo second > password");
  await([&] { return accepts("new", "second"); });
  CHECK_FALSE(accepts("new", "first"));
}

TEST_CASE_FIXTURE(rotation_fixture, "health: bad credentials leave the old ones in place") {
  for (const auto& [damage, error] : {
           std::pair{"cp new/127.0.0.1.key live", "127.0.0.1.key: key values mismatch"},
           {"cp new/beta.pem live/127.0.0.1.pem && cp new/beta.key live/127.0.0.1.key",
            "none of the current names"},
           {"cp old/beta.pem live/alpha.pem && cp old/beta.key live/alpha.key", "issued to \"beta\""},
           {"cp new/alpha.* live", "alpha.pem: not trusted by"},
           {"rm live/alpha.key", "alpha.key: No such file"},
           {"cp /dev/null live/ca.pem", "ca.pem: the file is empty"},
           {"echo > password", "keeping the old password"},
       }) {
    const auto command = fmt::format("cp old/* live && {}", damage);
    INFO(command);
    shell(command);
    reload(error);
  }
  set_remaining_seconds("127.0.0.1.pem", -3'600);
  reload("127.0.0.1.pem: expired at");
  constexpr int degraded = 1; // the login works, but the node could not restart with these files
  await([&] { return status_with("old", "first") == degraded; });
  set_remaining_seconds("127.0.0.1.pem", 3'600);
  reload("warning: the client certificate expires at");
}

TEST_CASE("health: parameters given at startup apply, but do not override the cluster's") {
  server_process node;
  const auto file = node.data_dir() + ".conf";
  std::ofstream(file) << "latency-tracking-info-percentiles = 50 90\n";
  node.start({"--maxclients", "77", "--timeout", "500", "--save", "", "--config", file},
             {"/usr/bin/env", "TROUPE_MAX_SCRIPT_MEMORY=64mb"});
  REQUIRE(redis_client(node.port()).call("SET k v") == "+OK");
  CHECK(config_value(node, "maxclients") == "77");
  CHECK(config_value(node, "timeout") == "500");
  CHECK(config_value(node, "max-script-memory") == "67108864");
  CHECK(config_value(node, "latency-tracking-info-percentiles") == "50 90");
  node.kill();
  node.start({"--timeout", "600", "--name", "a\"b", "--log-format", "json"});
  node.await_log(
      R"(Z","level":"warning","node":"a\"b","message":"ignoring --timeout 600: the cluster uses 500;)");
  CHECK(config_value(node, "timeout") == "500");
  CHECK(run_server_command("--maxmemory-policy allkeys-lru").contains("only 'noeviction' is supported"));
}

TEST_CASE("health: client-output-buffer-limit is an option, and a line for each class in a file") {
  const temp_directory files;
  std::ofstream(files / "server.conf") << "client-output-buffer-limit = normal 1mb 0 0\ntimeout = 500\n"
                                          "client-output-buffer-limit = pubsub 2kb 1kb 5\n";
  const std::vector<std::string> ways[] = {
      {"--config", files / "server.conf"},
      {"--client-output-buffer-limit", "normal 1mb 0 0 pubsub 2kb 1kb 5"},
      {"--client-output-buffer-limit", "normal", "1mb", "0", "0", "--client-output-buffer-limit",
       "pubsub 2kb 1kb 5"}};
  for (const auto& options : ways) {
    server_process node;
    node.start(options);
    REQUIRE(redis_client(node.port()).call("SET k v") == "+OK");
    CHECK(config_value(node, "client-output-buffer-limit") ==
          "normal 1048576 0 0 slave 268435456 67108864 60 pubsub 2048 1024 5");
  }
}

TEST_CASE("health: sizes in options have the units of CONFIG SET") {
  server_process node;
  node.start({"--maxmemory", "1g", "--max-reply-size", "2MB"});
  REQUIRE(redis_client(node.port()).call("SET k v") == "+OK");
  CHECK(config_value(node, "maxmemory") == "1000000000");
  CHECK(config_value(node, "max-reply-size") == "2097152");
  CHECK(run_server_command("--maxmemory 1x").contains("1x is not a size"));
}

TEST_CASE("health: errors in the options follow --log-format") {
  for (const auto& result : {run_server_command("--name n --log-format json --unknown"),
                             run_server_command("--name n --peer-certs certs", "TROUPE_LOG_FORMAT=json")}) {
    CHECK(result.status == 2);
    CHECK_MESSAGE(result.contains(R"(Z","level":"error","node":"n","message":")"), result.output);
  }
  CHECK(run_admin_command("verify", "TROUPE_LOG_FORMAT=json").output.starts_with("troupe-admin: "));
}

TEST_CASE("health: a redis.conf is rejected with its equivalent") {
  const temp_directory files;
  std::ofstream(files / "redis.conf")
      << "# Redis\nbind * -::1\nport 7000\ntls-port 0\nrequirepass hunter2\ntimeout 30\nhz 10\n"
         "client-output-buffer-limit normal 0 0 0\nclient-output-buffer-limit pubsub 1gb 0 0\n";
  for (const std::string option : {"", "--config "}) {
    const auto result = run_server_command(option + files / "redis.conf");
    CHECK(result.status == 2);
    CHECK(result.contains("bind = 0.0.0.0,-::1\nclient-output-buffer-limit = normal 0 0 0 pubsub 1gb 0 0\n"
                          "data = ./troupe\nport = 7000\npassword-file = "));
    CHECK(result.contains("\ntimeout = 30\n# not needed or not supported: hz\n"));
    CHECK_FALSE(result.contains("hunter2"));
  }
}

TEST_CASE("health: the equivalent of a redis.conf still requires both a certificate and the password") {
  const temp_directory files;
  std::ofstream(files / "redis.conf") << "port 0\ntls-port 7000\ntls-ca-cert-file ca.pem\n";
  CHECK(run_server_command(files / "redis.conf").contains("tls-auth-clients = yes\ntls-ca = ca.pem\n"));
}

} // namespace troupe::test::health_test
