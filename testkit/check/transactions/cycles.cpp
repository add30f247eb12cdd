#include "testkit/check/transactions/cycles.hpp"

#include <algorithm>
#include <boost/graph/adjacency_list.hpp>
#include <boost/graph/strong_components.hpp>
#include <utility>

namespace troupe::transactions {

namespace {

using graph = boost::adjacency_list<boost::vecS, boost::vecS, boost::directedS>;

graph graph_of(const dependency_graph& deps, dependency_kind max_kind) {
  graph subgraph(deps.size());
  for (std::size_t from = 0; from < deps.size(); ++from)
    for (const auto& dep : deps[from])
      if (dep.kind <= max_kind)
        add_edge(from, dep.to, subgraph);
  return subgraph;
}

/// Breadth-first search that reuses its buffers between calls.
class path_finder {
 public:
  path_finder(const dependency_graph& deps, std::size_t transaction_count)
      : deps_(deps), transaction_count_(transaction_count), visited_(deps.size()), parent_edge_(deps.size()) {
  }

  /// The shortest path of 1 to `max_length` edges from `start` to a transaction that satisfies `is_target`.
  /// Empty if there is none.
  /// @param may_follow  edge filter
  template <class IsTarget, class MayFollow>
  cycle shortest(std::size_t start, std::size_t max_length, MayFollow may_follow, IsTarget is_target) {
    ++search_id_;
    std::vector<std::size_t> frontier{start}, next;
    for (std::size_t length = 1; length <= max_length && !frontier.empty();
         ++length, frontier.swap(next), next.clear())
      for (std::size_t n = 0; n < frontier.size(); ++n)
        for (const auto& dep : deps_[frontier[n]]) {
          if (!may_follow(dep) || std::exchange(visited_[dep.to], search_id_) == search_id_)
            continue;
          parent_edge_[dep.to] = {frontier[n], dep};
          if (dep.to >= transaction_count_)
            frontier.push_back(dep.to); // key nodes do not add to the length
          else if (is_target(dep.to))
            return build_path(start, dep.to);
          else
            next.push_back(dep.to);
        }
    return {};
  }

 private:
  cycle build_path(std::size_t start, std::size_t end) const {
    cycle edges;
    do {
      auto edge = parent_edge_[end];
      if (edge.from >= transaction_count_)
        edge.from = parent_edge_[edge.from].from;
      edges.push_back(edge);
      end = edge.from;
    } while (end != start);
    std::reverse(edges.begin(), edges.end());
    return edges;
  }

  const dependency_graph& deps_;
  std::size_t transaction_count_;
  std::vector<std::size_t> visited_;    ///< ID of the last search that visited each node
  std::vector<cycle_edge> parent_edge_; ///< the edge by which that search reached it
  std::size_t search_id_ = 0;
};

/// Tracks the shortest cycle found so far.
class shortest_cycle {
 public:
  /// @param max_length  only cycles up to this length are of interest; `never` for no bound
  shortest_cycle(std::size_t max_length, const std::function<bool()>& timed_out)
      : max_length_(max_length), timed_out_(timed_out) {}

  std::size_t max_length() const { return max_length_; }
  bool is_done() {
    constexpr std::size_t min_length = 2;
    limit_reached_ = limit_reached_ || (max_length_ != never && max_length_ >= min_length && timed_out_());
    return max_length_ < min_length || limit_reached_;
  }
  void offer(cycle edges) {
    if (edges.empty())
      return;
    max_length_ = edges.size() - 1;
    best_ = std::move(edges);
  }
  void add_to(found_cycles& found) {
    if (!best_.empty())
      found.all.insert(found.all.begin(), std::move(best_));
    found.are_shortest &= !limit_reached_;
  }

