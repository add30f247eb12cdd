#include "testkit/check/transactions/cycles.hpp"

#include <algorithm>
#include <boost/graph/adjacency_list.hpp>
#include <boost/graph/strong_components.hpp>
#include <utility>

namespace troupe::transactions {

namespace {

using graph = boost::adjacency_list<boost::vecS, boost::vecS, boost::directedS>;

graph graph_of(const dependencies& all, relation most) {
  graph g(all.size());
  for (std::size_t from = 0; from < all.size(); ++from)
    for (const auto& d : all[from])
      if (d.why <= most)
        add_edge(from, d.to, g);
  return g;
}

/// Breadth-first search that reuses its buffers between calls.
class path_finder {
 public:
  path_finder(const dependencies& all, std::size_t transactions)
      : all_(all), transactions_(transactions), visited_(all.size()), came_(all.size()) {}

  /// The shortest path of 1 to `max_length` edges from `start` to a transaction that satisfies `is_target`.
  /// Empty if there is none.
  /// @param may_follow  edge filter
  template <class IsEnd, class MayFollow>
  cycle shortest(std::size_t start, std::size_t longest, MayFollow may_follow, IsEnd is_end) {
    ++search_;
    std::vector<std::size_t> here{start}, next;
    for (std::size_t length = 1; length <= longest && !here.empty(); ++length, here.swap(next), next.clear())
      for (std::size_t n = 0; n < here.size(); ++n)
        for (const auto& d : all_[here[n]]) {
          if (!may_follow(d) || std::exchange(visited_[d.to], search_) == search_)
            continue;
          came_[d.to] = {here[n], d};
          if (d.to >= transactions_)
            here.push_back(d.to); // key nodes do not add to the length
          else if (is_end(d.to))
            return way(start, d.to);
          else
            next.push_back(d.to);
        }
    return {};
  }

 private:
  cycle way(std::size_t start, std::size_t end) const {
    cycle links;
    do {
      auto l = came_[end];
      if (l.from >= transactions_)
        l.from = came_[l.from].from;
      links.push_back(l);
      end = l.from;
    } while (end != start);
    std::reverse(links.begin(), links.end());
    return links;
  }

  const dependencies& all_;
  std::size_t transactions_;
  std::vector<std::size_t> visited_; ///< ID of the last search that visited each node
  std::vector<link> came_;           ///< the edge by which that search reached it
  std::size_t search_ = 0;
};

/// Tracks the shortest cycle found so far.
class smallest {
 public:
  /// @param max_length  only cycles up to this length are of interest; `never` for no bound
  smallest(std::size_t longest, const std::function<bool()>& is_over)
      : longest_(longest), is_over_(is_over) {}

  std::size_t longest() const { return longest_; }
  bool is_done() {
    constexpr std::size_t least = 2;
    was_cut_short_ = was_cut_short_ || (longest_ != never && longest_ >= least && is_over_());
    return longest_ < least || was_cut_short_;
  }
  void offer(cycle links) {
    if (links.empty())
      return;
    longest_ = links.size() - 1;
    best_ = std::move(links);
  }
  void add_to(found_cycles& found) {
    if (!best_.empty())
      found.all.insert(found.all.begin(), std::move(best_));
    found.are_smallest &= !was_cut_short_;
  }

