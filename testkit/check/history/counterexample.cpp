#include "testkit/check/history/counterexample.hpp"

#include "protocol/quote.hpp"
#include "testkit/check/history/describe.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <set>

namespace troupe::history {

namespace {

constexpr std::uint64_t min_quota = 1'000'000;
constexpr std::size_t max_candidate_values = 24;
/// Bounds the total work of finding legal values: longer histories try fewer candidates.
constexpr std::size_t max_candidate_work = 100'000;
constexpr std::size_t max_legal_values = 5;
constexpr std::size_t max_matching_writes = 3;

void apply_operation(const operation& op, std::string& value) {
  const bool applied = op.completion == completion::unknown || op.applied;
  if (op.kind == operation_kind::get || !applied || (op.kind == operation_kind::cas && value != op.expected))
    return;
  if (op.kind == operation_kind::append)
    value += op.value;
  else
    value = op.value; // empty for a delete
}

/// The history up to an event. Operations that return later become pending; those called later are excluded.
std::vector<search_operation> ops_until(std::span<const search_operation> ops, const key_history& history,
                                        std::uint32_t pos) {
  std::vector<search_operation> truncated(ops.begin(), ops.end());
  for (auto& entry : truncated)
    entry.check_mode = check_mode::excluded;
  for (const auto& candidate : history.pending_steps)
    if (candidate.call_pos <= pos)
      truncated[candidate.operation].check_mode = check_mode::as_recorded;
  for (const auto& candidate : history.steps)
    if (candidate.call_pos < pos)
      truncated[candidate.operation].check_mode =
          candidate.return_pos <= pos ? check_mode::as_recorded : check_mode::pending;
  return truncated;
}

search_result run_search(const std::vector<search_operation>& ops, budget& search_budget) {
  if (search_budget.timed_out())
    return search_result::out_of_time;
  key_history history(ops);
  return search(history, search_budget).run();
}

/// Finds the first return at which the prefix is not linearizable. Binary search works because
/// linearizability is prefix-closed. May pick a later return if a limit is reached.
const step& find_offender(std::span<const search_operation> ops, const key_history& history,
                          std::uint32_t furthest, budget& search_budget) {
  std::vector<std::uint32_t> returns;
  for (std::uint32_t pos = furthest; pos < history.events.size(); ++pos)
    if (history.events[pos] % 2 == 1)
      returns.push_back(pos);
  const auto violates = [&](std::size_t i) {
    return run_search(ops_until(ops, history, returns[i]), search_budget) == search_result::not_linearizable;
  };
  std::size_t valid_count = 0; // number of prefixes known to be linearizable
  std::size_t last = returns.size() - 1;
  for (std::size_t stride = 1; valid_count + stride - 1 < last;
       stride *= 2) { // gallop: often the first return
    const auto tried = valid_count + stride - 1;
    if (violates(tried)) {
      last = tried;
      break;
    }
    valid_count = tried + 1;
  }
  while (valid_count < last) {
    const auto middle = valid_count + (last - valid_count) / 2;
    if (violates(middle))
      last = middle;
    else
      valid_count = middle + 1;
  }
  return history.steps[history.events[returns[last]] / 2];
}

/// The history up to the return of the offending operation.
///
/// Shrinking cannot simply delete operations: removing a write would invalidate the reads of its value.
/// Instead, an operation is made optional: it may take effect between its call and return or not at all, and
/// its result is ignored. This never introduces a violation, so a set that is not linearizable with all other
/// operations optional is a counterexample by itself.
class history_prefix {
 public:
  history_prefix(std::span<const search_operation> ops, const key_history& history, const step& offender,
                 budget& search_budget)
      : ops_(ops_until(ops, history, offender.return_pos)), budget_(search_budget),
        quota_(min_quota + search_budget.configurations() / 8), offender_(offender.operation) {
    for (const auto& candidate : history.steps)
      if (candidate.return_pos < offender.return_pos)
        predecessors_.push_back(candidate);
    std::sort(predecessors_.begin(), predecessors_.end(),
              [](const step& a, const step& b) { return a.return_pos > b.return_pos; });
  }

  using op_indices = std::vector<std::uint32_t>; ///< operation indices

  /// Operations that returned before the offender, latest first.
  op_indices predecessors() const {
    op_indices all;
    for (const auto& candidate : predecessors_)
      all.push_back(candidate.operation);
    return all;
  }

  /// Whether the offender conflicts with these operations. Returns false if a limit is reached, which only
  /// makes the counterexample larger.
  bool conflicts_with(const op_indices& required) {
    auto ops = ops_;
    for (const auto& candidate : predecessors_)
      ops[candidate.operation].check_mode = check_mode::optional;
    for (const auto index : required)
      ops[index].check_mode = check_mode::as_recorded;
    return search_with_quota(ops) == search_result::not_linearizable;
  }

