#include "testkit/check/transactions/dependencies.hpp"

#include "protocol/quote.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <utility>

namespace troupe::transactions {

namespace {

constexpr std::size_t no_transaction = never;

class graph_builder {
 public:
  graph_builder(const list_append_history& history, const std::vector<version_order>& lists,
                anomaly_collector& anomalies)
      : history_(history), lists_(lists), anomalies_(anomalies),
        graph_(history.transactions.size() + lists.size()), updaters_(lists.size()) {}

  dependency_graph build() {
    for (symbol key = 0; key < lists_.size(); ++key)
      connect_writers(key);
    std::vector<std::size_t> last_accessor(lists_.size(), no_transaction);
    for (std::size_t txn = 0; txn < history_.transactions.size(); ++txn)
      if (history_.transactions[txn].completion == history::completion::ok)
        for (const auto& op : history_.transactions[txn].ops)
          // Only external reads (a transaction's first access to a key) create dependencies.
          if (std::exchange(last_accessor[op.key], txn) != txn && !op.is_append() &&
              lists_[op.key].has_prefix(op.elements))
            connect_reader(txn, op);
    return std::move(graph_);
  }

 private:
  void connect(std::size_t from, std::size_t to, dependency_kind kind, symbol key, std::size_t position) {
    if (from != to)
      graph_[from].push_back(
          {static_cast<std::uint32_t>(to), kind, key, static_cast<std::uint32_t>(position)});
  }

  void connect_writers(symbol key) {
    const auto& list = lists_[key];
    const auto node = history_.transactions.size() + key;
    for (std::size_t n = 1; n < list.order.size(); ++n)
      connect(list.order[n - 1].writer, list.order[n].writer, dependency_kind::write_write, key, n);
    for (const auto& append : list.unobserved) {
      if (!list.order.empty())
        connect(list.order.back().writer, append.writer, dependency_kind::write_write, key,
                list.order.size());
      connect(node, append.writer, dependency_kind::read_write, key, list.order.size());
    }
  }

  void connect_reader(std::size_t reader, const micro_op& op) {
    const auto& list = lists_[op.key];
    const auto position = list.position[op.elements.size()];
    if (position > 0) {
      const auto& last = list.order[position - 1];
      connect(last.writer, reader, dependency_kind::write_read, op.key, position);
      if (!last.is_final_append && last.writer != reader)
        anomalies_.report("G1b", {reader, last.writer}, [&] {
          return fmt::format("intermediate read: T1 read {}, but T2 appended again after {}",
                             format_list(history_, op.key, op.elements),
                             printable(history_.elements.text(last.element)));
        });
    }
    const bool updates = appends(reader, op.key);
    if (updates)
      check_lost_update(reader, op, position);
    if (position < list.order.size())
      connect(reader, list.order[position].writer, dependency_kind::read_write, op.key, position);
    else if (!updates)
      connect(reader, history_.transactions.size() + op.key, dependency_kind::read_write, op.key, position);
    else
      connect_updater(reader, op.key);
  }

  bool appends(std::size_t txn, symbol key) const {
    const auto& ops = history_.transactions[txn].ops;
    return std::any_of(ops.begin(), ops.end(),
                       [&](const micro_op& op) { return op.is_append() && op.key == key; });
  }

  /// Two transactions that read the same version and both append are a lost update.
  void check_lost_update(std::size_t reader, const micro_op& op, std::size_t position) {
    auto& updaters = updaters_[op.key];
    updaters.resize(lists_[op.key].order.size() + 1, no_transaction);
    const auto other = std::exchange(updaters[position], reader);
    if (other != no_transaction)
      anomalies_.report("lost update", {other, reader}, [&] {
        return fmt::format("T1 and T2 both read {}, and both appended to it",
                           format_list(history_, op.key, op.elements));
      });
  }

  /// The reader is itself an unobserved appender, so the key node would create a false self-cycle. Two such
  /// readers already form a cycle, so further ones are skipped.
  void connect_updater(std::size_t reader, symbol key) {
    const auto& list = lists_[key];
    if (connected_updaters_[key]++ < 2)
      for (const auto& append : list.unobserved)
        connect(reader, append.writer, dependency_kind::read_write, key, list.order.size());
  }

  const list_append_history& history_;
  const std::vector<version_order>& lists_;
  anomaly_collector& anomalies_;
  dependency_graph graph_;
  std::vector<std::vector<std::size_t>> updaters_; ///< last read-then-append transaction by key and version
  std::unordered_map<symbol, int> connected_updaters_;
};

std::string first_append_from(const list_append_history& history, const version_order& list,
                              std::size_t writer, std::size_t position) {
  const auto by_writer = [&](const append_record& append) { return append.writer == writer; };
  const auto& appends = position < list.order.size() ? list.order : list.unobserved;
  const auto from = position < list.order.size() ? appends.begin() + static_cast<std::ptrdiff_t>(position)
                                                 : appends.begin();
  return printable(history.elements.text(std::find_if(from, appends.end(), by_writer)->element));
}

} // namespace

dependency_graph build_dependency_graph(const list_append_history& history,
                                        const std::vector<version_order>& lists,
                                        anomaly_collector& anomalies) {
  return graph_builder(history, lists, anomalies).build();
}

std::string explain(const list_append_history& history, const std::vector<version_order>& lists,
                    std::size_t from, const dependency& dep, const std::string& from_label,
                    const std::string& to_label) {
  const auto& list = lists[dep.key];
  const auto read = [&](std::size_t reader) {
    const auto& ops = history.transactions[reader].ops;
    const auto found =
        std::find_if(ops.begin(), ops.end(), [&](const micro_op& op) { return op.key == dep.key; });
    return format_list(history, dep.key, found->elements);
  };
  const auto element = [&](std::size_t n) { return printable(history.elements.text(list.order[n].element)); };
  switch (dep.kind) {
  case dependency_kind::write_write:
    return fmt::format(
        "{} appended {}, and {} appended {} after it: line {} read {}{}", from_label,
        element(dep.position - 1), to_label, first_append_from(history, list, dep.to, dep.position),
        history.transactions[list.reader].completed_at, format_list(history, dep.key, list.longest_read),
        dep.position < list.order.size() ? "" : " without it");
  case dependency_kind::write_read:
    return fmt::format("{} read {}, with the {} that {} appended", to_label, read(dep.to),
                       element(dep.position - 1), from_label);
  case dependency_kind::read_write:
    return fmt::format("{} read {}, without the {} that {} appended", from_label, read(from),
                       first_append_from(history, list, dep.to, dep.position), to_label);
  case dependency_kind::real_time:
    return fmt::format("{} completed in line {}, and {} was invoked in line {}", from_label,
                       history.transactions[from].completed_at, to_label,
                       history.transactions[dep.to].invoked_at);
  }
  return {};
}

} // namespace troupe::transactions
