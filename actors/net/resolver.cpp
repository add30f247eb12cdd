#include "actors/net/resolver.hpp"

#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/post.hpp>

#include <mutex>
#include <system_error>
#include <thread>
#include <utility>

namespace troupe::net {

/// Tells the threads of the lookups whether the resolver still exists.
struct resolver::gate {
  std::mutex mutex;
  bool is_open = true;
};

resolver::resolver(asio::io_context& io, lookup_function lookup)
    : io_(io), lookup_(std::move(lookup)), gate_(std::make_shared<gate>()) {}

resolver::~resolver() {
  const std::scoped_lock lock(gate_->mutex);
  gate_->is_open = false;
}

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
  if (!waiting_.contains(host) && (waiting_.size() == max_lookups || !start_lookup(host)))
    return post({.error = "too many lookups in progress"}, std::move(on_done));
  auto& waiters = waiting_[host];
  std::erase_if(waiters, [](const auto& waiter) { return waiter.expired(); });
  waiters.push_back(std::move(on_done));
}

bool resolver::start_lookup(const std::string& host) {
  try {
    std::thread([this, shared = gate_, host, lookup = lookup_] {
      auto outcome = lookup(host);
      if (const std::scoped_lock lock(shared->mutex); shared->is_open)
        asio::post(io_, [this, shared, host, found = std::move(outcome)] {
          if (shared->is_open)
            finish_lookup(host, found);
        });
    }).detach();
    return true;
  } catch (const std::system_error&) {
    return false;
  }
}

void resolver::finish_lookup(const std::string& host, const result& outcome) {
  const auto finished = waiting_.extract(host);
  for (const auto& waiter : finished.mapped())
    if (const auto callback = waiter.lock())
      (*callback)(outcome);
}

void resolver::post(result outcome, std::weak_ptr<handler> on_done) {
  asio::post(io_, [found = std::move(outcome), waiter = std::move(on_done)] {
    if (const auto callback = waiter.lock())
      (*callback)(found);
  });
}

} // namespace troupe::net
