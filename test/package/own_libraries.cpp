// Links the user's own Asio and fmt beside Troupe's. This option changes the layout of Asio's classes.
#define BOOST_ASIO_DISABLE_EPOLL

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/version.hpp>
#include <fmt/format.h>

namespace {

bool use_own_libraries() {
  boost::asio::io_context context;
  const boost::asio::ip::tcp::acceptor acceptor(context, {boost::asio::ip::address_v4::loopback(), 0});
  boost::asio::steady_timer timer(context, std::chrono::seconds(0));
  timer.async_wait([](auto) { fmt::print("Boost {} and fmt {}\n", BOOST_VERSION, FMT_VERSION); });
  return context.run() > 0;
}

[[maybe_unused]] const bool has_run = use_own_libraries();

} // namespace
