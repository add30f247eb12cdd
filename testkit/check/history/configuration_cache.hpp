#pragma once
// Memoizes the configurations that a search has visited, so that orders leading to the same state are
// explored once (Lowe 2017, "Testing for linearizability", section 5).

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

namespace troupe::history {

/// A configuration is the register value plus the set of linearized steps. It is encoded as 64-bit words: a
/// key, compared for equality, followed by a bitset of linearized pending steps. Linearizing fewer pending
/// steps leaves more options, so a failed configuration subsumes all that have the same key and a superset of
/// its bitset.
class configuration_cache {
 public:
  /// Both sizes are in 64-bit words.
  configuration_cache(std::size_t key_words, std::size_t pending_words);

  /// Returns false if an equal or subsuming configuration is already cached.
  bool insert(std::span<const std::uint64_t> configuration);
  std::size_t size() const { return count_; }
  std::size_t memory_bytes() const;

 private:
  std::uint64_t hash(const std::uint64_t* key) const;
  /// The bucket that holds `key`, or the empty bucket for it (linear probing).
  std::size_t find_bucket(const std::uint64_t* key) const;
  void grow();
  const std::uint64_t* words(std::uint32_t entry) const { return &entries_[entry * entry_words_]; }

  std::size_t key_words_;
  std::size_t pending_words_;
  std::size_t entry_words_;
  std::size_t count_ = 0;
  std::size_t keys_ = 0;
  /// Each entry is a key, followed (if there are pending steps) by the bitset and the index of the previous
  /// entry with the same key.
  std::vector<std::uint64_t> entries_;
  std::vector<std::uint32_t> table_; ///< index of the newest entry for each key
};

} // namespace troupe::history
