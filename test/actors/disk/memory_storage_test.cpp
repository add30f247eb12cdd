// Compares memory_storage with a reference model.

#include "actors/disk/memory_storage.hpp"
#include "test/support/actor_fixture.hpp"
#include "test/support/generators.hpp"
#include "test/support/property.hpp"

#include <map>

namespace troupe::test::memory_storage_test {

using namespace troupe::actors;

namespace {

/// A direct implementation of the storage_write contract.
struct model_storage {
  raft::hard_state hard_state;
  raft::snapshot_ptr snapshot;
  std::map<std::uint64_t, raft::entry_ptr> entries;

  void apply(const raft::storage_write& write) {
    hard_state = write.hard_state.value_or(hard_state);
    if (write.snapshot) {
      snapshot = write.snapshot;
      const auto existing = entries.find(write.snapshot->last_index.value);
      if (existing != entries.end() && existing->second->term == write.snapshot->last_term)
        std::erase_if(entries,
                      [&](const auto& entry) { return entry.first <= write.snapshot->last_index.value; });
      else
        entries.clear();
    }
    if (write.truncate_after)
      std::erase_if(entries, [&](const auto& entry) { return entry.first > write.truncate_after->value; });
    for (const auto& entry : write.entries)
      entries[entry->index.value] = entry;
  }

  std::uint64_t first() const { return snapshot ? snapshot->last_index.value + 1 : 1; }
  std::uint64_t last() const { return entries.empty() ? first() - 1 : entries.rbegin()->first; }
};

/// Generates a write that Raft could issue in this state.
raft::storage_write random_write(const model_storage& model) {
  const auto below = [](std::uint64_t bound) { return *rc::gen::inRange<std::uint64_t>(0, bound); };
  raft::storage_write write;
  auto term = model.hard_state.term.value;
  if (below(3) == 0)
    write.hard_state = raft::hard_state{{term += below(3)}, replica_id{static_cast<std::uint16_t>(below(3))}};
  auto end = model.last();
  if (below(5) == 0) {
    // A local snapshot or one from the leader, whose term may conflict with the log.
    const auto index = model.first() + below(model.last() - model.first() + 4);
    const auto existing = model.entries.find(index);
    const bool term_matches = existing != model.entries.end() && below(4) != 0;
    write.snapshot = std::make_shared<raft::snapshot>(
        raft::snapshot{{index},
                       term_matches ? existing->second->term : term_number{term + 1'000},
                       {},
                       raft::make_snapshot_data("state")});
    end = term_matches ? model.last() : index;
  } else if (below(4) == 0) {
    end = model.first() - 1 + below(model.last() - model.first() + 2);
    write.truncate_after = log_index{end};
  }
  for (auto remaining = below(4); remaining > 0; --remaining)
    write.entries.push_back(no_op(++end, term + 1));
  return write;
}

} // namespace

TEST_CASE("memory storage: starts empty") {
  memory_storage subject;
  const auto loaded = subject.load();
  CHECK(loaded.hard_state == raft::hard_state{});
  CHECK(loaded.snapshot == nullptr);
  CHECK(loaded.entries.empty());
}

TEST_CASE("memory storage: a snapshot keeps the log suffix only if its last term matches") {
  memory_storage subject;
  subject.apply({{}, {}, {}, {no_op(1, 1), no_op(2, 1), no_op(3, 1)}});
  subject.apply(
      {{},
       std::make_shared<raft::snapshot>(raft::snapshot{{2}, {1}, {}, raft::make_snapshot_data("x")}),
       {},
       {}});
  REQUIRE(subject.load().entries.size() == 1);
  CHECK(subject.load().entries.front()->index == log_index{3});
  subject.apply(
      {{},
       std::make_shared<raft::snapshot>(raft::snapshot{{3}, {2}, {}, raft::make_snapshot_data("y")}),
       {},
       {}});
  CHECK(subject.load().entries.empty());
  CHECK(subject.load().snapshot->data->read() == "y");
}

TEST_CASE("memory storage: matches the reference model under random writes") {
  test::check_property("memory_storage matches the reference model", [] {
    memory_storage real;
    model_storage model;
    for (auto steps = *rc::gen::inRange(1, 40); steps > 0; --steps) {
      const auto write = random_write(model);
      real.apply(write);
      RC_ASSERT(real.sync(nullptr)->error.empty());
      model.apply(write);
      const auto loaded = real.load();
      RC_ASSERT(loaded.hard_state == model.hard_state);
      RC_ASSERT(loaded.snapshot == model.snapshot);
      std::vector<raft::entry_ptr> expected;
      for (const auto& [index, entry] : model.entries)
        expected.push_back(entry);
      RC_ASSERT(loaded.entries == expected);
    }
  });
}

} // namespace troupe::test::memory_storage_test
