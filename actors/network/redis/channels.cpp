#include "actors/network/redis/channels.hpp"

#include "actors/network/redis/connection.hpp"
#include "store/glob.hpp"

#include <fmt/format.h>

#include <initializer_list>
#include <iterator>

namespace troupe::redis {

namespace {

/// A message that is encoded lazily, once per protocol version.
class told {
 public:
  explicit told(std::initializer_list<std::string_view> parts) : parts_(parts) {}

  const std::string& in(protocol p) {
    auto& text = texts_[p == protocol::resp2 ? 0 : 1];
    if (text.empty()) {
      text = pushed(p, parts_.size());
      for (const auto part : parts_)
        add_text(text, part);
    }
    return text;
  }

 private:
  std::vector<std::string_view> parts_;
  std::array<std::string, 2> texts_;
};

} // namespace

std::string pushed(protocol p, std::size_t parts) {
  return fmt::format("{}{}\r\n", p == protocol::resp2 ? '*' : '>', parts);
}

void add_text(std::string& to, std::string_view text) {
  fmt::format_to(std::back_inserter(to), "${}\r\n", text.size());
  (to += text) += "\r\n";
}

// ---- subscriptions

std::size_t subscriptions::count(listening kind) const {
  return kind == listening::to_shard ? of(kind).size()
                                     : of(listening::to_channel).size() + of(listening::to_pattern).size();
}

namespace {

/// The estimated memory use of one subscription, including its container nodes.
std::size_t cost(std::string_view name) {
  constexpr std::size_t of_places = 250;
  return name.size() + of_places;
}

} // namespace

bool subscriptions::add(listening kind, std::string_view name) {
  const bool is_new = names_[static_cast<std::size_t>(kind)].emplace(name).second;
  bytes_ += is_new ? cost(name) : 0;
  return is_new;
}

bool subscriptions::remove(listening kind, std::string_view name) {
  auto& all = names_[static_cast<std::size_t>(kind)];
  const auto found = all.find(name);
  if (found == all.end())
    return false;
  bytes_ -= cost(name);
  all.erase(found);
  return true;
}

// ---- pubsub

std::size_t channels::publish(listening kind, std::string_view channel, std::string_view message) {
  std::size_t count = 0;
  const auto tell = [&](const clients& all, told what) {
    for (const auto& [number, c] : all)
      c->push(what.in(c->session().protocol));
    count += all.size();
  };
  const bool is_shard = kind == listening::to_shard;
  if (const auto found = of(kind).find(channel); found != of(kind).end())
    tell(found->second, told{is_shard ? "smessage" : "message", channel, message});
  if (!is_shard)
    for (const auto& [pattern, all] : of(listening::to_pattern))
      if (kv::matches(pattern, channel))
        tell(all, told{"pmessage", pattern, channel, message});
  return count;
}

void channels::subscribe(connection& c, listening kind, std::string_view name) {
  if (c.subscriptions().add(kind, name))
    of(kind)[std::string(name)].emplace(c.number(), &c);
}

void channels::unsubscribe(connection& c, listening kind, std::string_view name) {
  const auto found = of(kind).find(name);
  if (!c.subscriptions().remove(kind, name))
    return;
  found->second.erase(c.number());
  if (found->second.empty())
    of(kind).erase(found);
}

void channels::unsubscribe(connection& c) {
  for (const auto kind : {listening::to_channel, listening::to_pattern, listening::to_shard})
    while (!c.subscriptions().of(kind).empty())
      unsubscribe(c, kind, std::string(*c.subscriptions().of(kind).begin()));
}

std::size_t channels::listeners(listening kind, std::string_view name) const {
  const auto found = of(kind).find(name);
  return found == of(kind).end() ? 0 : found->second.size();
}

std::vector<std::string_view> channels::names(listening kind) const {
  std::vector<std::string_view> all;
  for (const auto& channel : of(kind))
    all.emplace_back(channel.first);
  return all;
}

} // namespace troupe::redis
