#include "testkit/check/transactions/read.hpp"

#include "testkit/check/history/edn.hpp"
#include "testkit/check/history/quoted.hpp"
#include "testkit/check/history/readers.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace troupe::transactions {

namespace {

using history::edn_reader;
using history::ending;
using history::printable;
using history::quote;
using history::read_error;

/// One history line. The fields are unparsed EDN.
struct event {
  std::size_t line = 0;
  std::string_view type{}, process{}, function{}, value{};

  bool is_of_client() const { return process != ":nemesis"; }
};

event parse(std::string_view text, std::size_t line) {
  constexpr std::string_view tag = "#jepsen.history.Op";
  if (text.starts_with(tag))
    text.remove_prefix(tag.size());
  event e{.line = line};
  edn_reader reader(text, line);
  reader.expect('{');
  while (!reader.at('}')) {
    const auto field = reader.skip();
    const auto value = reader.skip();
    if (field == ":type")
      e.type = value;
    else if (field == ":process")
      e.process = value;
    else if (field == ":f")
      e.function = value;
    else if (field == ":value")
      e.value = value;
  }
  reader.expect('}');
  reader.expect_end();
  return e;
}

template <class ReadEvent>
void for_each_event(std::string_view text, ReadEvent read_event) {
  history::for_each_line(text, [&](std::string_view line, std::size_t number) {
    if (!line.starts_with(';'))
      read_event(line, number);
  });
}

class reader {
 public:
  history_of_lists read(std::string_view text) {
    for_each_event(text, [&](std::string_view line, std::size_t number) {
      if (const auto e = parse(line, number); e.is_of_client())
        take(e);
    });
    if (history_.transactions.empty())
      throw read_error(1, "no transactions in the history");
    return std::move(history_);
  }

 private:
  void take(const event& e) {
    if (!e.function.empty() && e.function != ":txn")
      throw read_error(e.line, fmt::format(":f is {}, expected :txn", quote(e.function, 40)));
    if (e.type == ":invoke")
      begin(e);
    else if (e.type == ":ok" || e.type == ":fail" || e.type == ":info")
      end(e);
    else
      throw read_error(e.line, ":type must be one of :invoke, :ok, :fail, :info");
  }

  void begin(const event& e) {
    const auto [open, is_new] = open_.try_emplace(std::string(e.process), history_.transactions.size());
    if (!is_new)
      throw read_error(e.line,
                       fmt::format("process {} invokes a transaction while the one in line {} is pending",
                                   printable(e.process), history_.transactions[open->second].begun));
    transaction t{.client = std::string(e.process), .steps = steps(e), .begun = e.line};
    for (const auto& s : t.steps)
      if (s.is_append())
        remember(s, e.line);
    history_.transactions.push_back(std::move(t));
  }

  void remember(const step& s, std::size_t line) {
    const auto id = std::uint64_t{s.key} << 32U | s.elements.front();
    const auto [first, is_new] = appended_.try_emplace(id, line);
    if (!is_new)
      throw read_error(line, fmt::format("{} is appended to {} here and in line {}: elements must be unique",
                                         printable(history_.elements.text(s.elements.front())),
                                         printable(history_.keys.text(s.key)), first->second));
  }

  void end(const event& e) {
    const auto open = open_.find(std::string(e.process));
    if (open == open_.end())
      throw read_error(e.line, fmt::format("process {} completes a transaction that is not pending",
                                           printable(e.process)));
    auto& t = history_.transactions[open->second];
    open_.erase(open);
    if (e.type == ":info")
      return;
    t.ending = e.type == ":ok" ? ending::ok : ending::refused;
    t.ended = e.line;
    if (t.ending != ending::ok)
      return;
    auto answered = steps(e);
    if (!std::equal(t.steps.begin(), t.steps.end(), answered.begin(), answered.end(), asks_the_same))
      throw read_error(e.line, fmt::format("completion does not match the invocation in line {}", t.begun));
    t.steps = std::move(answered);
  }

  static bool asks_the_same(const step& a, const step& b) {
    return a.kind == b.kind && a.key == b.key && (!a.is_append() || a.elements == b.elements);
  }

  std::vector<step> steps(const event& e) {
    std::vector<step> all;
    edn_reader value(e.value, e.line);
    for (value.expect('['); !value.at(']');)
      all.push_back(read_step(value));
    return all;
  }

  /// Parses [:append key element] or [:r key [element...]]. Invocations use [:r key nil] or [:r key].
  step read_step(edn_reader& value) {
    value.expect('[');
    const auto function = value.skip();
    if (function != ":append" && function != ":r")
      value.refuse(fmt::format("{} is neither :append nor :r", quote(function, 40)));
    step s;
    s.kind = function == ":r" ? step::kind::read : step::kind::append;
    s.key = history_.keys.number_of(value.skip());
    if (s.is_append())
      s.elements.push_back(history_.elements.number_of(value.skip()));
    else if (value.at('['))
      s.elements = elements(value);
    else if (!value.at(']') && value.skip() != "nil")
      value.refuse("a read must have a vector of elements, or nil");
    value.expect(']');
    return s;
  }

  std::vector<name> elements(edn_reader& value) {
    std::vector<name> all;
    for (value.expect('['); !value.at(']');)
      all.push_back(history_.elements.number_of(value.skip()));
    value.expect(']');
    return all;
  }

  history_of_lists history_;
  std::unordered_map<std::string, std::size_t> open_;       ///< process -> transaction index
  std::unordered_map<std::uint64_t, std::size_t> appended_; ///< (key, element) -> line
};

} // namespace

name name_table::number_of(std::string_view text) {
  if (const auto known = numbers_.find(text); known != numbers_.end())
    return known->second;
  const auto [entry, is_new] = numbers_.emplace(std::string(text), static_cast<name>(texts_.size()));
  texts_.emplace_back(entry->first);
  return entry->second;
}

bool recognise(std::string_view text) {
  bool is_known = false, has_transaction = false;
  for_each_event(text, [&](std::string_view line, std::size_t number) {
    if (is_known)
      return;
    try {
      const auto e = parse(line, number);
      is_known = e.is_of_client();
      has_transaction = is_known && e.value.starts_with('[');
    } catch (const read_error&) {
      is_known = true;
    }
  });
  return has_transaction;
}

history_of_lists read(std::string_view text) {
  history::check_utf8(text);
  return reader().read(text);
}

} // namespace troupe::transactions
