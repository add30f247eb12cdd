#pragma once
// The clients with which `run_chaos` tests the configuration store, and what they check.

#include "config_actors.hpp"

#include <troupe/testkit.hpp>

#include <deque>

namespace cfg {

using client_ptr = caf::event_based_actor*;
using troupe::testkit::fail;

/// What all clients of one run have seen.
struct model {
  struct view {
    caf::actor watcher, gateway;
    std::optional<std::uint64_t> revision{}; ///< empty until the watch has begun
  };

  /// No two puts have the same value.
  put next_put(std::string key) { return {std::move(key), std::format("v{}", ++puts)}; }
  void observe(const setting& seen) {
    const auto known = revision_of.try_emplace(seen.value, seen.revision).first->second;
    if (const auto [low, high] = std::minmax(known, seen.revision); low != high)
      fail("a put is executed once", std::format("{} has the revisions {} and {}", seen.value, low, high));
  }

  int puts = 0;
  std::map<std::string, std::uint64_t> revision_of;  ///< by value
  std::map<std::string, std::uint64_t> acknowledged; ///< by key: the highest revision in an answer
  std::deque<view> views;
};

template <class Command>
void request_and_check(client_ptr client, const caf::actor& gateway, const Command& cmd, model& seen) {
  const auto check = [cmd, oldest = seen.acknowledged[cmd.key], &seen](const answer& received) {
    if (!received.result)
      return;
    const setting& found = *received.result;
    bool is_mine = found.key == cmd.key;
    if constexpr (std::is_same_v<Command, put>)
      is_mine = is_mine && found.value == cmd.value;
    if (!is_mine)
      fail("answers match requests", std::format("{} gets {}", troupe::show(cmd), troupe::show(found)));
    else if (found.revision < oldest)
      fail("reads are fresh", std::format("{} comes after revision {}", troupe::show(found), oldest));
    seen.observe(found);
    seen.acknowledged[found.key] = std::max(seen.acknowledged[found.key], found.revision);
  };
  call(client, gateway, cmd).then(check, [](caf::error&) { /* the node has crashed, or is paused */ });
}

inline void put_or_get(client_ptr client, const caf::actor& gateway, troupe::random_source& rng,
                       model& seen) {
  const auto key = rng.pick<std::string>({"colour", "size", "shape"});
  if (rng.bernoulli(0.5))
    request_and_check(client, gateway, seen.next_put(key), seen);
  else
    request_and_check(client, gateway, get{key}, seen);
}

inline caf::behavior watch_and_check(client_ptr client, const caf::actor& gateway, model& seen) {
  auto& revision = seen.views.emplace_back(client, gateway).revision;
  const auto on_listing = [&](const listing& all) { revision = all.revision; };
  call(client, gateway, add_watch{client}).then(on_listing, [client](caf::error&) { client->quit(); });
  return {on_listing, [&](const changes& batch) {
            for (const auto& change : batch.settings) {
              if (!revision)
                fail("a watch begins with a listing", troupe::show(change) + " comes first");
              else if (change.revision != *revision + 1)
                fail("watches have no gaps",
                     std::format("revision {} follows {}", change.revision, *revision));
              revision = change.revision;
              seen.observe(change);
            }
          }};
}

/// One action of a run.
inline caf::behavior act(client_ptr client, const caf::actor& gateway, troupe::random_source& rng,
                         model& seen) {
  if (rng.bernoulli(0.1))
    return watch_and_check(client, gateway, seen);
  put_or_get(client, gateway, rng, seen);
  return {};
}

/// Puts a value at each gateway. A second later, the watchers of that gateway must have it.
inline caf::behavior check_watchers(client_ptr client, const std::vector<caf::actor>& gateways, model& seen) {
  for (const auto& gateway : gateways)
    call(client, gateway, seen.next_put("last")).then([=](const answer& received) {
      if (received.result)
        remind(client, 1s, gateway, received.result->revision);
    });
  return {[&](const caf::actor& gateway, std::uint64_t revision) {
    for (const auto& view : seen.views)
      if (view.gateway == gateway && view.revision && *view.revision < revision)
        fail("watchers catch up", std::format("one has revision {} of {}", *view.revision, revision));
  }};
}

} // namespace cfg
