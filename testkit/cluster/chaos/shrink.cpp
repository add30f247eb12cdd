#include "testkit/cluster/chaos/shrink.hpp"

#include <algorithm>

namespace troupe::testkit::chaos {

namespace {

class shrinker {
 public:
  shrinker(selection items, const std::string& invariant, const rerun_fn& rerun, std::size_t max_reruns)
      : best_(std::move(items)), invariant_(invariant), rerun_(rerun), max_reruns_(max_reruns) {}

  /// @param sequence  the requests, if groups of them are to be removed too
  shrink_result run(const std::vector<planned_request>* sequence) {
    // Iterate to a fixed point: removing a fault can make requests unnecessary, and vice versa.
    bool smaller = true;
    while (smaller && !exhausted()) {
      smaller = reduce(best_.faults);
      smaller = reduce(best_.requests) || smaller;
      smaller = smaller || (sequence && (remove_groups() || replace_range(*sequence)));
    }
    return {std::move(best_), reruns_, !exhausted()};
  }

 private:
  bool exhausted() const { return reruns_ >= max_reruns_; }

  /// Tries to remove ever smaller chunks, down to single items. Works backwards, because later items cannot
  /// affect earlier events. `items` refers to a member of `best_`.
  bool reduce(std::vector<std::size_t>& items) {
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
  std::vector<std::size_t> spare_requests(const std::vector<planned_request>& all) const {
    const auto command_of = [&](std::size_t number) -> const command& {
      return std::ranges::find(all, number, &planned_request::number)->command;
    };
    std::vector<std::size_t> spares;
    for (const auto& request : all)
      if (!std::ranges::contains(best_.requests, request.number) &&
          std::ranges::contains(best_.requests, request.command, command_of) &&
          !std::ranges::contains(spares, request.command, command_of))
        spares.push_back(request.number);
    return spares;
  }

  /// Tries to replace a range of requests with a single one, the longest range first.
  bool replace_range(const std::vector<planned_request>& all) {
    auto& items = best_.requests;
    const auto spares = spare_requests(all);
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
  bool try_instead(std::vector<std::size_t>& items, std::vector<std::size_t>& fewer) {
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

  selection best_;
  const std::string& invariant_;
  const rerun_fn& rerun_;
  std::size_t max_reruns_;
  std::size_t reruns_ = 0;
};

} // namespace

shrink_result shrink(selection items, const std::string& invariant, const rerun_fn& rerun,
                     std::size_t max_reruns) {
  return shrinker(std::move(items), invariant, rerun, max_reruns).run(nullptr);
}

shrink_result shrink_sequence(selection items, const std::vector<planned_request>& requests,
                              const std::string& invariant, const rerun_fn& rerun, std::size_t max_reruns) {
  return shrinker(std::move(items), invariant, rerun, max_reruns).run(&requests);
}

} // namespace troupe::testkit::chaos
