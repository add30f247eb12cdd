#include "testkit/cluster/simulation/network_links.hpp"

#include "testkit/cluster/api/usage_checks.hpp"

#include <algorithm>

namespace troupe::testkit {

void network_links::check_link(replica_id from, replica_id to, const char* call) const {
  for (const auto id : {from, to})
    if (is_client(id))
      check_has_clients(call);
    else
      check_replica(id, replicas_, call);
}

void network_links::check_has_clients(const char* call) const {
  check_usage(has_clients_,
              "a node's clients are in its own process; links to clients need wire_format::course_json",
              call);
}

void network_links::set_quality(link_quality params) {
  check_quality(params);
  quality_ = params;
  notify_change();
}

void network_links::set_client_quality(link_quality params) {
  check_quality(params);
  if (params != link_quality{})
    check_has_clients("set_client_quality");
  client_quality_ = params;
  notify_change();
}

void network_links::set_quality(replica_id from, replica_id to, std::optional<link_quality> params) {
  check_link(from, to);
  if (params) {
    check_quality(*params);
    overrides_[{from, to}] = *params;
  } else {
    overrides_.erase({from, to});
  }
  notify_change();
}

link_quality network_links::quality(replica_id from, replica_id to) const {
  check_link(from, to);
  if (const auto found = overrides_.find({from, to}); found != overrides_.end())
    return found->second;
  return is_client(from) || is_client(to) ? client_quality_ : quality_;
}

void network_links::cut_one_way(replica_id from, replica_id to) {
  check_link(from, to);
  cuts_.emplace(from, to);
  notify_change();
}

void network_links::cut(replica_id a, replica_id b) { partition({a}, {b}, "cut"); }

void network_links::cut(const std::vector<replica_id>& inside, const std::vector<replica_id>& outside) {
  partition(inside, outside, "cut");
}

void network_links::partition(const std::vector<replica_id>& inside, const std::vector<replica_id>& outside,
                              const char* call) {
  std::set<direction> added;
  for (const auto a : inside)
    for (const auto b : outside) {
      check_link(a, b, call);
      if (std::ranges::find(inside, b) == inside.end())
        added.insert({direction{a, b}, direction{b, a}});
    }
  check_usage(!added.empty(), "one side of the partition is empty, so no link would be cut", call);
  cuts_.merge(added);
  notify_change();
}

void network_links::heal_one_way(replica_id from, replica_id to) {
  check_link(from, to);
  cuts_.erase({from, to});
  notify_change();
}

void network_links::heal() {
  cuts_.clear();
  isolated_.clear();
  notify_change();
}

void network_links::notify_change() const {
  if (on_change_)
    on_change_();
}

void network_links::change_at_once(const std::function<void()>& changes) {
  check_usage(changes != nullptr, "the function is empty");
  auto hook = std::exchange(on_change_, nullptr);
  std::exception_ptr error;
  try {
    changes();
  } catch (...) {
    error = std::current_exception();
  }
  on_change_ = std::move(hook);
  notify_change();
  if (error)
    std::rethrow_exception(error);
}

bool network_links::is_cut(replica_id from, replica_id to) const {
  check_link(from, to);
  return cuts_.contains({from, to});
}

void network_links::hold(bool enabled, bool include_clients) {
  check_usage(can_hold_,
              "only the messages of wire_format::course_json can be held; delay others with set_quality");
  holding_ = enabled;
  holding_clients_ = enabled && include_clients;
}

network_links::held_message network_links::take(std::uint64_t number) {
  const auto found = std::ranges::find(held_, number, &held_message::number);
  if (found == held_.end())
    throw_usage_error("take", fmt::format("message {} is not held", number));
  auto message = std::move(*found);
  held_.erase(found);
  if (on_take_)
    on_take_(message);
  return message;
}

} // namespace troupe::testkit
