#pragma once
// The faults and requests of a chaos run, as data: generated from a seed, and shrunk when the run fails.
//
// Each program has its own struct for a schedule; see replica_chaos.hpp. The shared code uses its `seed`,
// `setup`, `fault_phase`, `faults` and `requests`, and its functions `describe` and `run`.

#include "testkit/cluster/chaos/fault.hpp"
#include "testkit/cluster/clients/client_cluster.hpp"

#include <algorithm>
#include <set>

namespace troupe::testkit::chaos {

/// A request that is a single command.
struct planned_request {
  std::size_t number = 0; ///< index in the original schedule
  duration at{0};
  replica_id client;
  replica_id to; ///< `no_replica`: the client's last known leader
  troupe::command command;
  retry_policy retry;
};

/// Constraints on a schedule. The seed and these determine it.
struct schedule_options {
  std::set<std::string, std::less<>> faults{}; ///< the names of the allowed kinds; empty: all
  duration fault_phase{0};                     ///< 0: random

  bool allows(std::string_view kind) const { return faults.empty() || faults.contains(kind); }
};

/// Puts faults or requests into the order of their times, and numbers them from 0.
template <class Item>
void sort_and_number(std::vector<Item>& items) {
  std::ranges::stable_sort(items, {}, &Item::at);
  for (std::size_t number = 0; auto& item : items)
    item.number = number++;
}

std::string describe_request(const auto& plan, const auto& request) {
  return fmt::format("r{} at {:.6f} s: {}", request.number, in_seconds(request.at), plan.describe(request));
}

/// A part of a schedule, by the numbers of its items.
struct selection {
  std::vector<std::size_t> faults, requests;

  /// Such as "f0,f3-7,r12" or "none".
  std::string text() const;
  /// Returns the items that such a text names. Throws std::invalid_argument if it is malformed, or if a
  /// number is not below the count of its items.
  static selection parse(std::string_view text, std::size_t fault_count, std::size_t request_count);
};

selection items_of(const auto& plan) {
  selection all;
  for (const auto& spec : plan.faults)
    all.faults.push_back(spec.number);
  for (const auto& request : plan.requests)
    all.requests.push_back(request.number);
  return all;
}

/// Keeps only these items, which the plan must have. The requests get the order of the selection.
template <class Schedule>
Schedule keep(Schedule plan, const selection& items) {
  std::erase_if(plan.faults,
                [&](const auto& spec) { return !std::ranges::contains(items.faults, spec.number); });
  const auto all = std::exchange(plan.requests, {});
  for (const auto number : items.requests)
    plan.requests.push_back(*std::ranges::find(all, number, [](const auto& any) { return any.number; }));
  return plan;
}

/// Likewise for the text of a selection, and a plan that still has all its items.
template <class Schedule>
Schedule keep(const Schedule& plan, std::string_view text) {
  return keep(plan, selection::parse(text, plan.faults.size(), plan.requests.size()));
}

} // namespace troupe::testkit::chaos
