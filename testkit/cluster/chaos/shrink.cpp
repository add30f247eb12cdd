#include "testkit/cluster/chaos/shrink.hpp"

#include <algorithm>

namespace troupe::testkit::chaos {

namespace {

class shrinker {
 public:
  shrinker(schedule plan, const std::string& invariant, const rerun_fn& rerun, std::size_t max_reruns)
      : original_(plan.requests), best_(std::move(plan)), invariant_(invariant), rerun_(rerun),
        max_reruns_(max_reruns) {}

  shrink_result run(bool removes_groups) {
    // Iterate to a fixed point: removing a fault can make requests unnecessary, and vice versa.
    bool smaller = true;
    while (smaller && !exhausted()) {
      smaller = reduce(best_.faults);
      smaller = reduce(best_.requests) || smaller;
      smaller = smaller || (removes_groups && (remove_groups() || replace_range()));
    }
    return {std::move(best_), reruns_, !exhausted()};
  }

 private:
  bool exhausted() const { return reruns_ >= max_reruns_; }

  /// Tries to remove ever smaller chunks, down to single items. Works backwards, because later items cannot
  /// affect earlier events. `items` refers to a member of `best_`.
  template <class Item>
  bool reduce(std::vector<Item>& items) {
    const auto before = items.size();
    for (auto chunk = items.size(); chunk >= 1; chunk /= 2) {
      for (auto end = items.size(); end > 0 && !exhausted();) {
        const auto begin = end > chunk ? end - chunk : 0;
        auto rest = items;
        rest.erase(rest.begin() + static_cast<std::ptrdiff_t>(begin),
                   rest.begin() + static_cast<std::ptrdiff_t>(end));
        try_instead(items, rest);
        end = begin;
      }
    }
    return items.size() < before;
  }

  /// Tries to remove each range of requests, and else its two ends.
  bool remove_groups() {
    auto& items = best_.requests;
    const auto before = items.size();
    for (std::ptrdiff_t distance = 1; distance < std::ssize(items); ++distance)
      for (std::ptrdiff_t first = 0; first + distance < std::ssize(items) && !exhausted();) {
        auto without_range = items;
        without_range.erase(without_range.begin() + first, without_range.begin() + first + distance + 1);
        auto without_ends = items;
        without_ends.erase(without_ends.begin() + first + distance);
        without_ends.erase(without_ends.begin() + first);
        if (!try_instead(items, without_range) && (distance == 1 || !try_instead(items, without_ends)))
          ++first;
      }
    return items.size() < before;
  }

  /// Returns one removed request for each command that the remaining ones have.
  std::vector<planned_request> spare_requests() const {
    const auto& items = best_.requests;
    std::vector<planned_request> spares;
    for (const auto& request : original_)
      if (std::ranges::count(items, request.number, &planned_request::number) == 0 &&
          std::ranges::count(items, request.command, &planned_request::command) > 0 &&
          std::ranges::count(spares, request.command, &planned_request::command) == 0)
        spares.push_back(request);
    return spares;
  }

  /// Tries to replace a range of requests with a single one, the longest range first.
  bool replace_range() {
    auto& items = best_.requests;
    const auto spares = spare_requests();
    for (auto length = std::ssize(items) - 1; length >= 2; --length)
      for (std::ptrdiff_t first = 0; first + length <= std::ssize(items) && !exhausted(); ++first)
        for (const auto& spare : spares) {
          auto shorter = items;
          *shorter.erase(shorter.begin() + first, shorter.begin() + first + length - 1) = spare;
          if (try_instead(items, shorter))
            return true;
        }
    return false;
  }

  /// Replaces `items` with `fewer`, if the run then still fails.
  template <class Item>
  bool try_instead(std::vector<Item>& items, std::vector<Item>& fewer) {
    std::swap(items, fewer);
    if (!exhausted() && fails())
      return true;
    std::swap(items, fewer);
    return false;
  }

  bool fails() {
    ++reruns_;
    return rerun_(best_) == invariant_;
  }

  std::vector<planned_request> original_;
  schedule best_;
  const std::string& invariant_;
  const rerun_fn& rerun_;
  std::size_t max_reruns_;
  std::size_t reruns_ = 0;
};

} // namespace

shrink_result shrink(schedule plan, const std::string& invariant, const rerun_fn& rerun,
                     std::size_t max_reruns) {
  return shrinker(std::move(plan), invariant, rerun, max_reruns).run(false);
}

shrink_result shrink_sequence(schedule plan, const std::string& invariant, const rerun_fn& rerun,
                              std::size_t max_reruns) {
  return shrinker(std::move(plan), invariant, rerun, max_reruns).run(true);
}

} // namespace troupe::testkit::chaos
