// Dialing a name that has several addresses.

#include "actors/net/dialer.hpp"

#include <doctest/doctest.h>

namespace troupe::test::dialer_test {
namespace {

using namespace std::chrono_literals;
using asio::ip::tcp;

struct three_addresses {
  /// A listener whose queue is full drops the packets of further connections.
  three_addresses() {
    full.listen(0);
    queued.connect(full.local_endpoint());
  }
  std::shared_ptr<net::dialer> dial(const std::vector<asio::ip::address>& addresses,
                                    std::chrono::seconds timeout) {
    net::resolver names(io, [addresses](const std::string&) { return net::resolver::result{addresses}; });
    auto dialer =
        std::make_shared<net::dialer>(io, nullptr, net::dialer::target{{"name", port}, {}, timeout});
    dialer->start(names, [this](std::unique_ptr<net::stream> established, const std::string& error) {
      outcome = established ? established->socket().remote_endpoint().address().to_string() : error;
    });
    tcp::socket accepted(io);
    if (std::ranges::count(addresses, accepting) > 0)
      open.async_accept(accepted, [](boost::system::error_code) {});
    io.run_for(60s);
    CHECK(io.stopped()); // no attempt is left over
    return dialer;
  }

  const asio::ip::address accepting = asio::ip::make_address("127.0.0.1");
  const asio::ip::address dropping = asio::ip::make_address("127.0.42.2");
  const asio::ip::address refusing = asio::ip::make_address("127.0.42.3");
  asio::io_context io;
  tcp::acceptor open{io, {accepting, 0}};
  const std::uint16_t port = open.local_endpoint().port();
  tcp::acceptor full{io, {dropping, port}};
  tcp::socket queued{io};
  std::string outcome; ///< the address that was reached, or the error
};

} // namespace

TEST_CASE_FIXTURE(three_addresses, "dialer: does not wait for an address that drops packets") {
  CHECK(dial({dropping, refusing, dropping, accepting}, 1h)->has_passed_over_address());
  CHECK(outcome == "127.0.0.1");
}

TEST_CASE_FIXTURE(three_addresses, "dialer: a refused connection is no silence") {
  CHECK_FALSE(dial({refusing, accepting, dropping}, 1h)->met_silence());
  CHECK(outcome == "127.0.0.1");
}

TEST_CASE_FIXTURE(three_addresses, "dialer: reports the failure of each address") {
  CHECK(dial({refusing, dropping}, 1s)->met_silence());
  CHECK(outcome == "127.0.42.3: Connection refused; 127.0.42.2: timed out");
}

} // namespace troupe::test::dialer_test
