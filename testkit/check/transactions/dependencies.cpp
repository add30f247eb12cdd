#include "testkit/check/transactions/dependencies.hpp"

#include "testkit/check/history/quoted.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <utility>

namespace troupe::transactions {

namespace {

constexpr std::size_t nobody = never;

class builder {
 public:
  builder(const history_of_lists& history, const std::vector<grown_list>& lists, notebook& notes)
      : history_(history), lists_(lists), notes_(notes), all_(history.transactions.size() + lists.size()),
        updaters_(lists.size()) {}

  dependencies build() {
    for (name key = 0; key < lists_.size(); ++key)
      connect_writers(key);
    std::vector<std::size_t> last_met(lists_.size(), nobody);
    for (std::size_t t = 0; t < history_.transactions.size(); ++t)
      if (history_.transactions[t].ending == history::ending::ok)
        for (const auto& s : history_.transactions[t].steps)
          // Only external reads (a transaction's first access to a key) create dependencies.
          if (std::exchange(last_met[s.key], t) != t && !s.is_append() &&
              lists_[s.key].begins_with(s.elements))
            connect_reader(t, s);
    return std::move(all_);
  }

 private:
  void connect(std::size_t from, std::size_t to, relation why, name key, std::size_t place) {
    if (from != to)
      all_[from].push_back({static_cast<std::uint32_t>(to), why, key, static_cast<std::uint32_t>(place)});
  }

  void connect_writers(name key) {
    const auto& list = lists_[key];
    const auto node = history_.transactions.size() + key;
    for (std::size_t n = 1; n < list.order.size(); ++n)
      connect(list.order[n - 1].writer, list.order[n].writer, relation::write_write, key, n);
    for (const auto& a : list.later) {
      if (!list.order.empty())
        connect(list.order.back().writer, a.writer, relation::write_write, key, list.order.size());
      connect(node, a.writer, relation::read_write, key, list.order.size());
    }
  }

  void connect_reader(std::size_t reader, const step& s) {
    const auto& list = lists_[s.key];
    const auto place = list.place[s.elements.size()];
    if (place > 0) {
      const auto& last = list.order[place - 1];
      connect(last.writer, reader, relation::write_read, s.key, place);
      if (!last.is_writers_last && last.writer != reader)
        notes_.note("G1b", {reader, last.writer}, [&] {
          return fmt::format("intermediate read: T1 read {}, but T2 appended again after {}",
                             told(history_, s.key, s.elements),
                             history::printable(history_.elements.text(last.element)));
        });
    }
    const bool updates = appends(reader, s.key);
    if (updates)
      note_update(reader, s, place);
    if (place < list.order.size())
      connect(reader, list.order[place].writer, relation::read_write, s.key, place);
    else if (!updates)
      connect(reader, history_.transactions.size() + s.key, relation::read_write, s.key, place);
    else
      connect_updater(reader, s.key);
  }

  bool appends(std::size_t t, name key) const {
    const auto& steps = history_.transactions[t].steps;
    return std::any_of(steps.begin(), steps.end(),
                       [&](const step& s) { return s.is_append() && s.key == key; });
  }

  /// Two transactions that read the same version and both append are a lost update.
  void note_update(std::size_t reader, const step& s, std::size_t place) {
    auto& updaters = updaters_[s.key];
    updaters.resize(lists_[s.key].order.size() + 1, nobody);
    const auto other = std::exchange(updaters[place], reader);
    if (other != nobody)
      notes_.note("lost update", {other, reader}, [&] {
        return fmt::format("T1 and T2 both read {}, and both appended to it",
                           told(history_, s.key, s.elements));
      });
  }

  /// The reader is itself an unobserved appender, so the key node would create a false self-cycle. Two such
  /// readers already form a cycle, so further ones are skipped.
  void connect_updater(std::size_t reader, name key) {
    const auto& list = lists_[key];
    if (connected_updaters_[key]++ < 2)
      for (const auto& a : list.later)
        connect(reader, a.writer, relation::read_write, key, list.order.size());
  }

  const history_of_lists& history_;
  const std::vector<grown_list>& lists_;
  notebook& notes_;
  dependencies all_;
  std::vector<std::vector<std::size_t>> updaters_; ///< last read-then-append transaction by key and version
  std::unordered_map<name, int> connected_updaters_;
};

std::string first_append_behind(const history_of_lists& history, const grown_list& list, std::size_t writer,
                                std::size_t place) {
  const auto is_writers = [&](const appended& a) { return a.writer == writer; };
  const auto& in = place < list.order.size() ? list.order : list.later;
  const auto from = place < list.order.size() ? in.begin() + static_cast<std::ptrdiff_t>(place) : in.begin();
  return history::printable(history.elements.text(std::find_if(from, in.end(), is_writers)->element));
}

} // namespace

dependencies depend(const history_of_lists& history, const std::vector<grown_list>& lists, notebook& notes) {
  return builder(history, lists, notes).build();
}

std::string explain(const history_of_lists& history, const std::vector<grown_list>& lists, std::size_t from,
                    const dependency& d, const std::string& before, const std::string& after) {
  const auto& list = lists[d.key];
  const auto read = [&](std::size_t reader) {
    const auto& steps = history.transactions[reader].steps;
    const auto found =
        std::find_if(steps.begin(), steps.end(), [&](const step& s) { return s.key == d.key; });
    return told(history, d.key, found->elements);
  };
  const auto element = [&](std::size_t n) {
    return history::printable(history.elements.text(list.order[n].element));
  };
  switch (d.why) {
  case relation::write_write:
    return fmt::format("{} appended {}, and {} appended {} after it: line {} read {}{}", before,
                       element(d.place - 1), after, first_append_behind(history, list, d.to, d.place),
                       history.transactions[list.reader].ended, told(history, d.key, list.longest),
                       d.place < list.order.size() ? "" : " without it");
  case relation::write_read:
    return fmt::format("{} read {}, with the {} that {} appended", after, read(d.to), element(d.place - 1),
                       before);
  case relation::read_write:
    return fmt::format("{} read {}, without the {} that {} appended", before, read(from),
                       first_append_behind(history, list, d.to, d.place), after);
  case relation::real_time:
    return fmt::format("{} completed in line {}, and {} was invoked in line {}", before,
                       history.transactions[from].ended, after, history.transactions[d.to].begun);
  }
  return {};
}

} // namespace troupe::transactions
