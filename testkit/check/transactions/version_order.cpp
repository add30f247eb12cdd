#include "testkit/check/transactions/version_order.hpp"

#include "protocol/quote.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <utility>

namespace troupe::transactions {

namespace {

using history::completion;

class version_order_builder {
 public:
  version_order_builder(const list_append_history& history, anomaly_collector& anomalies)
      : history_(history), anomalies_(anomalies), lists_(history.keys.size()) {}

  std::vector<version_order> infer_version_orders() {
    index_appends();
    for_each_read([&](std::size_t reader, const micro_op& op) {
      auto& list = lists_[op.key];
      if (op.elements.size() > list.longest_read.size())
        list.longest_read = op.elements, list.reader = reader;
    });
    for (symbol key = 0; key < lists_.size(); ++key)
      build_order(key);
    for_each_read([&](std::size_t reader, const micro_op& op) {
      if (!lists_[op.key].has_prefix(op.elements))
        report_incompatible_read(reader, op);
    });
    add_unobserved();
    return std::move(lists_);
  }

 private:
  struct entry {
    append_record append;
    const entry* previous = nullptr; ///< the transaction's previous append to this key
    bool is_in_order = false;
  };
  static std::uint64_t id(symbol key, symbol element) { return std::uint64_t{key} << 32U | element; }

  void index_appends() {
    std::vector<entry*> next(lists_.size(), nullptr); // the last append visited, by key
    for (std::size_t txn = 0; txn < history_.transactions.size(); ++txn) {
      const auto& ops = history_.transactions[txn].ops;
      for (auto n = ops.size(); n-- > 0;) {
        const auto& op = ops[n];
        if (!op.is_append())
          continue;
        auto& record = appends_[id(op.key, op.elements.front())];
        auto* after = std::exchange(next[op.key], &record);
        const bool is_last = after == nullptr || after->append.writer != txn;
        record.append = {op.elements.front(), txn, is_last};
        if (!is_last)
          after->previous = &record;
      }
    }
  }

  template <class Read>
  void for_each_read(Read read) const {
    for (std::size_t txn = 0; txn < history_.transactions.size(); ++txn)
      if (history_.transactions[txn].completion == completion::ok)
        for (const auto& op : history_.transactions[txn].ops)
          if (!op.is_append())
            read(txn, op);
  }

  void build_order(symbol key) {
    auto& list = lists_[key];
    list.position.push_back(0);
    for (const auto element : list.longest_read) {
      auto* record = look_up(list.reader, key, list.longest_read, element);
      if (record != nullptr && record->is_in_order)
        anomalies_.report("duplicate element", {list.reader, record->append.writer}, [&] {
          return fmt::format("T1 read {}, which has {} twice, but T2 appended it once",
                             format_list(history_, key, list.longest_read), text(element));
        });
      else if (record != nullptr) {
        check_own_order(list, key, *record);
        record->is_in_order = true;
        list.order.push_back(record->append);
      }
      list.position.push_back(list.order.size());
    }
  }

  void check_own_order(const version_order& list, symbol key, const entry& record) {
    if (record.previous != nullptr && !record.previous->is_in_order)
      anomalies_.report("incompatible order", {list.reader, record.append.writer}, [&] {
        return fmt::format("T1 read {}, but T2 appended {} before {}",
                           format_list(history_, key, list.longest_read),
                           text(record.previous->append.element), text(record.append.element));
      });
  }

  /// Finds the append that wrote `element`. Returns null for a garbage read.
  entry* look_up(std::size_t reader, symbol key, const std::vector<symbol>& read, symbol element) {
    const auto found = appends_.find(id(key, element));
    if (found == appends_.end()) {
      anomalies_.report("garbage read", {reader}, [&] {
        return fmt::format("T1 read {}, but no transaction appended {}", format_list(history_, key, read),
                           text(element));
      });
      return nullptr;
    }
    const auto writer = found->second.append.writer;
    if (history_.transactions[writer].completion == completion::refused)
      anomalies_.report("G1a", {reader, writer}, [&] {
        return fmt::format("aborted read: T1 read {}, but T2 aborted after appending {}",
                           format_list(history_, key, read), text(element));
      });
    return &found->second;
  }

  void report_incompatible_read(std::size_t reader, const micro_op& op) {
    const auto& list = lists_[op.key];
    anomalies_.report("incompatible order", {list.reader, reader}, [&] {
      return fmt::format("T1 read {}, and T2 read {}: neither is a prefix of the other",
                         format_list(history_, op.key, list.longest_read),
                         format_list(history_, op.key, op.elements));
    });
    for (const auto element : op.elements)
      look_up(reader, op.key, op.elements, element);
  }

  void add_unobserved() {
    for (std::size_t txn = 0; txn < history_.transactions.size(); ++txn) {
      if (history_.transactions[txn].completion == completion::refused)
        continue;
      for (const auto& op : history_.transactions[txn].ops) {
        if (!op.is_append())
          continue;
        const auto& record = appends_[id(op.key, op.elements.front())];
        auto& unobserved = lists_[op.key].unobserved;
        if (!record.is_in_order && (unobserved.empty() || unobserved.back().writer != txn))
          unobserved.push_back(record.append);
      }
    }
  }

  std::string text(symbol element) const { return printable(history_.elements.text(element)); }

  const list_append_history& history_;
  anomaly_collector& anomalies_;
  std::vector<version_order> lists_;
  std::unordered_map<std::uint64_t, entry> appends_;
};

} // namespace

bool version_order::has_prefix(const std::vector<symbol>& read) const {
  return read.size() <= longest_read.size() && std::equal(read.begin(), read.end(), longest_read.begin());
}

std::vector<version_order> infer_version_orders(const list_append_history& history,
                                                anomaly_collector& anomalies) {
  return version_order_builder(history, anomalies).infer_version_orders();
}

} // namespace troupe::transactions
