#include "testkit/check/transactions/lists.hpp"

#include "testkit/check/history/quoted.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <utility>

namespace troupe::transactions {

namespace {

using history::ending;

class grower {
 public:
  grower(const history_of_lists& history, notebook& notes)
      : history_(history), notes_(notes), lists_(history.keys.size()) {}

  std::vector<grown_list> grow() {
    index_appends();
    for_each_read([&](std::size_t reader, const step& s) {
      auto& list = lists_[s.key];
      if (s.elements.size() > list.longest.size())
        list.longest = s.elements, list.reader = reader;
    });
    for (name key = 0; key < lists_.size(); ++key)
      order(key);
    for_each_read([&](std::size_t reader, const step& s) {
      if (!lists_[s.key].begins_with(s.elements))
        contradict(reader, s);
    });
    add_later();
    return std::move(lists_);
  }

 private:
  struct entry {
    appended append;
    const entry* before = nullptr; ///< the transaction's previous append to this key
    bool is_in_order = false;
  };
  static std::uint64_t id(name key, name element) { return std::uint64_t{key} << 32U | element; }

  void index_appends() {
    std::vector<entry*> next(lists_.size(), nullptr); // the last append visited, by key
    for (std::size_t t = 0; t < history_.transactions.size(); ++t) {
      const auto& steps = history_.transactions[t].steps;
      for (auto n = steps.size(); n-- > 0;) {
        const auto& s = steps[n];
        if (!s.is_append())
          continue;
        auto& e = appends_[id(s.key, s.elements.front())];
        auto* after = std::exchange(next[s.key], &e);
        const bool is_last = after == nullptr || after->append.writer != t;
        e.append = {s.elements.front(), t, is_last};
        if (!is_last)
          after->before = &e;
      }
    }
  }

  template <class Read>
  void for_each_read(Read read) const {
    for (std::size_t t = 0; t < history_.transactions.size(); ++t)
      if (history_.transactions[t].ending == ending::ok)
        for (const auto& s : history_.transactions[t].steps)
          if (!s.is_append())
            read(t, s);
  }

  void order(name key) {
    auto& list = lists_[key];
    list.place.push_back(0);
    for (const auto element : list.longest) {
      auto* e = look_up(list.reader, key, list.longest, element);
      if (e != nullptr && e->is_in_order)
        notes_.note("duplicate element", {list.reader}, [&] {
          return fmt::format("T1 read {}, which has {} twice", told(history_, key, list.longest),
                             text(element));
        });
      else if (e != nullptr) {
        check_own_order(list, key, *e);
        e->is_in_order = true;
        list.order.push_back(e->append);
      }
      list.place.push_back(list.order.size());
    }
  }

  void check_own_order(const grown_list& list, name key, const entry& e) {
    if (e.before != nullptr && !e.before->is_in_order)
      notes_.note("incompatible order", {list.reader, e.append.writer}, [&] {
        return fmt::format("T1 read {}, but T2 appended {} before {}", told(history_, key, list.longest),
                           text(e.before->append.element), text(e.append.element));
      });
  }

  /// Finds the append that wrote `element`. Returns null for a garbage read.
  entry* look_up(std::size_t reader, name key, const std::vector<name>& read, name element) {
    const auto found = appends_.find(id(key, element));
    if (found == appends_.end()) {
      notes_.note("garbage read", {reader}, [&] {
        return fmt::format("T1 read {}, but no transaction appended {}", told(history_, key, read),
                           text(element));
      });
      return nullptr;
    }
    const auto writer = found->second.append.writer;
    if (history_.transactions[writer].ending == ending::refused)
      notes_.note("G1a", {reader, writer}, [&] {
        return fmt::format("aborted read: T1 read {}, but T2 aborted after appending {}",
                           told(history_, key, read), text(element));
      });
    return &found->second;
  }

  void contradict(std::size_t reader, const step& s) {
    const auto& list = lists_[s.key];
    notes_.note("incompatible order", {list.reader, reader}, [&] {
      return fmt::format("T1 read {}, and T2 read {}: neither is a prefix of the other",
                         told(history_, s.key, list.longest), told(history_, s.key, s.elements));
    });
    for (const auto element : s.elements)
      look_up(reader, s.key, s.elements, element);
  }

  void add_later() {
    for (std::size_t t = 0; t < history_.transactions.size(); ++t) {
      if (history_.transactions[t].ending == ending::refused)
        continue;
      for (const auto& s : history_.transactions[t].steps) {
        if (!s.is_append())
          continue;
        const auto& e = appends_[id(s.key, s.elements.front())];
        auto& later = lists_[s.key].later;
        if (!e.is_in_order && (later.empty() || later.back().writer != t))
          later.push_back(e.append);
      }
    }
  }

  std::string text(name element) const { return history::printable(history_.elements.text(element)); }

  const history_of_lists& history_;
  notebook& notes_;
  std::vector<grown_list> lists_;
  std::unordered_map<std::uint64_t, entry> appends_;
};

} // namespace

bool grown_list::begins_with(const std::vector<name>& read) const {
  return read.size() <= longest.size() && std::equal(read.begin(), read.end(), longest.begin());
}

std::vector<grown_list> grow(const history_of_lists& history, notebook& notes) {
  return grower(history, notes).grow();
}

} // namespace troupe::transactions
