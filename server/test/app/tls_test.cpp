// Name verification on outbound TLS connections, and session resumption on listeners.

#include "server/peer/frames.hpp"
#include "server/test/app/process_cluster.hpp"
#include "server/test/app/server_support.hpp"

#include <openssl/pem.h>
#include <openssl/ssl.h>

#include <fstream>
#include <future>

namespace troupe::test::tls_test {

namespace {

using context_ptr = std::unique_ptr<SSL_CTX, decltype(&SSL_CTX_free)>;
using ssl_ptr = std::unique_ptr<SSL, decltype(&SSL_free)>;
using session_ptr = std::unique_ptr<SSL_SESSION, decltype(&SSL_SESSION_free)>;

/// A CA, several of its certificates, and a password file.
struct credentials : temp_directory {
  credentials() {
    std::signal(SIGPIPE, SIG_IGN); // OpenSSL writes to sockets that the server has closed
    REQUIRE(run_admin_command("certificates " + path() + " alpha beta localhost 127.0.0.1").status == 0);
    std::ofstream(*this / "password") << "secret\n";
  }
  context_ptr context(const std::string& name) const {
    context_ptr tls(SSL_CTX_new(TLS_method()), SSL_CTX_free);
    REQUIRE(SSL_CTX_use_certificate_chain_file(tls.get(), (*this / name + ".pem").c_str()) == 1);
    REQUIRE(SSL_CTX_use_PrivateKey_file(tls.get(), (*this / name + ".key").c_str(), SSL_FILETYPE_PEM) == 1);
    return tls;
  }
};

/// Reads one TLS record. Returns an empty string if the handshake fails or the connection is closed.
std::string read_record(SSL* ssl) {
  char buffer[4096];
  return {buffer, static_cast<std::size_t>(std::max(0, SSL_read(ssl, buffer, sizeof buffer)))};
}

struct intercepted {
  std::string first_record;
  std::string sni;
};

intercepted intercept(const tcp_listener& listener, const context_ptr& tls) {
  const ssl_ptr ssl(SSL_new(tls.get()), SSL_free);
  auto* const connection = BIO_new_socket(listener.accept().release(), BIO_CLOSE);
  SSL_set_bio(ssl.get(), connection, connection);
  SSL_set_accept_state(ssl.get());
  auto record = read_record(ssl.get());
  const char* const sni = SSL_get_servername(ssl.get(), TLSEXT_NAMETYPE_host_name);
  return {std::move(record), sni != nullptr ? sni : ""};
}

/// @param arguments  the troupe-admin arguments that precede the address to connect to
void check_host_verification(const credentials& files, const std::string& arguments) {
  for (const std::string host : {"localhost", "LocalHost", "127.0.0.1"})
    for (const std::string certificate : {"localhost", "127.0.0.1", "alpha"}) {
      INFO(arguments, " ", host, ", certificate of ", certificate);
      const tcp_listener listener;
      auto result = std::async(std::launch::async, run_admin_command,
                               fmt::format("{} {}:{}", arguments, host, listener.port()), "");
      const auto seen = intercept(listener, files.context(certificate));
      if (::strcasecmp(host.c_str(), certificate.c_str()) == 0) {
        CHECK(seen.first_record.ends_with("secret\r\n"));
        CHECK(seen.sni == (host == "127.0.0.1" ? "" : host));
      } else {
        CHECK(seen.first_record == "");
        CHECK(result.get().contains("mismatch"));
      }
    }
}

/// Sends the request on a new session, and again after resuming it.
void check_resumption(const context_ptr& tls, std::uint16_t port, const std::string& request,
                      const std::string& expected) {
  session_ptr session(nullptr, SSL_SESSION_free);
  for (const int is_resumed : {0, 1}) {
    INFO(expected, ", resumed: ", is_resumed);
    const ssl_ptr ssl(SSL_new(tls.get()), SSL_free);
    auto* const connection = BIO_new_connect(fmt::format("127.0.0.1:{}", port).c_str());
    SSL_set_bio(ssl.get(), connection, connection);
    SSL_set_session(ssl.get(), session.get());
    CHECK(SSL_connect(ssl.get()) == 1);
    CHECK(SSL_session_reused(ssl.get()) == is_resumed);
    SSL_write(ssl.get(), request.data(), static_cast<int>(request.size()));
    CHECK(read_record(ssl.get()).find(expected) != std::string::npos);
    session.reset(SSL_get1_session(ssl.get()));
    SSL_shutdown(ssl.get());
  }
}

} // namespace

TEST_CASE("tls: generated certificates pass strict verification") {
  const credentials files;
  const auto tls = files.context("localhost");
  REQUIRE(SSL_CTX_load_verify_file(tls.get(), (files / "ca.pem").c_str()) == 1);
  auto* const store = SSL_CTX_get_cert_store(tls.get());
  X509_STORE_set_flags(store, X509_V_FLAG_X509_STRICT);
  const std::unique_ptr<X509_STORE_CTX, decltype(&X509_STORE_CTX_free)> chain(X509_STORE_CTX_new(),
                                                                              X509_STORE_CTX_free);
  REQUIRE(X509_STORE_CTX_init(chain.get(), store, SSL_CTX_get0_certificate(tls.get()), nullptr) == 1);
  CHECK(X509_verify_cert(chain.get()) == 1);
  CHECK(X509_STORE_CTX_get_error(chain.get()) == X509_V_OK);
}

TEST_CASE("tls: the error for an encrypted key names the passphrase") {
  const credentials files;
  const auto tls = files.context("alpha");
  auto* const file = BIO_new_file((files / "alpha.key").c_str(), "w");
  char passphrase[] = "secret";
  CHECK(PEM_write_bio_PrivateKey(file, SSL_CTX_get0_privatekey(tls.get()), EVP_aes_128_cbc(), nullptr, 0,
                                 nullptr, passphrase) == 1);
  BIO_free(file);
  CHECK(run_server_command(
            fmt::format("--port 0 --tls-cert {0}/alpha.pem --tls-key {0}/alpha.key", files.path()))
            .contains("alpha.key: a key with a passphrase is not supported"));
}

TEST_CASE("tls: import verifies the host names of source and target") {
  const credentials files;
  check_host_verification(
      files, fmt::format("import --from-password-file {0}/password --from-tls-ca {0}/ca.pem", files.path()));
  server_process source;
  source.start();
  check_host_verification(
      files, fmt::format("import 127.0.0.1:{1} --password-file {0}/password --tls-ca {0}/ca.pem --to",
                         files.path(), source.port()));
}

TEST_CASE("tls: messages for a member go only to the holder of that member's certificate") {
  const credentials files;
  server_process server, peer;
  const std::vector<std::string> args{"--peer-certs", files.path()};
  form_cluster({{server, "alpha", args}, {peer, "beta", args}});
  peer.kill();
  server.kill();
  const tcp_listener listener;
  server.initial_cluster = fmt::format("{},beta=127.0.0.1:{}", server.list_entry("alpha"), listener.port());
  server.start({"--name", "alpha", "--peer-certs", files.path()});
  CHECK(intercept(listener, files.context("localhost")).first_record.empty());
  const auto seen = intercept(listener, files.context("beta"));
  CHECK_FALSE(seen.first_record.empty());
  CHECK(seen.sni == "beta");
}

TEST_CASE("tls: every listener resumes sessions, and the client certificate still authenticates") {
  const credentials files, peers;
  const auto sentinel_port = tcp_listener().port();
  server_process server, peer;
  form_cluster(
      {{server,
        "alpha",
        {"--peer-certs", peers.path(), "--tls-auth-clients", "login", "--password-file", files / "password",
         "--tls-cert", files / "alpha.pem", "--tls-key", files / "alpha.key", "--tls-ca", files / "ca.pem",
         "--http-port", "0", "--sentinel-port", std::to_string(sentinel_port)}},
       {peer, "beta", {"--peer-certs", peers.path()}}});
  for (const auto options :
       std::initializer_list<std::uint64_t>{0, SSL_OP_NO_TLSv1_3, SSL_OP_NO_TLSv1_3 | SSL_OP_NO_TICKET}) {
    CAPTURE(options);
    const auto tls = files.context("beta");
    SSL_CTX_set_options(tls.get(), options);
    check_resumption(tls, server.port(), "SET k v\r\n", "+OK");
    check_resumption(tls, sentinel_port, "PING\r\n", "+PONG");
    check_resumption(tls, server.http_port(), "GET /metrics HTTP/1.0\r\nHost: localhost\r\n\r\n", "200 OK");
  }
  std::string hello;
  troupe::peer::append_frame(
      hello, troupe::peer::introduction{{troupe::peer::peer_protocol_version, "another", {7}, "beta", 1}});
  check_resumption(peers.context("beta"), server.peer_port(), hello, "got another");
}

TEST_CASE("tls: with tls-auth-clients yes, a certificate does not replace the password") {
  const credentials files;
  server_process server;
  server.start({"--password-file", files / "password", "--tls-cert", files / "alpha.pem", "--tls-key",
                files / "alpha.key", "--tls-ca", files / "ca.pem", "--tls-auth-clients", "yes"});
  check_resumption(files.context("beta"), server.port(), "PING\r\n", "-NOAUTH");
  check_resumption(files.context("beta"), server.port(), "AUTH secret\r\n", "+OK");
}

TEST_CASE("tls: a node does not start with a peer certificate that its peers would refuse") {
  const credentials files, foreign;
  for (const auto& [source, error] : {std::pair{files / "beta", "alpha.pem: issued to \"beta\""},
                                      std::pair{foreign / "alpha", "alpha.pem: not trusted by"}}) {
    REQUIRE(
        run_shell_command(fmt::format("cp {0}.pem {1}.pem && cp {0}.key {1}.key", source, files / "alpha"))
            .status == 0);
    const auto result =
        run_server_command(fmt::format("--name alpha --port 0 --peer-port 0 --data {0}/data --peer-certs {0} "
                                       "--initial-cluster alpha=127.0.0.1:1,beta=127.0.0.1:2",
                                       files.path()),
                           "timeout 30");
    CHECK(result.status == 2);
    CHECK_MESSAGE(result.contains(error), result.output);
  }
}

} // namespace troupe::test::tls_test
