#include "testkit/check/transactions/read.hpp"

#include "protocol/quote.hpp"
#include "testkit/check/history/edn.hpp"
#include "testkit/check/history/readers.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace troupe::transactions {

namespace {

using history::completion;
using history::edn_reader;
using history::read_error;

/// One invocation or completion. The fields are unparsed EDN.
struct event {
  std::size_t line = 0;
  std::string_view type{}, process{}, function{}, value{};

  bool is_client_event() const { return process != ":nemesis"; }
};

event parse(edn_reader& reader) {
  reader.skip_tag();
  reader.expect('{');
  event parsed{.line = reader.line()};
  while (!reader.at('}')) {
    const auto field = reader.skip();
    const auto value = reader.skip();
    if (field == ":type")
      parsed.type = value;
    else if (field == ":process")
      parsed.process = value;
    else if (field == ":f")
      parsed.function = value;
    else if (field == ":value")
      parsed.value = value;
  }
  reader.expect('}');
  return parsed;
}

class reader {
 public:
  list_append_history read(std::string_view text) {
    edn_reader input(text, 1);
    const auto closer = input.open_sequence();
    while (closer ? !input.at(*closer) : !input.at_end())
      if (const auto parsed = parse(input); parsed.is_client_event())
        on_event(parsed);
    if (closer)
      input.expect(*closer);
    input.expect_end();
    if (history_.transactions.empty())
      throw read_error(1, "no transactions in the history");
    return std::move(history_);
  }

 private:
  void on_event(const event& parsed) {
    time_ = std::max(time_ + 1, parsed.line);
    if (!parsed.function.empty() && parsed.function != ":txn")
      throw read_error(parsed.line, fmt::format(":f is {}, expected :txn", quote(parsed.function, 40)));
    if (parsed.type == ":invoke")
      on_invoke(parsed);
    else if (parsed.type == ":ok" || parsed.type == ":fail" || parsed.type == ":info")
      on_complete(parsed);
    else
      throw read_error(parsed.line, ":type must be one of :invoke, :ok, :fail, :info");
  }

  void on_invoke(const event& parsed) {
    const auto [pending, is_new] =
        pending_.try_emplace(std::string(parsed.process), history_.transactions.size());
    if (!is_new)
      throw read_error(parsed.line,
                       fmt::format("process {} invokes a transaction while the one in line {} is pending",
                                   printable(parsed.process),
                                   history_.transactions[pending->second].invoked_at));
    transaction txn{.client = std::string(parsed.process), .ops = read_ops(parsed), .invoked_at = time_};
    for (const auto& op : txn.ops)
      if (op.is_append())
        register_append(op, parsed.line);
    history_.transactions.push_back(std::move(txn));
  }

  void register_append(const micro_op& op, std::size_t line) {
    const auto id = std::uint64_t{op.key} << 32U | op.elements.front();
    const auto [first, is_new] = appended_.try_emplace(id, line);
    if (!is_new)
      throw read_error(line, fmt::format("{} is appended to {} here and in line {}: elements must be unique",
                                         printable(history_.elements.text(op.elements.front())),
                                         printable(history_.keys.text(op.key)), first->second));
  }

  void on_complete(const event& parsed) {
    const auto pending = pending_.find(std::string(parsed.process));
    if (pending == pending_.end())
      throw read_error(parsed.line, fmt::format("process {} completes a transaction that is not pending",
                                                printable(parsed.process)));
    auto& txn = history_.transactions[pending->second];
    pending_.erase(pending);
    if (parsed.type == ":info")
      return;
    txn.completion = parsed.type == ":ok" ? completion::ok : completion::refused;
    txn.completed_at = time_;
    if (txn.completion != completion::ok)
      return;
    auto completed_ops = read_ops(parsed);
    if (!std::equal(txn.ops.begin(), txn.ops.end(), completed_ops.begin(), completed_ops.end(),
                    same_invocation))
      throw read_error(parsed.line,
                       fmt::format("completion does not match the invocation in line {}", txn.invoked_at));
    txn.ops = std::move(completed_ops);
  }

  static bool same_invocation(const micro_op& a, const micro_op& b) {
    return a.kind == b.kind && a.key == b.key && (!a.is_append() || a.elements == b.elements);
  }

  std::vector<micro_op> read_ops(const event& parsed) {
    std::vector<micro_op> ops;
    edn_reader parser(parsed.value, parsed.line);
    for (parser.expect('['); !parser.at(']');)
      ops.push_back(read_op(parser));
    return ops;
  }

  /// Parses [:append key element] or [:r key [element...]]. Invocations use [:r key nil] or [:r key].
  micro_op read_op(edn_reader& parser) {
    parser.expect('[');
    const auto function = parser.skip();
    if (function != ":append" && function != ":r")
      parser.reject(fmt::format("{} is neither :append nor :r", quote(function, 40)));
    micro_op op;
    op.kind = function == ":r" ? micro_op::kind::read : micro_op::kind::append;
    op.key = history_.keys.intern(parser.skip());
    if (op.is_append())
      op.elements.push_back(history_.elements.intern(parser.skip()));
    else if (parser.at('['))
      op.elements = read_elements(parser);
    else if (!parser.at(']') && parser.skip() != "nil")
      parser.reject("a read must have a vector of elements, or nil");
    parser.expect(']');
    return op;
  }

  std::vector<symbol> read_elements(edn_reader& parser) {
    std::vector<symbol> elements;
    for (parser.expect('['); !parser.at(']');)
      elements.push_back(history_.elements.intern(parser.skip()));
    parser.expect(']');
    return elements;
  }

  list_append_history history_;
  timestamp time_ = 0;
  std::unordered_map<std::string, std::size_t> pending_;    ///< process -> transaction index
  std::unordered_map<std::uint64_t, std::size_t> appended_; ///< (key, element) -> line
};

} // namespace

symbol symbol_table::intern(std::string_view text) {
  if (const auto known = ids_.find(text); known != ids_.end())
    return known->second;
  const auto [entry, is_new] = ids_.emplace(std::string(text), static_cast<symbol>(texts_.size()));
  texts_.emplace_back(entry->first);
  return entry->second;
}

bool is_list_append(std::string_view text) {
  try {
    edn_reader input(text, 1);
    input.open_sequence();
    auto first = parse(input);
    while (!first.is_client_event())
      first = parse(input);
    return first.value.starts_with('[') && (first.function.empty() || first.function == ":txn");
  } catch (const read_error&) {
    return false;
  }
}

list_append_history read(std::string_view text) {
  history::check_utf8(text);
  return reader().read(text);
}

} // namespace troupe::transactions
