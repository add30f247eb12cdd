#pragma once
// Fixtures and a random write generator for the disk log tests.

#include "actors/disk/disk_log.hpp"
#include "actors/disk/memory_storage.hpp"
#include "protocol/random_source.hpp"
#include "protocol/request_entry.hpp"
#include "testkit/cluster/simulation/virtual_disk.hpp"

#include <algorithm>
#include <doctest/doctest.h>

namespace troupe::test {

inline const disk::log_identity test_identity{{1}, {{0}, {1}, {2}}};
/// A few writes fill a segment.
inline constexpr disk::log_options small_segments{600, 50};

inline raft::entry_ptr make_entry(std::uint64_t index, std::uint64_t term,
                                  raft::payload payload = raft::no_op{}) {
  return std::make_shared<raft::entry>(raft::entry{{term}, {index}, std::move(payload)});
}

inline raft::snapshot_ptr make_snapshot(std::uint64_t index, std::uint64_t term, std::string data = "state") {
  return std::make_shared<raft::snapshot>(
      raft::snapshot{{index}, {term}, {{{0}, {1}, {2}}, {}}, raft::make_snapshot_data(std::move(data))});
}

struct disk_fixture {
  testkit::virtual_disk disk{{1, 1}};
  std::string open_error(const disk::log_identity& identity) {
    try {
      disk::disk_log log(disk, identity, small_segments);
      return "";
    } catch (const disk::disk_error& error) {
      return error.what();
    }
  }
  std::size_t segments() {
    const auto names = disk.list();
    return static_cast<std::size_t>(std::count_if(
        names.begin(), names.end(), [](const auto& name) { return disk::segment_number(name).has_value(); }));
  }
};

/// Makes the write durable, but removes no segment.
inline raft::staged_snapshot persist_batch(disk::disk_log& log, const raft::storage_write& write) {
  log.apply(write);
  return log.write_batch(log.take_batch());
}

inline void persist(disk::disk_log& log, const raft::storage_write& write) {
  persist_batch(log, write);
  while (log.has_compacted_segment())
    log.remove_compacted_segment();
}

/// Generates random writes that Raft could issue.
class write_generator {
 public:
  explicit write_generator(random_source rng) : rng_(rng) {}

  raft::storage_write next(const raft::stored_state& state) {
    raft::storage_write write;
    auto term = state.hard_state.term.value;
    if (term == 0 || rng_.below(4) == 0)
      write.hard_state = raft::hard_state{{++term}, {static_cast<std::uint16_t>(rng_.below(3))}};
    const auto base = state.snapshot ? state.snapshot->last_index.value : 0;
    auto end = base + state.entries.size();
    const auto choice = rng_.below(8);
    if (choice == 0 && !state.entries.empty()) { // a local snapshot
      const auto& last = *state.entries[rng_.below(state.entries.size())];
      write.snapshot = make_snapshot(last.index.value, last.term.value, rng_.hex_string(rng_.below(200)));
    } else if (choice == 1) { // a snapshot from a leader that is far ahead
      end += 1 + rng_.below(5);
      write.snapshot = make_snapshot(end, term, rng_.hex_string(rng_.below(200)));
    } else if (choice == 3 && !state.entries.empty() && state.entries.back()->term.value < term) {
      end = std::max(base + 1 + rng_.below(state.entries.size()),
                     state.commit.value); // a snapshot that conflicts with the log
      write.snapshot = make_snapshot(end, term, rng_.hex_string(rng_.below(200)));
    } else if (choice == 2 && !state.entries.empty()) {
      end = std::max(base + rng_.below(state.entries.size()), state.commit.value);
      write.truncate_after = log_index{end};
    }
    for (auto remaining = rng_.below(5); remaining > 0; --remaining)
      write.entries.push_back(make_entry(++end, term, random_payload()));
    // Commit only a prefix, so that later writes can still truncate.
    write.commit = std::max(state.commit, write.snapshot ? write.snapshot->last_index : log_index{});
    if (write.commit.value < end && rng_.below(3) == 0)
      write.commit.value += rng_.below(end - write.commit.value + 1);
    return write;
  }

 private:
  raft::payload random_payload() {
    const request_id id{rng_.hex_string(4), rng_.hex_string(8)};
    switch (rng_.below(6)) {
    case 0:
      return raft::no_op{};
    case 1:
      return raft::configuration{{{0}, {1}}, {{2}}};
    case 2:
      return encode_request({id, {"APPEND", "k", rng_.hex_string(3)}});
    case 3:
      return encode_request({id, {"SET", "k", rng_.hex_string(9), "IFEQ", "", "GET"}});
    case 4:
      return encode_request({id, {"DEL", rng_.hex_string(2)}});
    default:
      return encode_request({id, {"SET", "k", rng_.hex_string(rng_.below(60))}});
    }
  }

  random_source rng_;
};

} // namespace troupe::test
