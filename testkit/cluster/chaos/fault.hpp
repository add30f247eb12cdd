#pragma once
// A fault of a chaos run: when and where it occurs, and its kind. Each program has a variant of the kinds
// that it can suffer. A kind is a struct with its parameters, and with these members:
//
//   name                      for `--faults`, and for the totals of a search
//   describe(targets)         its text in logs and reports
//   draw(draft)               draws its parameters and its targets. Without this, a program must plan it
//   inject(fault[, nodes])    causes it. `nodes` is the program's `node_driver`
//   hit(fault, id)            causes it at one target, after `steps` more actor messages if it has that field
//   release(fault, id)        undoes that when the fault ends
//   affect(machine)           adds its part to the conditions of one target, for as long as it lasts
//   apply(targets, now)       instead of that: adds its part to any of the `conditions`
//
// Only the first two are required. A kind without any of the last three is over at once. It may also have:
//
//   rng_stream                a stream of its own. With the highest one, a seed keeps its other faults
//   needs_disk, is_unlisted   it occurs only in durable runs; `--faults` does not accept its name
//   persist()                 adapts it to outlast the fault phase

#include "protocol/types.hpp"

#include <fmt/format.h>

#include <variant>
#include <vector>

namespace troupe::testkit::chaos {

template <class Kind>
struct fault {
  std::size_t number = 0;            ///< index in the original schedule
  duration at{0};                    ///< since the start of the run
  duration length{0};                ///< zero for most events
  std::vector<replica_id> targets{}; ///< the affected replicas
  bool targets_leader = false;       ///< replace the first target with the leader at injection time
  bool persistent = false;           ///< outlasts the fault phase, and the cluster must stay available
  Kind kind{};

  template <class Wanted>
  bool is() const {
    return std::holds_alternative<Wanted>(kind);
  }
  /// The same fault with another kind.
  template <class Other>
  fault<Other> with(Other other) const {
    return {number, at, length, targets, targets_leader, persistent, std::move(other)};
  }
};

/// Returns each kind of a variant, with default parameters.
template <class Kind>
std::vector<Kind> all_kinds() {
  return []<class... Each>(const std::variant<Each...>&) { return std::vector<Kind>{Each{}...}; }(Kind{});
}

/// Calls `visitor` with the struct of a kind, however deep that is in faults and variants.
template <class Holder>
auto visit_kind(const Holder& holder, const auto& visitor) {
  if constexpr (requires { Holder::name; })
    return visitor(holder);
  else if constexpr (requires { holder.kind; })
    return visit_kind(holder.kind, visitor);
  else
    return std::visit([&](const auto& inner) { return visit_kind(inner, visitor); }, holder);
}

std::string_view name_of(const auto& holder) {
  return visit_kind(holder, []<class K>(const K&) { return K::name; });
}

bool needs_disk(const auto& holder) {
  return visit_kind(holder, []<class K>(const K&) {
    return requires { K::needs_disk; };
  });
}

/// The names that `--faults` accepts.
template <class Kind>
std::vector<std::string_view> fault_names() {
  std::vector<std::string_view> names;
  for (const auto& kind : all_kinds<Kind>())
    if (!visit_kind(kind, []<class K>(const K&) {
          return requires { K::is_unlisted; };
        }))
      names.push_back(name_of(kind));
  return names;
}

/// Begins the text of targets that include the leader.
inline constexpr std::string_view the_leader = "the leader";
std::string describe_targets(const std::vector<replica_id>& ids, bool targets_leader = false);

/// Describes a fault in one line.
template <class Kind>
std::string describe(const fault<Kind>& spec) {
  auto text = fmt::format("f{} at {:.6f} s", spec.number, in_seconds(spec.at));
  if (spec.persistent || spec.length > duration(0))
    text += spec.persistent ? ", persistent" : fmt::format(" for {:.6f} s", in_seconds(spec.length));
  return visit_kind(spec, [&](const auto& kind) {
    if constexpr (requires { kind.steps; })
      text += kind.steps > 0 ? fmt::format(", {} steps later", kind.steps) : "";
    return fmt::format("{}: {}", text, kind.describe(describe_targets(spec.targets, spec.targets_leader)));
  });
}

} // namespace troupe::testkit::chaos
