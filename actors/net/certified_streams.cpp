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
  authority_set authorities;
  asio::ip::tcp::socket::executor_type executor;

  bool is_untrusted(const asio::ssl::context& context, const authority_set& trusted) const {
    return tls == &context && !std::ranges::includes(trusted, authorities);
  }
};

std::mutex entries_mutex;

/// It is never destroyed, because the threads of a node may run during `exit`.
std::map<stream*, entry>& entries() {
  static auto* const all = new std::map<stream*, entry>;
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

} // namespace

void add(stream& opened, const asio::ssl::context& tls, authority_set authorities) {
  entry added{&tls, opened.peer_common_name().value_or(""), std::move(authorities),
              opened.socket().get_executor()};
  const std::lock_guard lock(entries_mutex);
  entries().emplace(&opened, std::move(added));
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
    if (other_end.is_untrusted(tls, trusted)) {
      other_end.tls = nullptr;
      asio::post(other_end.executor, [due = open] { reset_if_due(due); });
    }
}

} // namespace troupe::net::certified_streams
