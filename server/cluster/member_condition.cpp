#include "server/cluster/member_condition.hpp"

#include <algorithm>

namespace troupe::cluster {

member_condition::member_condition(const status_report& report, member_observation observed)
    : kind_(!observed.is_reachable                            ? unreachable
            : report.is_halted.value                          ? halted
            : report.is_reloading.value                       ? reloading
            : report.is_loading                               ? loading
            : observed.is_stalled                             ? stalled
            : report.is_catching_up.value                     ? catching_up
            : observed.is_lagging || report.is_too_slow.value ? lagging
                                                              : online) {}

/// There is no default case, and a row has no default values, so a new condition must answer every question.
member_condition::row member_condition::rules() const {
  using client = client_rule;
  using pace = pace_rule;
  using enum listener_rule;
  using enum leader_rule;
  using enum limit_rule;
  using enum exhaustion_rule;
  constexpr bool up = true, down = false;
  // clang-format off
  switch (kind_) {
  case online:
    return {"online", "is online", "",
            up,   client::served,  stay,            fit,         pace::always,      always,       counts};
  case lagging:
    return {"lagging", "is lagging", "check its load, its disk and its links",
            up,   client::wait,    stay,            passed_over, pace::if_most_lag, always,       counts};
  case catching_up:
    return {"catching-up", "is catching up after its start", "",
            up,   client::wait,    stay,            fit,         pace::never,       if_data_fits, counts};
  case stalled:
    return {"stalled", "is stalled", "check its disk and its links",
            down, client::wait,    leave_if_silent, passed_over, pace::never,       if_data_fits, counts};
  case loading:
    return {"loading", "is loading its data", "",
            up,   client::loading, stay,            hands_over,  pace::never,       if_data_fits, counts};
  case reloading:
    return {"reloading", "is reloading its data", "",
            up,   client::loading, stay,            hands_over,  pace::never,       if_data_fits,
            counts_without_majority};
  case halted:
    return {"halted", "is halted", "restart it with more memory",
            down, client::refused, leave,           hands_over,  pace::never,       limit_rule::never, ignored};
  case unreachable:
    break;
  }
  return {"unreachable", "is unreachable", "",
            down, client::wait,    stay,            passed_over, pace::never,       if_data_fits, ignored};
  // clang-format on
}

std::string_view member_condition::error() const {
  if (clients() == client_rule::refused)
    return "OOM The data does not fit into the memory of this node: use another one. This command has had no "
           "effect.";
  return clients() == client_rule::loading ? loading_error : "";
}

bool member_condition::lowers_maxmemory(std::uint64_t capacity, std::uint64_t data) const {
  const auto rule = rules().limit;
  return rule == limit_rule::always ||
         (rule == limit_rule::if_data_fits && (capacity == 0 || capacity >= data));
}

bool member_condition::limits_data(std::uint64_t capacity, std::uint64_t data) const {
  constexpr std::uint64_t max_overshoot = 32
                                          << 20; // the data of a full member exceeds its capacity by an entry
  return lowers_maxmemory(capacity + std::min(capacity / 8, max_overshoot), data);
}

bool member_condition::stops_growth(std::uint64_t capacity, std::uint64_t data,
                                    bool has_spare_majority) const {
  const auto rule = rules().exhaustion;
  return limits_data(capacity, data) &&
         (rule == exhaustion_rule::counts ||
          (rule == exhaustion_rule::counts_without_majority && !has_spare_majority));
}

} // namespace troupe::cluster
