// Certificates as other issuers and tools write them.

#include "actors/net/certificate_checks.hpp"
#include "test/node/node_fixture.hpp"

namespace troupe::test::certificate_files_test {

namespace {

struct issued_files : tls_fixture {
  /// Runs in `certs`. There, `issue NAME CA [CURVE]` creates NAME.pem and NAME.key.
  void shell(const std::string& script) const {
    const auto result = run_process(directory, {"/bin/sh", "-ec",
                                                R"(cd certs; issue() {
        openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:${3:-P-256} -noenc -subj /CN=$1 \
            -CA $2.pem -CAkey $2.key -keyout $1.key -out $1.pem; }; )" +
                                                    script});
    REQUIRE_MESSAGE(result.status == 0, result.err);
  }
  /// Why the node a does not start; empty if it does.
  std::string start_error() {
    try {
      const node started(options_of(0));
      return "";
    } catch (const std::exception& error) {
      return error.what();
    }
  }
  void check_refusal(const std::string& part) {
    const auto error = start_error();
    CHECK_MESSAGE(error.find(part) != std::string::npos, error);
  }
};

} // namespace

TEST_CASE_FIXTURE(issued_files, "certificates: the CA file can have only an intermediate") {
  shell("issue team ca; issue other ca; for n in a b c; do issue $n team; done; cp team.pem ca.pem;"
        "cat team.pem >>b.pem");
  start_all();
  CHECK(execute(0, {"SET", "k", "v"}) == execute(1, {"SET", "k", "v"}));
  CHECK(execute(2, {"GET", "k"}) == "v");
  nodes[0].reset();
  shell("issue a other; cat other.pem >>a.pem"); // of the same root
  check_refusal("a.pem: not trusted by");
}

TEST_CASE_FIXTURE(issued_files, "certificates: a node's own certificate does not count as its CA") {
  shell("cp a.pem ca.pem");
  check_refusal("a.pem: not trusted by");
}

TEST_CASE_FIXTURE(issued_files, "certificates: a renewal with which no handshake succeeds is refused") {
  const std::string problem = "a.pem: a TLS handshake with this certificate and its key fails";
  const auto files = net::certificate_files(directory / "certs", "a");
  const auto check_for_clients = [&] {
    auto tls = net::make_tls_context(files, asio::ssl::verify_peer, TLS1_2_VERSION);
    net::check_client_port_certificate(tls, files);
  };
  CHECK_NOTHROW(check_for_clients());
  start_all();
  shell("issue a ca secp256k1");
  await_problem(0, problem);
  CHECK_THROWS_AS(check_for_clients(), net::tls_error);
  nodes[1].reset();
  start(1);
  CHECK(eventually([&] { return nodes[1]->status().members["a"].is_reachable; }));
  nodes[0].reset();
  check_refusal(problem);
}

TEST_CASE_FIXTURE(issued_files, "certificates: the error for another format says what was expected") {
  for (const auto& [file, tool, contents] : {std::array<std::string, 3>{"a.pem", "x509", "a certificate"},
                                             {"a.key", "pkey", "a private key"},
                                             {"ca.pem", "x509", "CA certificates"}}) {
    shell(fmt::format("cp {} saved", file));
    for (const auto& command :
         {fmt::format("openssl {} -in saved -outform DER", tool), std::string("iconv -t UTF-16 saved"),
          std::string(":"), std::string("openssl pkcs12 -export -in b.pem -inkey b.key -passout pass:")}) {
      CAPTURE(command);
      shell(fmt::format("{} >{}", command, file));
      check_refusal(fmt::format("{}: expected {} in PEM format", file, contents));
    }
    shell(R"({ printf '\357\273\277'; sed 's/$/\r/' saved; } >)" + file); // as Notepad saves it
    CHECK(start_error() == "");
  }
  shell("cp b.key a.key");
  check_refusal("a.key: key values mismatch");
}

TEST_CASE_FIXTURE(issued_files, "certificates: a huge file is refused, at the start and in a renewal") {
  const std::string problem = ": exceeds 16 MiB, the limit for a PEM file";
  for (const std::string file : {"a.pem", "a.key", "ca.pem"}) {
    shell(fmt::format("cp {0} saved; truncate -s 100G {0}", file)); // sparse
    check_refusal(file + problem);
    shell("ln -sf /dev/zero " + file); // it has no size
    check_refusal(file + problem);
    shell("mv saved " + file);
  }
  start_all();
  shell("truncate -s 100G a.pem");
  await_problem(0, "a.pem" + problem);
}

TEST_CASE_FIXTURE(issued_files, "certificates: the error for files joined without a newline says so") {
  shell("head -c -1 ca.pem | cat - ca.pem >joined; mv joined ca.pem");
  check_refusal("ca.pem: a -----END line is missing or damaged");
}

} // namespace troupe::test::certificate_files_test
