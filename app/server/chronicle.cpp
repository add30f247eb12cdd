#include "app/server/chronicle.hpp"

#include "actors/trace/json_writer.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace troupe::app {

namespace {

using member = redis::cluster_facts::member;

constexpr std::size_t most_seconds = 180;
constexpr std::size_t most_events = 40;

template <class List>
void keep_latest(List& list, std::size_t most) {
  if (list.size() > most)
    list.erase(list.begin());
}

/// The same letters as in the trace viewer.
char letter_of(const member& m) {
  if (!m.is_heard || m.is_stalled)
    return 'x';
  return m.leads ? 'L' : m.role == "voter" ? 'F' : 'N';
}

std::string name_of_leader(const redis::cluster_facts& c) {
  const auto found = std::find_if(c.members.begin(), c.members.end(), [](const auto& m) { return m.leads; });
  return found == c.members.end() ? "" : found->name;
}

std::uint64_t in_microseconds(duration d) {
  return static_cast<std::uint64_t>(std::chrono::duration_cast<std::chrono::microseconds>(d).count());
}

void add_number(wire::json_writer& json, std::string_view name, std::uint64_t value) {
  json.key(name);
  json.number(value);
}

template <class List, class Get>
void add_numbers(wire::json_writer& json, std::string_view name, const List& list, Get&& get) {
  json.key(name);
  json.start_array();
  for (const auto& item : list)
    json.number(get(item));
  json.end_array();
}

void add_member(wire::json_writer& json, const member& m, const redis::cluster_facts& c) {
  json.member("id", m.id);
  json.member("name", m.name);
  json.member("address", m.address);
  json.member("host", m.host);
  json.member("role", m.role);
  json.key("is_self");
  json.boolean(m.id == c.id);
  add_number(json, "http_port", m.said.http_port);
  add_number(json, "applied", m.said.applied.value);
  add_number(json, "lag", m.behind);
  add_number(json, "clients", m.said.clients);
  add_number(json, "memory", m.said.memory);
  add_number(json, "round_trip_us", in_microseconds(m.traffic.round_trip));
}

} // namespace

void chronicle::note(const redis::cluster_facts& now, wall_time time) {
  time_ = time;
  const bool takes_part =
      std::any_of(now.members.begin(), now.members.end(), [&](const auto& m) { return m.id == now.id; });
  if (!takes_part) // this node has not applied its own join yet
    return;
  if (!lives_.empty())
    compare(now);
  leader_ = name_of_leader(now);
  terms_.push_back(now.term);
  keep_latest(terms_, most_seconds);
  std::vector<life> lives;
  for (const auto& m : now.members) {
    const auto known =
        std::find_if(lives_.begin(), lives_.end(), [&](const auto& l) { return l.latest.id == m.id; });
    lives.push_back(known == lives_.end() ? life() : std::move(*known));
    add(lives.back(), m);
  }
  lives_ = std::move(lives);
  latest_ = now;
}

void chronicle::add(life& l, const member& now) const {
  l.latest = now;
  l.roles += letter_of(now);
  l.said.push_back(now.is_heard ? now.said : nodes::report());
  keep_latest(l.roles, most_seconds);
  keep_latest(l.said, most_seconds);
}

void chronicle::compare(const redis::cluster_facts& now) {
  const auto leader = name_of_leader(now);
  if (leader.empty() && !leader_.empty())
    tell("warning", "no leader");
  else if (!leader.empty() && (leader != leader_ || now.term != latest_.term))
    tell("leader", fmt::format("{} became leader at term {}", leader, now.term));
  for (auto& l : lives_) {
    const auto there = std::find_if(now.members.begin(), now.members.end(),
                                    [&](const auto& m) { return m.id == l.latest.id; });
    if (there == now.members.end())
      tell("member", fmt::format("{} was removed", l.latest.name));
    else
      compare(l, *there);
  }
  for (const auto& m : now.members)
    if (std::none_of(lives_.begin(), lives_.end(), [&](const auto& l) { return l.latest.id == m.id; }))
      tell("member", fmt::format("{} joined", m.name));
  while (events_.size() > most_events)
    events_.pop_back();
}

void chronicle::compare(life& before, const member& now) {
  if (before.latest.role != now.role && now.role == "voter")
    tell("member", fmt::format("{} was promoted to voter", now.name));
  if (!before.latest.is_stalled && now.is_stalled)
    tell("warning", fmt::format("{} is stalled", now.name));
  if (before.latest.is_heard && !now.is_heard) {
    tell("warning", fmt::format("{} is unreachable", now.name));
    before.is_missed = true;
  } else if (before.is_missed && now.is_heard) {
    tell("member", fmt::format("{} is reachable again", now.name));
    before.is_missed = false;
  }
}

std::string chronicle::json() const {
  std::string text;
  wire::json_writer json(text);
  json.start_object();
  json.member("cluster", latest_.name);
  add_number(json, "time", static_cast<std::uint64_t>(time_.ms));
  add_number(json, "span", most_seconds);
  add_numbers(json, "terms", terms_, [](std::uint64_t term) { return term; });
  json.key("servers");
  json.start_array();
  for (const auto& l : lives_) {
    json.start_object();
    add_member(json, l.latest, latest_);
    json.member("roles", l.roles);
    add_numbers(json, "commands", l.said, [](const auto& r) { return r.commands; });
    add_numbers(json, "median_us", l.said, [](const auto& r) { return in_microseconds(r.median); });
    add_numbers(json, "tail_us", l.said, [](const auto& r) { return in_microseconds(r.tail); });
    json.end_object();
  }
  json.end_array();
  json.key("events");
  json.start_array();
  for (const auto& e : events_) {
    json.start_object();
    add_number(json, "time", static_cast<std::uint64_t>(e.time.ms));
    json.member("kind", e.kind);
    json.member("text", e.text);
    json.end_object();
  }
  json.end_array();
  json.end_object();
  return text;
}

} // namespace troupe::app