  /// Whether the prefix is linearizable with the offender replaced by a get that returns `value`.
  bool could_read(const std::string& value) {
    operation get;
    get.kind = operation_kind::get;
    get.call_time = ops_[offender_].operation->call_time;
    get.return_time = ops_[offender_].operation->return_time;
    get.completion = completion::ok;
    get.result = value;
    auto ops = ops_;
    ops[offender_].operation = &get;
    return search_with_quota(ops) == search_result::linearizable;
  }

  /// The final value in some linearization of the prefix without the offender.
  std::optional<std::string> final_value() {
    auto ops = ops_;
    ops[offender_].check_mode = check_mode::excluded;
    key_history history(ops);
    search searcher(history, budget_);
    budget_.set_quota(quota_);
    if (budget_.timed_out() || searcher.run() != search_result::linearizable)
      return std::nullopt;
    std::string value;
    for (const auto index : searcher.order())
      apply_operation(*ops[index].operation, value);
    return value;
  }

  const operation& at(std::uint32_t index) const { return *ops_[index].operation; }
  std::uint32_t offender() const { return offender_; }
  bool limit_reached() const { return limit_reached_; }

  /// The other operations called before the offender returned, latest first.
  std::vector<const operation*> called() const {
    std::vector<const operation*> all;
    for (const auto& entry : ops_)
      if (entry.check_mode != check_mode::excluded && entry.operation != ops_[offender_].operation)
        all.push_back(entry.operation);
    std::stable_sort(all.begin(), all.end(),
                     [](const operation* a, const operation* b) { return a->call_time > b->call_time; });
    return all;
  }

 private:
  search_result search_with_quota(const std::vector<search_operation>& ops) {
    budget_.set_quota(quota_);
    const auto result = run_search(ops, budget_);
    limit_reached_ =
        limit_reached_ || result == search_result::out_of_time || result == search_result::out_of_memory;
    return result;
  }