 private:
  std::size_t longest_;
  const std::function<bool()>& is_over_;
  bool was_cut_short_ = false;
  cycle best_;
};

/// Adds the shortest cycle whose edges are all of kind `max_kind` or lower.
void find_among(const dependencies& all, std::size_t transactions, relation most,
                const std::function<bool()>& is_over, found_cycles& found) {
  const auto g = graph_of(all, most);
  std::vector<std::size_t> component(all.size());
  const auto count = boost::strong_components(
      g, boost::make_iterator_property_map(component.begin(), get(boost::vertex_index, g)));
  if (count == all.size())
    return;
  std::vector<std::size_t> size(count);
  for (const auto c : component)
    ++size[c];
  smallest best(never, is_over);
  path_finder paths(all, transactions);
  for (std::size_t t = 0; t < transactions && !best.is_done(); ++t)
    if (size[component[t]] > 1)
      best.offer(paths.shortest(
          t, best.longest(),
          [&](const dependency& d) { return d.why <= most && component[d.to] == component[t]; },
          [&](std::size_t to) { return to == t; }));
  best.add_to(found);
}

moment end_of(const history_of_lists& history, std::size_t node) {
  const auto& all = history.transactions;
  return node < all.size() && all[node].ending == history::ending::ok ? all[node].ended : never;
}

/// For each node, the earliest completion among the transactions reachable from it.
std::vector<moment> earliest_behind(const history_of_lists& history, const dependencies& all) {
  std::vector<std::vector<std::size_t>> before(all.size());
  for (std::size_t from = 0; from < all.size(); ++from)
    for (const auto& d : all[from])
      before[d.to].push_back(from);
  std::vector<std::size_t> by_end;
  for (std::size_t t = 0; t < all.size(); ++t)
    if (end_of(history, t) != never)
      by_end.push_back(t);
  std::sort(by_end.begin(), by_end.end(),
            [&](std::size_t a, std::size_t b) { return end_of(history, a) < end_of(history, b); });
  std::vector<moment> earliest(all.size(), never);
  for (const auto first : by_end)
    for (std::vector<std::size_t> open{first}; !open.empty();) {
      const auto node = open.back();
      open.pop_back();
      for (const auto b : before[node])
        if (earliest[b] == never) {
          earliest[b] = end_of(history, first);
          open.push_back(b);
        }
    }
  return earliest;
}

/// Adds the shortest cycle with a real-time edge, if it is shorter than the one already found. One such edge
/// suffices: given A -> B and C -> D in real time, A -> D or C -> B also holds, which gives a shorter cycle.
/// So the search looks for a path from a transaction to one that completed before it was invoked.
void find_in_time(const history_of_lists& history, const dependencies& all,
                  const std::function<bool()>& is_over, found_cycles& found) {
  const auto earliest = earliest_behind(history, all);
  smallest best(found.all.empty() ? never : found.all.front().size() - 1, is_over);
  path_finder paths(all, history.transactions.size());
  for (std::size_t t = 0; t < history.transactions.size() && !best.is_done(); ++t) {
    const auto begun = history.transactions[t].begun;
    if (earliest[t] >= begun)
      continue;
    const auto has_ended = [&](std::size_t node) { return end_of(history, node) < begun; };
    auto links = paths.shortest(
        t, best.longest() - 1, [&](const dependency& d) { return has_ended(d.to) || earliest[d.to] < begun; },
        has_ended);
    if (!links.empty())
      links.push_back({links.back().by.to, {static_cast<std::uint32_t>(t), relation::real_time, 0, 0}});
    best.offer(std::move(links));
  }
  best.add_to(found);
}

} // namespace

found_cycles find_cycles(const history_of_lists& history, const dependencies& all,
                         const std::function<bool()>& is_over) {
  found_cycles found;
  for (const auto most : {relation::write_write, relation::write_read, relation::read_write})
    if (found.all.empty())
      find_among(all, history.transactions.size(), most, is_over, found);
  find_in_time(history, all, is_over, found);
  return found;
}

std::string name_of(const cycle& c) {
  const auto count = [&](relation r) {
    return std::count_if(c.begin(), c.end(), [&](const link& l) { return l.by.why == r; });
  };
  const auto unread = count(relation::read_write);
  const std::string kind = unread > 1                        ? "G2-item"
                           : unread == 1                     ? "G-single"
                           : count(relation::write_read) > 0 ? "G1c"
                                                             : "G0";
  return count(relation::real_time) > 0 ? kind + "-realtime" : kind;
}

} // namespace troupe::transactions