 private:
  std::size_t max_length_;
  const std::function<bool()>& timed_out_;
  bool limit_reached_ = false;
  cycle best_;
};

/// Adds the shortest cycle whose edges are all of kind `max_kind` or lower.
void find_dependency_cycle(const dependency_graph& deps, std::size_t transaction_count,
                           dependency_kind max_kind, const std::function<bool()>& timed_out,
                           found_cycles& found) {
  const auto subgraph = graph_of(deps, max_kind);
  std::vector<std::size_t> component(deps.size());
  const auto count = boost::strong_components(
      subgraph, boost::make_iterator_property_map(component.begin(), get(boost::vertex_index, subgraph)));
  if (count == deps.size())
    return;
  std::vector<std::size_t> size(count);
  for (const auto id : component)
    ++size[id];
  shortest_cycle best(never, timed_out);
  path_finder paths(deps, transaction_count);
  for (std::size_t txn = 0; txn < transaction_count && !best.is_done(); ++txn)
    if (size[component[txn]] > 1)
      best.offer(paths.shortest(
          txn, best.max_length(),
          [&](const dependency& dep) { return dep.kind <= max_kind && component[dep.to] == component[txn]; },
          [&](std::size_t to) { return to == txn; }));
  best.add_to(found);
}

timestamp completion_time(const list_append_history& history, std::size_t node) {
  const auto& txns = history.transactions;
  return node < txns.size() && txns[node].completion == history::completion::ok ? txns[node].completed_at
                                                                                : never;
}

/// For each node, the earliest completion among the transactions reachable from it.
std::vector<timestamp> earliest_reachable_completion(const list_append_history& history,
                                                     const dependency_graph& deps) {
  std::vector<std::vector<std::size_t>> predecessors(deps.size());
  for (std::size_t from = 0; from < deps.size(); ++from)
    for (const auto& dep : deps[from])
      predecessors[dep.to].push_back(from);
  std::vector<std::size_t> by_completion;
  for (std::size_t txn = 0; txn < deps.size(); ++txn)
    if (completion_time(history, txn) != never)
      by_completion.push_back(txn);
  std::sort(by_completion.begin(), by_completion.end(), [&](std::size_t a, std::size_t b) {
    return completion_time(history, a) < completion_time(history, b);
  });
  std::vector<timestamp> earliest(deps.size(), never);
  for (const auto first : by_completion)
    for (std::vector<std::size_t> stack{first}; !stack.empty();) {
      const auto node = stack.back();
      stack.pop_back();
      for (const auto predecessor : predecessors[node])
        if (earliest[predecessor] == never) {
          earliest[predecessor] = completion_time(history, first);
          stack.push_back(predecessor);
        }
    }
  return earliest;
}

/// Adds the shortest cycle with a real-time edge, if it is shorter than the one already found. One such edge
/// suffices: given A -> B and C -> D in real time, A -> D or C -> B also holds, which gives a shorter cycle.
/// So the search looks for a path from a transaction to one that completed before it was invoked.
void find_real_time_cycle(const list_append_history& history, const dependency_graph& deps,
                          const std::function<bool()>& timed_out, found_cycles& found) {
  const auto earliest = earliest_reachable_completion(history, deps);
  shortest_cycle best(found.all.empty() ? never : found.all.front().size() - 1, timed_out);
  path_finder paths(deps, history.transactions.size());
  for (std::size_t txn = 0; txn < history.transactions.size() && !best.is_done(); ++txn) {
    const auto invoked_at = history.transactions[txn].invoked_at;
    if (earliest[txn] >= invoked_at)
      continue;
    const auto completed_before = [&](std::size_t node) {
      return completion_time(history, node) < invoked_at;
    };
    auto edges = paths.shortest(
        txn, best.max_length() - 1,
        [&](const dependency& dep) { return completed_before(dep.to) || earliest[dep.to] < invoked_at; },
        completed_before);
    if (!edges.empty())
      edges.push_back(
          {edges.back().dep.to, {static_cast<std::uint32_t>(txn), dependency_kind::real_time, 0, 0}});
    best.offer(std::move(edges));
  }
  best.add_to(found);
}

} // namespace

found_cycles find_cycles(const list_append_history& history, const dependency_graph& deps,
                         const std::function<bool()>& timed_out) {
  found_cycles found;
  for (const auto max_kind :
       {dependency_kind::write_write, dependency_kind::write_read, dependency_kind::read_write})
    if (found.all.empty())
      find_dependency_cycle(deps, history.transactions.size(), max_kind, timed_out, found);
  find_real_time_cycle(history, deps, timed_out, found);
  return found;
}

std::string name_of(const cycle& edges) {
  const auto count = [&](dependency_kind edge_kind) {
    return std::count_if(edges.begin(), edges.end(),
                         [&](const cycle_edge& edge) { return edge.dep.kind == edge_kind; });
  };
  const auto anti_dependencies = count(dependency_kind::read_write);
  const std::string kind = anti_dependencies > 1                    ? "G2-item"
                           : anti_dependencies == 1                 ? "G-single"
                           : count(dependency_kind::write_read) > 0 ? "G1c"
                                                                    : "G0";
  return count(dependency_kind::real_time) > 0 ? kind + "-realtime" : kind;
}

} // namespace troupe::transactions
