#include "actors/net/certified_streams.hpp"

#include <boost/asio/post.hpp>
#include <sys/socket.h>

#include <algorithm>
#include <map>
#include <mutex>

namespace troupe::net::certified_streams {

namespace {

struct entry {
  const asio::ssl::context* tls; ///< null once the stream is due to be reset
  std::string name;
  chain_keys chain;
  asio::ip::tcp::socket::executor_type executor;

  bool is_untrusted(const asio::ssl::context& context, const authority_set& trusted) const {
    return tls == &context && !std::ranges::includes(trusted, chain.trusted);
  }
  bool uses_any(const asio::ssl::context& context, const authority_set& keys) const {
    return tls == &context && intersects(chain.all, keys);
  }
};

struct excluded_keys {
  const asio::ssl::context* tls = nullptr;
  authority_set keys;
};

std::mutex entries_mutex; ///< also guards the exclusions

/// It is never destroyed, because the threads of a node may run during `exit`.
std::map<stream*, entry>& entries() {
  static auto* const all = new std::map<stream*, entry>;
  return *all;
}

std::map<const exclusion*, excluded_keys>& exclusions() {
  static auto* const all = new std::map<const exclusion*, excluded_keys>;
  return *all;
}

/// Leaves the descriptor to the stream's owner, whose next read fails. See AF_UNSPEC in connect(2).
void reset_if_due(stream* open) {
  const std::lock_guard lock(entries_mutex);
  if (const auto found = entries().find(open); found == entries().end() || found->second.tls != nullptr)
    return;
  sockaddr nowhere{};
  nowhere.sa_family = AF_UNSPEC;
  if (::connect(open->socket().native_handle(), &nowhere, sizeof nowhere) != 0)
    ::shutdown(open->socket().native_handle(), SHUT_RDWR);
}

void schedule_reset(stream* open, entry& other_end) {
  other_end.tls = nullptr;
  asio::post(other_end.executor, [open] { reset_if_due(open); });
}

} // namespace

exclusion::~exclusion() {
  const std::lock_guard lock(entries_mutex);
  exclusions().erase(this);
}

void exclusion::set(const asio::ssl::context& tls, authority_set keys) {
  const std::lock_guard lock(entries_mutex);
  for (auto& [open, other_end] : entries())
    if (other_end.uses_any(tls, keys))
      schedule_reset(open, other_end);
  exclusions()[this] = {&tls, std::move(keys)};
}

bool add(stream& opened, const asio::ssl::context& tls, chain_keys chain) {
  entry added{&tls, opened.peer_common_name().value_or(""), std::move(chain), opened.socket().get_executor()};
  const std::lock_guard lock(entries_mutex);
  for (const auto& [owner, excluded] : exclusions())
    if (added.uses_any(*excluded.tls, excluded.keys))
      return false;
  entries().emplace(&opened, std::move(added));
  return true;
}

void remove(stream& closing) {
  const std::lock_guard lock(entries_mutex);
  entries().erase(&closing);
}

std::set<std::string> names(const asio::ssl::context& tls) {
  std::set<std::string> found;
  const std::lock_guard lock(entries_mutex);
  for (const auto& [open, other_end] : entries())
    if (other_end.tls == &tls)
      found.insert(other_end.name);
  return found;
}

std::set<std::string> untrusted_names(const asio::ssl::context& tls, const authority_set& trusted) {
  std::set<std::string> found;
  const std::lock_guard lock(entries_mutex);
  for (const auto& [open, other_end] : entries())
    if (other_end.is_untrusted(tls, trusted))
      found.insert(other_end.name);
  return found;
}

void reset_untrusted(const asio::ssl::context& tls, const authority_set& trusted) {
  const std::lock_guard lock(entries_mutex);
  for (auto& [open, other_end] : entries())
    if (other_end.is_untrusted(tls, trusted))
      schedule_reset(open, other_end);
}

bool uses_any(const asio::ssl::context& tls, const authority_set& keys) {
  const std::lock_guard lock(entries_mutex);
  return std::ranges::any_of(entries(), [&](const auto& open) { return open.second.uses_any(tls, keys); });
}

} // namespace troupe::net::certified_streams
