#include "server/tools/live_transactions.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::check {

namespace {

using live::micro_op;
using live::outcome;

/// They share a hash tag, because a transaction must stay within one slot.
constexpr int lists_in_use = 4;
/// Clients switch to new keys at this average length, to keep reads cheap.
constexpr int elements_per_list = 64;
constexpr int max_micro_ops = 4;

} // namespace

outcome live_transactions::run_random_transaction(connection& conn, int process, std::mt19937& rng) {
  std::vector<micro_op> ops(1 + rng() % max_micro_ops);
  const int first = last_element_ / (lists_in_use * elements_per_list) * lists_in_use;
  for (auto& op : ops) {
    op = {rng() % 2 == 0, std::to_string(first + static_cast<int>(rng() % lists_in_use))};
    if (op.is_append)
      op.elements = {std::to_string(++last_element_)};
  }
  return execute_and_record(conn, process, std::move(ops));
}

bool live_transactions::read_all(connection& conn, int process) {
  const int count = (last_element_ / (lists_in_use * elements_per_list) + 1) * lists_in_use;
  for (int list = 0; list < count; ++list)
    if (execute_and_record(conn, process, {{false, std::to_string(list)}}) != outcome::ok)
      return false;
  return true;
}

outcome live_transactions::execute_and_record(connection& conn, int process, std::vector<micro_op> ops) {
  ++attempted_;
  auto call = history_.invoke(process, std::move(ops));
  const auto status = execute(conn, call.ops);
  history_.complete(call, status, conn.server());
  return status;
}

std::optional<network::resp_reply> live_transactions::send(connection& conn,
                                                           const std::vector<micro_op>& ops) const {
  // An error before EXEC is a definite failure.
  static const network::resp_reply aborted{'-', "EXECABORT", {}};
  if (outcome_of(conn.execute({"MULTI"})) != outcome::ok)
    return aborted;
  for (const auto& op : ops) {
    const auto key = tagged_key(prefix_ + op.list, std::stoi(op.list) / lists_in_use);
    const auto queued = op.is_append ? conn.execute({"RPUSH", key, op.elements.front()})
                                     : conn.execute({"LRANGE", key, "0", "-1"});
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
      for (const auto& element : replies->elements[n].elements)
        ops[n].elements.push_back(element.text);
  return outcome::ok;
}

} // namespace troupe::check
