// Compares the log with a naive model: the terms of all entries, and the compaction index.

#include "protocol/invariant.hpp"
#include "protocol/raft/log.hpp"
#include "test/support/entry_store.hpp"
#include "test/support/property.hpp"

#include <algorithm>
#include <deque>
#include <memory>
#include <numeric>

namespace troupe::test::log_property_test {

namespace {

const std::size_t entry_bytes = raft::encoded_bytes(raft::no_op{});

struct log_model {
  std::vector<std::uint64_t> terms{0}; ///< by index, starting at 0
  std::uint64_t base = 0;
  std::uint64_t commit = 0;             ///< entries up to here may be evicted, and are never truncated
  std::shared_ptr<entry_store> storage; ///< null: nothing is evicted

  std::uint64_t last() const { return terms.size() - 1; }
};

raft::entry_ptr make_no_op(std::uint64_t term, std::uint64_t index) {
  return std::make_shared<raft::entry>(raft::entry{{term}, {index}, raft::no_op{}});
}

/// Applies one random valid operation to both the log and the model.
void apply_random_change(raft::log& log, log_model& model) {
  const auto any_index = rc::gen::inRange(model.base, model.last() + 1);
  switch (*rc::gen::weightedElement<int>({{6, 0}, {2, 1}, {2, 2}, {1, 3}})) {
  case 0: {
    const auto term = model.terms.back() + *rc::gen::inRange(model.terms.back() ? 0U : 1U, 3U);
    const auto entry = make_no_op(term, model.last() + 1);
    log.append(entry);
    if (model.storage)
      model.storage->add(entry);
    model.terms.push_back(term);
    break;
  }
  case 1: {
    const auto index = std::max(*any_index, model.commit);
    log.truncate_after({index});
    model.terms.resize(index + 1);
    break;
  }
  case 2: {
    const auto index = *any_index;
    log.compact({index});
    model.base = index;
    break;
  }
  default: {
    const auto base = model.last() + *rc::gen::inRange(1U, 5U);
    const auto term = model.terms.back() + *rc::gen::inRange(1U, 3U);
    log.reset({base}, {term});
    model.terms.resize(base + 1, term);
    model.base = base;
  }
  }
}

/// Commits some entries, and checks that the log evicts as many as the limit requires, but no others.
void evict_randomly(raft::log& log, log_model& model) {
  const auto cached_entry_bytes = raft::memory_bytes(*make_no_op(1, 1));
  const auto limit = *rc::gen::inRange<std::uint64_t>(0, 4);
  const auto cached = [&] { return model.last() + 1 - log.first_cached_index().value; };
  model.commit = *rc::gen::inRange(model.commit, model.last() + 1);
  const auto expected = std::min(cached(), std::max(limit, model.last() - model.commit));
  log.evict({model.commit}, limit * cached_entry_bytes);
  RC_ASSERT(cached() == expected);
  RC_ASSERT(log.cached_bytes() == expected * cached_entry_bytes);
}

/// @param storage  if not null, the log evicts entries
template <class Check>
void with_random_log(Check check, const std::shared_ptr<entry_store>& storage = nullptr) {
  raft::log log(raft::encoded_bytes, storage);
  log_model model{.storage = storage};
  const auto changes = *rc::gen::inRange(1, 60);
  for (int i = 0; i < changes; ++i) {
    apply_random_change(log, model);
    if (storage && *rc::gen::arbitrary<bool>())
      evict_randomly(log, model);
  }
  check(log, model);
}

} // namespace

TEST_SUITE_BEGIN("log: properties");

TEST_CASE("term_at is defined exactly from the base to the last index") {
  check_property("term_at, ends", [] {
    with_random_log([](const raft::log& log, const log_model& model) {
      RC_ASSERT(log.base_index().value == model.base);
      RC_ASSERT(log.first_index().value == model.base + 1);
      RC_ASSERT(log.last_index().value == model.last());
      RC_ASSERT(log.last_term().value == model.terms.back());
      for (std::uint64_t i = 0; i <= model.last() + 2; ++i) {
        const bool known = i >= model.base && i <= model.last();
        RC_ASSERT(log.term_at({i}).has_value() == known);
        if (known)
          RC_ASSERT(log.term_at({i})->value == model.terms[i]);
        if (known && i > model.base)
          RC_ASSERT(log.at({i})->index.value == i);
      }
    });
  });
}

TEST_CASE("a slice is the longest run of entries that fits, but never empty") {
  check_property("slice", [] {
    with_random_log([](const raft::log& log, const log_model& model) {
      const auto first = *rc::gen::inRange(model.base + 1, model.last() + 3);
      const auto bytes = *rc::gen::inRange<std::size_t>(0, 30 * entry_bytes);
      const auto [entries, slice_bytes] = log.slice({first}, bytes);
      const auto available = first > model.last() ? 0 : model.last() - first + 1;
      RC_ASSERT(entries.size() ==
                std::min<std::uint64_t>(available, std::max<std::uint64_t>(1, bytes / entry_bytes)));
      RC_ASSERT(slice_bytes == entries.size() * entry_bytes);
      for (std::size_t i = 0; i < entries.size(); ++i)
        RC_ASSERT(entries[i] == log.at({first + i}));
    });
  });
}

TEST_CASE("a log that evicts entries still returns all terms and entries") {
  const auto check = [](const raft::log& log, const log_model& model) {
    const auto bytes = *rc::gen::inRange<std::size_t>(0, 10 * entry_bytes);
    for (auto next = model.base + 1; next <= model.last();) {
      const auto [entries, slice_bytes] = log.slice({next}, bytes);
      RC_ASSERT(!entries.empty());
      RC_ASSERT(slice_bytes == entries.size() * entry_bytes);
      RC_ASSERT(slice_bytes <= std::max(bytes, entry_bytes));
      for (const auto& entry : entries) {
        RC_ASSERT(entry->index.value == next);
        RC_ASSERT(entry->term.value == model.terms.at(next));
        RC_ASSERT(log.term_at({next}) == entry->term);
        ++next;
      }
    }
  };
  check_property("evict, slice", [&] { with_random_log(check, std::make_shared<entry_store>()); });
}

TEST_CASE("the first and the last entry of a term are found") {
  check_property("first_index_of_term_at, last_index_of_term", [] {
    with_random_log([](const raft::log& log, const log_model& model) {
      for (auto i = model.base; i <= model.last(); ++i) {
        auto first = i;
        while (first > model.base && model.terms[first - 1] == model.terms[i])
          --first;
        RC_ASSERT(log.first_index_of_term_at({i}).value == first);
      }
      for (std::uint64_t term = 0; term <= model.terms.back() + 1; ++term) {
        std::optional<std::uint64_t> last;
        for (auto i = model.base; i <= model.last(); ++i)
          if (model.terms[i] == term)
            last = i;
        const auto found = log.last_index_of_term({term});
        RC_ASSERT(found.has_value() == last.has_value());
        if (last)
          RC_ASSERT(found->value == *last);
      }
    });
  });
}

TEST_CASE("a log is compared by its last term, then by its length") {
  check_property("is_up_to_date", [] {
    with_random_log([](const raft::log& log, const log_model& model) {
      const auto term = *rc::gen::inRange<std::uint64_t>(0, model.terms.back() + 3);
      const auto index = *rc::gen::inRange<std::uint64_t>(0, model.last() + 3);
      RC_ASSERT(log.is_up_to_date({index}, {term}) ==
                (std::pair{term, index} >= std::pair{model.terms.back(), model.last()}));
    });
  });
}

TEST_CASE("discarded entries are freed one at a time, and live entries are kept") {
  check_property("discarded_entries", [] {
    std::deque<raft::entry_ptr> entries;
    std::vector<std::weak_ptr<const raft::entry>> all;
    raft::discarded_entries discarded;
    std::size_t removed = 0;
    const auto alive = [&] {
      return static_cast<std::size_t>(
          std::count_if(all.begin(), all.end(), [](const auto& entry) { return !entry.expired(); }));
    };
    for (auto batches = *rc::gen::inRange(1, 4); batches > 0; --batches) {
      for (auto remaining = *rc::gen::inRange(0, 40); remaining > 0; --remaining) {
        entries.push_back(make_no_op(1, all.size() + 1));
        all.emplace_back(entries.back());
      }
      const auto before = alive();
      const auto count = *rc::gen::inRange<std::size_t>(0, entries.size() + 1);
      discarded.take_front(entries, count);
      removed += count;
      RC_ASSERT(alive() == before);
      RC_ASSERT(entries.size() == all.size() - removed);
      for (std::size_t i = 0; i < entries.size(); ++i)
        RC_ASSERT(entries[i]->index.value == removed + i + 1);
    }
    while (discarded.size() > 0) {
      const auto before = alive();
      discarded.free_one();
      RC_ASSERT(before - alive() == 1U);
    }
    RC_ASSERT(alive() == entries.size());
  });
}

TEST_CASE("operations that violate the log's invariants throw") {
  check_property("append, truncate_after, compact, at", [] {
    with_random_log([](raft::log log, const log_model& model) {
      const auto gap = *rc::gen::inRange<std::uint64_t>(2, 5);
      RC_ASSERT_THROWS_AS(log.append(make_no_op(model.terms.back() + 1, model.last() + gap)),
                          invariant_violation);
      RC_ASSERT_THROWS_AS(log.append(make_no_op(model.terms.back() + 1, model.last())), invariant_violation);
      if (model.terms.back() > 0)
        RC_ASSERT_THROWS_AS(log.append(make_no_op(model.terms.back() - 1, model.last() + 1)),
                            invariant_violation);
      RC_ASSERT_THROWS_AS(log.truncate_after({model.last() + 1}), invariant_violation);
      RC_ASSERT_THROWS_AS(log.compact({model.last() + 1}), invariant_violation);
      RC_ASSERT_THROWS_AS(log.at({model.base}), invariant_violation);
      RC_ASSERT_THROWS_AS(log.at({model.last() + 1}), invariant_violation);
      if (model.base > 0)
        RC_ASSERT_THROWS_AS(log.truncate_after({model.base - 1}), invariant_violation);
    });
  });
}

TEST_SUITE_END();

} // namespace troupe::test::log_property_test