  std::vector<search_operation> ops_;
  std::vector<step> predecessors_;
  budget& budget_;
  std::uint64_t quota_; ///< keeps one search from using the whole budget
  std::uint32_t offender_;
  bool limit_reached_ = false;
};

using op_indices = history_prefix::op_indices;

op_indices concat(op_indices a, const op_indices& b) {
  a.insert(a.end(), b.begin(), b.end());
  return a;
}

/// QuickXplain (Junker 2004): returns a minimal subset of `candidates` that conflicts with `required`,
/// preferring earlier candidates. Precondition: the full set conflicts. The recursion depth is logarithmic.
op_indices quickxplain(history_prefix& prefix, const op_indices& required, bool has_changed,
                       const op_indices& candidates) {
  if (has_changed && prefix.conflicts_with(required))
    return {};
  if (candidates.size() <= 1)
    return candidates;
  const auto middle = candidates.begin() + static_cast<std::ptrdiff_t>(candidates.size() / 2);
  const op_indices preferred(candidates.begin(), middle);
  const op_indices rest(middle, candidates.end());
  const auto from_rest = quickxplain(prefix, concat(required, preferred), true, rest);
  const auto from_preferred = quickxplain(prefix, concat(required, from_rest), !from_rest.empty(), preferred);
  return concat(from_rest, from_preferred);
}

/// Doubles a window of recent operations until it conflicts, then minimizes it. This keeps the searches short
/// when the cause is close to the offender.
op_indices minimal_conflict(history_prefix& prefix) {
  const auto all = prefix.predecessors();
  if (prefix.conflicts_with({}))
    return {};
  for (std::size_t count = 8; count < all.size(); count *= 2) {
    const op_indices latest(all.begin(), all.begin() + static_cast<std::ptrdiff_t>(count));
    if (prefix.conflicts_with(latest))
      return quickxplain(prefix, {}, false, latest);
  }
  return quickxplain(prefix, {}, false, all);
}

/// The register value implied by the operation's result, if any.
std::optional<std::string> value_observed_by(const operation& op) {
  if (op.kind == operation_kind::get || !op.applied)
    return op.result;
  return op.kind == operation_kind::cas ? std::optional(op.expected) : std::nullopt;
}

bool writes_value(const operation& op, const std::string& value) {
  if (op.kind == operation_kind::erase)
    return value.empty();
  const bool sets =
      op.kind == operation_kind::put || (op.kind == operation_kind::cas && op.expected != op.value);
  return sets && op.value == value;
}

/// Whether the operation would have produced the value, or a part of it, but has failed.
bool fails_to_write(const operation& op, const std::string& value) {
  const bool appends_part =
      op.kind == operation_kind::append && !op.value.empty() && value.find(op.value) != value.npos;
  return has_failed(op) && (appends_part || writes_value(op, value));
}

std::vector<std::string> find_legal_values(history_prefix& prefix) {
  const auto called = prefix.called();
  const auto max_count =
      std::clamp(max_candidate_work / (called.size() + 1), std::size_t{1}, max_candidate_values);
  std::vector<std::string> legal;
  std::set<std::string> tried;
  const auto attempt = [&](const std::string& value) {
    if (tried.size() < max_count && legal.size() < max_legal_values && tried.insert(value).second &&
        prefix.could_read(value))
      legal.push_back(value);
  };
  if (const auto state = prefix.final_value())
    attempt(*state);
  for (const auto* op : called) {
    if (op->kind == operation_kind::get && op->result && op->completion == completion::ok)
      attempt(*op->result);
    if ((op->kind == operation_kind::put || op->kind == operation_kind::cas) && op->applied)
      attempt(op->value);
  }
  attempt("");
  return legal;
}

/// Returns the latest writes of the value that the offender observed, and those that failed after them: the
/// system may have applied one all the same.
operations find_matching_writes(const history_prefix& prefix, std::span<const search_operation> ops,
                                const operations& conflict) {
  const auto& offender = prefix.at(prefix.offender());
  const auto value = value_observed_by(offender);
  operations found;
  if (!value)
    return found;
  const auto is_shown = [&](const operation& op) { return std::ranges::count(conflict, op) > 0; };
  for (const auto* op : prefix.called())
    if (found.size() < max_matching_writes && writes_value(*op, *value) && !has_failed(*op) && !is_shown(*op))
      found.push_back(*op);
  const bool is_written = !found.empty() && found.front().completion == completion::ok;
  const auto since = is_written ? found.front().call_time : INT64_MIN;
  operations failed;
  for (const auto& entry : ops)
    if (const auto& op = *entry.operation; op.call_time <= offender.return_time && op.return_time >= since &&
                                           fails_to_write(op, *value) && !is_shown(op))
      failed.push_back(op);
  std::ranges::stable_sort(failed, std::greater{}, &operation::call_time);
  failed.resize(std::min(failed.size(), max_matching_writes));
  found.insert(found.end(), failed.begin(), failed.end());
  std::ranges::reverse(found);
  std::ranges::stable_sort(found, {}, &operation::call_time);
  return found;
}

/// Describes the illegal result of the offending operation.
std::string describe_offender(const operation& op) {
  const auto name = name_of(op);
  if (op.kind == operation_kind::get)
    return fmt::format("{} cannot have read {}", name, quote(*op.result));
  if (op.applied && op.kind != operation_kind::cas) // only if find_offender ran out of time
    return fmt::format("the history up to the return of {} is not linearizable", name);
  if (op.applied)
    return fmt::format("{} cannot have observed the expected value {}", name, quote(op.expected));
  if (op.result)
    return fmt::format("{} cannot have found {}", name, quote(*op.result));
  return fmt::format("{} was not applied, but must have observed the expected value {}", name,
                     quote(op.expected));
}

std::string describe_conflict(const counterexample& example) {
  const auto& offender = example.conflict[example.offending_index];
  const bool needs_other_value =
      offender.kind == operation_kind::cas && !offender.applied && !offender.result;
  if (example.conflict.size() == 1)
    return fmt::format("no order of the writes called before it returned produces {}",
                       needs_other_value ? "another value" : "that value");
  if (example.conflict.size() > 2)
    return fmt::format("these {} operations have no linearization, whichever others took effect",
                       example.conflict.size());
  const auto& other = example.conflict[1 - example.offending_index];
  const auto relation = other.return_time < offender.call_time ? "after" : "concurrently with";
  return fmt::format("{} {} no write produces {} in time", relation, format_with_origin(other),
                     needs_other_value ? "another value" : "that value");
}

} // namespace

counterexample find_counterexample(std::span<const search_operation> ops, const key_history& history,
                                   std::uint32_t furthest, budget& search_budget) {
  history_prefix prefix(ops, history, find_offender(ops, history, furthest, search_budget), search_budget);
  counterexample result;
  const auto& offender = prefix.at(prefix.offender());
  result.key = offender.key;
  for (const auto index : minimal_conflict(prefix))
    result.conflict.push_back(prefix.at(index));
  result.conflict.push_back(offender);
  std::stable_sort(result.conflict.begin(), result.conflict.end(),
                   [](const operation& a, const operation& b) { return a.call_time < b.call_time; });
  const auto at = std::find(result.conflict.begin(), result.conflict.end(), offender);
  result.offending_index = static_cast<std::size_t>(at - result.conflict.begin());
  result.limit_reached = prefix.limit_reached();
  result.matching_writes = find_matching_writes(prefix, ops, result.conflict);
  result.legal_values = find_legal_values(prefix);
  result.message = fmt::format("{}: {}", describe_offender(offender), describe_conflict(result));
  return result;
}

} // namespace troupe::history
