#include "testkit/check/history/configuration_cache.hpp"

#include <algorithm>
#include <utility>

namespace troupe::history {

namespace {

constexpr std::uint32_t no_entry = 0xFFFFFFFF;
constexpr std::size_t initial_table_size = 64;

} // namespace

configuration_cache::configuration_cache(std::size_t key_words, std::size_t pending_words)
    : key_words_(key_words), pending_words_(pending_words),
      entry_words_(key_words + pending_words + (pending_words > 0 ? 1 : 0)),
      table_(initial_table_size, no_entry) {}

bool configuration_cache::insert(std::span<const std::uint64_t> configuration) {
  if (2 * keys_ >= table_.size())
    grow();
  auto& newest = table_[find_bucket(configuration.data())];
  if (newest == no_entry)
    ++keys_;
  else if (pending_words_ == 0)
    return false;
  const auto* pending = configuration.data() + key_words_;
  for (auto entry = newest; entry != no_entry;) {
    const auto* seen = words(entry) + key_words_;
    bool subset = true;
    for (std::size_t i = 0; i < pending_words_ && subset; ++i)
      subset = (seen[i] & ~pending[i]) == 0;
    if (subset)
      return false;
    entry = static_cast<std::uint32_t>(seen[pending_words_]);
  }
  entries_.insert(entries_.end(), configuration.begin(), configuration.end());
  if (pending_words_ > 0)
    entries_.push_back(newest);
  newest = static_cast<std::uint32_t>(count_++);
  return true;
}

std::size_t configuration_cache::memory_bytes() const {
  return entries_.capacity() * sizeof(std::uint64_t) + table_.capacity() * sizeof(std::uint32_t);
}

/// Multiplicative hash. The xor-shift improves the weak low bits of the product.
std::uint64_t configuration_cache::hash(const std::uint64_t* key) const {
  std::uint64_t state = 0;
  for (std::size_t i = 0; i < key_words_; ++i) {
    state = (state ^ key[i]) * 0x9E3779B97F4A7C15U;
    state ^= state >> 32U;
  }
  return state;
}

std::size_t configuration_cache::find_bucket(const std::uint64_t* key) const {
  const auto mask = table_.size() - 1;
  auto bucket = hash(key) & mask;
  while (table_[bucket] != no_entry && !std::equal(key, key + key_words_, words(table_[bucket])))
    bucket = (bucket + 1) & mask;
  return bucket;
}

void configuration_cache::grow() {
  const auto old = std::exchange(table_, std::vector<std::uint32_t>(2 * table_.size(), no_entry));
  for (const auto entry : old)
    if (entry != no_entry)
      table_[find_bucket(words(entry))] = entry;
}

} // namespace troupe::history
