// The text forms of a schedule: names, descriptions and selections.

#include "testkit/cluster/chaos/target.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <stdexcept>

namespace troupe::testkit::chaos {

namespace {

constexpr std::array<std::string_view, fault_kind_count> kind_names{
    "crash",     "pause",      "partition",     "one-way",      "loss",       "duplicate",  "delay",
    "throttle",  "transfer",   "slow-disk",     "disk-error",   "small-disk", "membership", "stall",
    "reconnect", "clock-jump", "startup-clock", "slow-fsync",   "corruption", "rollback",   "upgrade",
    "unmount",   "copy",       "silence",       "slow-machine", "backup"};

std::string join_ids(const std::vector<replica_id>& ids) {
  std::string text;
  for (auto id : ids)
    text += fmt::format("{}{}", text.empty() ? "" : " ", to_string(id));
  return text;
}

std::string_view describe_scope(link_scope scope) {
  switch (scope) {
  case link_scope::replicas:
    return "between all replicas";
  case link_scope::clients:
    return "between replicas and clients";
  case link_scope::from_target:
    break;
  }
  return "on links from";
}

std::string describe(member_role role, const std::string& targets) {
  switch (role) {
  case member_role::voter:
    return fmt::format("makes {} a voter", targets);
  case member_role::learner:
    return fmt::format("makes {} a learner", targets);
  case member_role::none:
    break;
  }
  return fmt::format("removes {}", targets);
}

std::string describe_server_fault(const fault& spec, const std::string& targets) {
  switch (spec.kind) {
  case fault_kind::stall:
    return fmt::format("stall the {} thread of {}",
                       std::array{"client", "router", "Raft"}.at(static_cast<std::size_t>(spec.thread)),
                       targets);
  case fault_kind::reconnect:
    return "reset the peer connections of " + targets;
  case fault_kind::clock_jump:
    return fmt::format("skew the wall clock of {} by {:.3f} s", targets, in_seconds(spec.skew));
  case fault_kind::startup_clock:
    return fmt::format("restart all after {:.6f} s, with the wall clock of {} skewed by {:.3f} s",
                       in_seconds(spec.latency), targets, in_seconds(spec.skew));
  case fault_kind::slow_fsync:
    return fmt::format("every sync takes {:.6f} s", in_seconds(spec.latency));
  case fault_kind::corruption:
    return "corrupt the directory of " + targets;
  case fault_kind::rollback:
    return spec.is_of_node ? fmt::format("copy the directory of {}, and put that back later", targets)
                           : fmt::format("copy the directories, then roll back {} or the next node", targets);
  case fault_kind::unmount:
    return "start a majority with empty directories, once no other fault is active";
  case fault_kind::copy:
    return "start copies of " + targets;
  case fault_kind::silence:
    return fmt::format("silence the open connections {} {}", spec.inbound ? "to" : "from", targets);
  default:
    return fmt::format("{} {}{}", spec.is_downgrade ? "downgrade" : "upgrade", targets,
                       spec.is_of_node && !spec.is_clean ? " after a crash" : "");
  }
}

std::size_t parse_number(std::string_view text, std::string_view item) {
  std::size_t number = 0;
  const auto [stop, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc() || stop != text.data() + text.size())
    throw std::invalid_argument(
        fmt::format("\"{}\" is not a valid schedule item; expected e.g. f3, f3-7 or r12", item));
  return number;
}

/// Appends the item numbers as ranges, such as "f0-2,f5".
template <class Items>
void add_ranges(std::string& text, char letter, const Items& items) {
  for (std::size_t i = 0; i < items.size();) {
    std::size_t last = i;
    while (last + 1 < items.size() && items[last + 1].number == items[last].number + 1)
      ++last;
    text += fmt::format("{}{}{}", text.empty() ? "" : ",", letter, items[i].number);
    if (last > i)
      text += fmt::format("-{}", items[last].number);
    i = last + 1;
  }
}

} // namespace

std::string_view to_string(fault_kind kind) {
  if (kind == fault_kind::log_clock_step) // only `run_chaos` has it, so no option accepts its name
    return "log-clock-step";
  return kind_names.at(static_cast<std::size_t>(kind));
}

fault_kind parse_fault_kind(std::string_view name) {
  const auto found = std::find(kind_names.begin(), kind_names.end(), name);
  if (found == kind_names.end())
    throw std::invalid_argument(
        fmt::format("unknown fault kind \"{}\"; expected one of: {}", name, fmt::join(kind_names, ", ")));
  return static_cast<fault_kind>(found - kind_names.begin());
}

std::string describe(const fault& spec) {
  std::string text = fmt::format("f{} at {:.6f} s", spec.number, in_seconds(spec.at));
  if (spec.persistent)
    text += ", persistent";
  else if (spec.length > duration(0))
    text += fmt::format(" for {:.6f} s", in_seconds(spec.length));
  auto targets = join_ids(spec.targets);
  if (spec.targets_leader && (spec.kind <= fault_kind::one_way || spec.kind >= fault_kind::slow_disk ||
                              spec.scope == link_scope::from_target))
    targets = spec.targets.size() == 1 ? "the leader"
                                       : fmt::format("the leader in place of the first of {}", targets);
  if (spec.steps > 0 && spec.kind != fault_kind::disk_error)
    text += fmt::format(", {} steps later", spec.steps);
  switch (spec.kind) {
  case fault_kind::crash:
    return fmt::format("{}: crash {}", text, targets);
  case fault_kind::pause:
    return fmt::format("{}: pause {}", text, targets);
  case fault_kind::partition:
    return fmt::format("{}: partition {}{}", text, targets,
                       spec.others.empty() ? "" : " from " + join_ids(spec.others));
  case fault_kind::one_way:
    if (spec.inbound)
      return fmt::format("{}: drop messages to {}{}", text, targets,
                         spec.others.empty() ? "" : " from " + join_ids(spec.others));
    return fmt::format("{}: drop messages to {} from {}", text,
                       spec.others.empty() ? "all others" : join_ids(spec.others), targets);
  case fault_kind::slow_disk:
    return fmt::format("{}: set storage latency of {} to {:.6f} s", text, targets, in_seconds(spec.latency));
  case fault_kind::disk_error:
    return fmt::format("{}: disk of {} fails at operation {}", text, targets, spec.steps);
  case fault_kind::small_disk:
    return fmt::format("{}: leave {} segments free on the disk of {}", text, spec.free_segments, targets);
  case fault_kind::transfer:
    return fmt::format("{}: {}transfer leadership to {}", text,
                       spec.others.empty() ? "" : "ask " + join_ids(spec.others) + " to ", targets);
  case fault_kind::membership:
    if (spec.is_of_node)
      return fmt::format("{}: {}", text,
                         spec.role == member_role::voter     ? "add a node"
                         : spec.role == member_role::learner ? "replace the disk of " + targets
                                                             : "remove " + targets);
    return fmt::format("{}: the leader {}", text,
                       describe(spec.role, spec.targets_leader ? "itself" : join_ids(spec.targets)));
  case fault_kind::slow_machine:
    return fmt::format("{}: on {}, an apply takes {:.6f} s, a read {:.6f} s and a load {:.6f} s", text,
                       targets, in_seconds(spec.times.apply), in_seconds(spec.times.read),
                       in_seconds(spec.times.load));
  case fault_kind::backup:
    return fmt::format("{}: take a backup at {}", text, targets);
  case fault_kind::log_clock_step:
    return fmt::format("{}: advance the log time by {:.3f} s", text, in_seconds(spec.skew));
  case fault_kind::loss:
    text += fmt::format(": drop {:.1f} % ", 100 * spec.probability);
    break;
  case fault_kind::duplicate:
    text += fmt::format(": duplicate {:.1f} % ", 100 * spec.probability);
    break;
  case fault_kind::delay:
    text +=
        fmt::format(": delay {:.1f} % by up to {:.6f} s ", 100 * spec.probability, in_seconds(spec.latency));
    break;
  case fault_kind::throttle:
    text += fmt::format(": throttle to {} bytes/s ", spec.bandwidth);
    break;
  default:
    return fmt::format("{}: {}", text, describe_server_fault(spec, targets));
  }
  text += describe_scope(spec.scope);
  return spec.scope == link_scope::from_target ? fmt::format("{} {}", text, targets) : text;
}

std::string describe(const schedule& plan, const planned_request& request) {
  return fmt::format("r{} at {:.6f} s: {}", request.number, in_seconds(request.at),
                     plan.target->describe(request));
}

std::string describe(const schedule& plan) { return plan.target->describe(plan); }

/// A schedule can shrink to nothing, because the checks after the fault phase can fail on their own.
constexpr std::string_view empty_selection = "none";

std::string selection_of(const schedule& plan) {
  std::string text;
  add_ranges(text, 'f', plan.faults);
  add_ranges(text, 'r', plan.requests);
  return text.empty() ? std::string(empty_selection) : text;
}

void apply_selection(schedule& plan, std::string_view selection) {
  std::set<std::size_t> faults;
  std::set<std::size_t> requests;
  if (selection == empty_selection)
    selection = {};
  while (!selection.empty()) {
    const auto item = selection.substr(0, selection.find(','));
    selection.remove_prefix(std::min(selection.size(), item.size() + 1));
    const auto dash = item.find('-');
    const bool is_fault = item.starts_with('f');
    if (!is_fault && !item.starts_with('r'))
      parse_number("", item);
    const auto first = parse_number(item.substr(1, dash == item.npos ? dash : dash - 1), item);
    const auto last = dash == item.npos ? first : parse_number(item.substr(dash + 1), item);
    const auto count = is_fault ? plan.faults.size() : plan.requests.size();
    if (last < first)
      throw std::invalid_argument(fmt::format("\"{}\" ends before it begins", item));
    if (last >= count)
      throw std::invalid_argument(fmt::format("\"{}\" is not in the schedule, which has {} {}", item, count,
                                              is_fault ? "faults" : "requests"));
    for (auto i = first; i <= last; ++i)
      (is_fault ? faults : requests).insert(i);
  }
  std::erase_if(plan.faults, [&](const fault& spec) { return !faults.contains(spec.number); });
  std::erase_if(plan.requests,
                [&](const planned_request& request) { return !requests.contains(request.number); });
}

} // namespace troupe::testkit::chaos
