#pragma once
// A single Raft core. The test acts as its peers, storage and clock.

#include "test/support/core_cluster.hpp"

#include <optional>
#include <utility>
#include <variant>
#include <vector>

namespace troupe::test {

struct entry_id {
  std::uint64_t index = 0;
  std::uint64_t term = 0;
};

// Peer message builders.
append_request make_append(std::uint64_t term, std::uint64_t sequence, entry_id previous,
                           std::uint64_t commit, std::vector<raft::entry_ptr> entries = {});
append_accepted make_accepted(std::uint64_t term, std::uint64_t sequence, std::uint64_t match);
append_rejected make_rejected(std::uint64_t term, std::uint64_t sequence, std::uint64_t conflict_term,
                              std::uint64_t conflict_index);
vote_request make_vote_request(std::uint64_t term, entry_id last, bool transfer = false);
/// The snapshot's configuration is voters 0 to 2.
snapshot_chunk make_chunk(std::uint64_t term, std::uint64_t sequence, entry_id last, std::uint64_t offset,
                          std::string data, bool done);

/// One entry per given term, starting at index 1.
std::vector<raft::entry_ptr> entries_with_terms(const std::vector<std::uint64_t>& terms);

/// Stored state with a term, a vote and one entry per element of `entry_terms`.
raft::stored_state make_stored_state(std::uint64_t term, replica_id voted_for,
                                     const std::vector<std::uint64_t>& entry_terms = {});

/// Runs replica 0. Writes complete immediately if `auto_persist` is set. `effects` holds the effects of the
/// last step, merged with those of the write completion.
class core_fixture {
 public:
  explicit core_fixture(std::size_t size = 3, const raft::options& opts = {},
                        raft::stored_state recovered = {});
  core_fixture(raft::configuration initial, const raft::options& opts, raft::stored_state recovered = {});

  raft::core* operator->() { return &core_; }
  raft::core& operator*() { return core_; }
  instant now() const { return now_; }

  const raft::effects& step(raft::input in);
  const raft::effects& receive(std::size_t from, peer_message message);
  /// Advances the clock without firing deadlines.
  void advance(duration span) { now_ = now_ + span; }
  /// Advances the clock to the next deadline, and fires it.
  const raft::effects& time_out();
  const raft::effects& propose(const std::string& value, std::size_t bytes = 100);

  /// Wins the pre-vote, and becomes a candidate.
  void campaign();
  /// Wins an election, and has all followers acknowledge the no-op.
  void become_leader();
  /// Each follower in `from` accepts its latest append. `effects` holds the merged result.
  void accept(const std::vector<std::size_t>& from);

  /// The messages of one type that the last step sent to a replica, including those that wait for storage.
  template <class Message>
  std::vector<Message> sent(std::size_t to) const {
    std::vector<Message> result;
    for (const auto* list : {&effects.send_now, &effects.send_after_persist})
      for (const auto& message : *list)
        if (const auto* found = std::get_if<Message>(&message.message); found && message.to == id_of(to))
          result.push_back(*found);
    return result;
  }
  /// Like sent(), but requires exactly one message.
  template <class Message>
  Message only_sent(std::size_t to) const {
    auto found = sent<Message>(to);
    REQUIRE(found.size() == 1);
    return found.front();
  }
  /// How many messages the last step sent.
  std::size_t sent() const { return effects.send_now.size() + effects.send_after_persist.size(); }
  /// Whether the last step has made this decision.
  bool has_decided(raft::act what, raft::because why) const;
  /// Requires that the core is leader.
  const raft::progress& progress_of(std::size_t follower) const;

  raft::effects effects;
  raft::staged_snapshot staged; ///< the result of storing the latest received part
  bool auto_persist = true;

 private:
  instant now_{10s};
  raft::core core_;
  raft::memory_stager stager_;
  std::map<replica_id, append_request> last_append_;
};

} // namespace troupe::test
