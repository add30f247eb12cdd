#include "server/peer/resolver.hpp"

#include <boost/asio/ip/tcp.hpp>

#include <utility>

namespace troupe::network {

resolver::result resolver::system_lookup(const std::string& host) {
  try {
    asio::io_context io;
    result found;
    // The default flags would omit loopback addresses of a family that no other interface has.
    for (const auto& entry :
         asio::ip::tcp::resolver(io).resolve(host, "0", asio::ip::tcp::resolver::numeric_service))
      found.addresses.push_back(entry.endpoint().address());
    return found;
  } catch (const boost::system::system_error& failure) {
    return {.error = failure.code().message()};
  }
}

void resolver::resolve(const std::string& host, std::weak_ptr<handler> on_done) {
  constexpr std::size_t max_lookups = 128;
  boost::system::error_code is_name;
  if (const auto address = asio::ip::make_address(host, is_name); !is_name)
    return post({.addresses = {address}}, std::move(on_done));
  const auto look_up = [this, host, lookup = lookup_]() -> background_calls::completion {
    return [this, host, outcome = lookup(host)] {
      const auto finished = waiting_.extract(host);
      for (const auto& waiter : finished.mapped())
        if (const auto callback = waiter.lock())
          (*callback)(outcome);
    };
  };
  if (!waiting_.contains(host) && (waiting_.size() == max_lookups || !calls_.start(look_up)))
    return post({.error = "too many lookups in progress"}, std::move(on_done));
  auto& waiters = waiting_[host];
  std::erase_if(waiters, [](const auto& waiter) { return waiter.expired(); });
  waiters.push_back(std::move(on_done));
}

void resolver::post(result outcome, std::weak_ptr<handler> on_done) {
  asio::post(io_, [found = std::move(outcome), waiter = std::move(on_done)] {
    if (const auto callback = waiter.lock())
      (*callback)(found);
  });
}

} // namespace troupe::network
