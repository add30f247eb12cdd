#pragma once
#include "troupe/protocol/types.hpp"

#include <algorithm>
#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <numeric>

namespace troupe {

/// A log-linear latency histogram: 1 µs buckets below 8 µs, then four buckets per power of two.
class histogram {
 public:
  /// Samples of 2^27 µs (about two minutes) or more share the last bucket.
  static constexpr unsigned max_exponent = 27;

  void add(duration sample) {
    const auto us =
        std::max<std::int64_t>(0, std::chrono::duration_cast<std::chrono::microseconds>(sample).count());
    ++counts_[std::min(bucket_of(static_cast<std::uint64_t>(us)), counts_.size() - 1)];
    sum_ += sample;
  }

  std::uint64_t count() const { return count_before(counts_.size()); }
  duration sum() const { return sum_; }
  /// The number of samples below 2^exponent microseconds.
  std::uint64_t count_below(unsigned exponent) const {
    return count_before(bucket_of(std::uint64_t{1} << exponent));
  }
  /// An upper bound on the quantile, for `fraction` from 0 to 1. Returns 0 if there are no samples.
  duration quantile(double fraction) const {
    const auto rank = fraction * static_cast<double>(count());
    std::uint64_t seen = 0;
    for (std::size_t n = 0; n < counts_.size(); ++n)
      if (seen += counts_[n]; seen > 0 && static_cast<double>(seen) >= rank)
        return std::chrono::microseconds(bucket_start(n + 1));
    return duration(0);
  }

  /// The samples added since `earlier` was copied from this histogram.
  histogram since(const histogram& earlier) const {
    auto delta = *this;
    for (std::size_t n = 0; n < counts_.size(); ++n)
      delta.counts_[n] -= earlier.counts_[n];
    delta.sum_ -= earlier.sum_;
    return delta;
  }

 private:
  static constexpr std::size_t bucket_count = 4 * max_exponent - 3; ///< including the overflow bucket

  static constexpr std::size_t bucket_of(std::uint64_t us) {
    const auto shift = static_cast<unsigned>(std::max(static_cast<int>(std::bit_width(us)), 3) - 3);
    return std::size_t{4} * shift + static_cast<std::size_t>(us >> shift);
  }
  static constexpr std::uint64_t bucket_start(std::size_t bucket) {
    const auto shift = std::max<std::size_t>(bucket / 4, 1) - 1;
    return static_cast<std::uint64_t>(bucket - 4 * shift) << shift;
  }

  std::uint64_t count_before(std::size_t bucket) const {
    return std::accumulate(counts_.begin(), counts_.begin() + static_cast<std::ptrdiff_t>(bucket),
                           std::uint64_t{0});
  }

  std::array<std::uint64_t, bucket_count> counts_{};
  duration sum_{0};
};

} // namespace troupe
