#include "server/tools/live_transactions.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

namespace troupe::check {

namespace {

using live::outcome;

/// They share a hash tag, because a transaction must stay within one slot.
constexpr int lists_in_use = 4;
/// Clients switch to new keys at this average length, to keep reads cheap.
constexpr int elements_per_list = 64;
constexpr int max_micro_ops = 4;

/// Formats an array reply as an EDN vector: `[1 2]`.
std::string elements_of(const network::resp_reply& list) {
  std::vector<std::string_view> all;
  for (const auto& element : list.elements)
    all.emplace_back(element.text);
  return fmt::format("[{}]", fmt::join(all, " "));
}

} // namespace

outcome live_transactions::run_random_transaction(connection& conn, int process, std::mt19937& rng) {
  std::vector<micro_op> ops(1 + rng() % max_micro_ops);
  const int first = last_element_ / (lists_in_use * elements_per_list) * lists_in_use;
  for (auto& op : ops) {
    op = {rng() % 2 == 0, first + static_cast<int>(rng() % lists_in_use), {}, {}};
    if (op.is_append)
      op.element = std::to_string(++last_element_);
  }
  return execute_and_record(conn, process, std::move(ops));
}

bool live_transactions::read_all(connection& conn, int process) {
  const int count = (last_element_ / (lists_in_use * elements_per_list) + 1) * lists_in_use;
  for (int list = 0; list < count; ++list)
    if (execute_and_record(conn, process, {{false, list, {}, {}}}) != outcome::ok)
      return false;
  return true;
}

outcome live_transactions::execute_and_record(connection& conn, int process, std::vector<micro_op> ops) {
  record(process, ":invoke", ops);
  const auto status = execute(conn, ops);
  record(process, status == outcome::ok ? ":ok" : status == outcome::failed ? ":fail" : ":info", ops);
  return status;
}

std::optional<network::resp_reply> live_transactions::send(connection& conn,
                                                           const std::vector<micro_op>& ops) const {
  // An error before EXEC is a definite failure.
  static const network::resp_reply aborted{'-', "EXECABORT", {}};
  if (outcome_of(conn.execute({"MULTI"})) != outcome::ok)
    return aborted;
  for (const auto& op : ops) {
    const auto key = tagged_key(fmt::format("{}{}", prefix_, op.list), op.list / lists_in_use);
    const auto queued =
        op.is_append ? conn.execute({"RPUSH", key, op.element}) : conn.execute({"LRANGE", key, "0", "-1"});
    if (outcome_of(queued) == outcome::ok)
      continue;
    const bool is_moved = queued && queued->text.starts_with("MOVED ");
    return is_moved && outcome_of(conn.execute({"DISCARD"})) == outcome::ok ? *queued : aborted;
  }
  return std::ranges::any_of(ops, &micro_op::is_append) ? conn.execute_write({"EXEC"})
                                                        : conn.execute({"EXEC"});
}

outcome live_transactions::execute(connection& conn, std::vector<micro_op>& ops) const {
  const auto replies = conn.follow_redirects([&] { return send(conn, ops); });
  if (const auto status = outcome_of(replies); status != outcome::ok)
    return status;
  if (replies->elements.size() != ops.size())
    return outcome::unknown;
  for (std::size_t n = 0; n < ops.size(); ++n)
    if (!ops[n].is_append)
      ops[n].read = elements_of(replies->elements[n]);
  return outcome::ok;
}

void live_transactions::record(int process, std::string_view type, const std::vector<micro_op>& ops) {
  std::vector<std::string> formatted;
  for (const auto& op : ops)
    formatted.push_back(op.is_append ? fmt::format("[:append {} {}]", op.list, op.element)
                                     : fmt::format("[:r {} {}]", op.list, op.read.empty() ? "nil" : op.read));
  const auto line = fmt::format("{{:process {}, :type {}, :f :txn, :value [{}]}}\n", process, type,
                                fmt::join(formatted, " "));
  const std::lock_guard lock(mutex_);
  history_ += line;
}

} // namespace troupe::check
