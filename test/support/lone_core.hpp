#pragma once
// A single Raft core. The test acts as its peers, storage and clock.

#include "test/support/pure_cluster.hpp"

#include <optional>
#include <utility>
#include <variant>
#include <vector>

namespace troupe::test {

struct place {
  std::uint64_t index = 0;
  std::uint64_t term = 0;
};

// Peer message builders.
append_request append_of(std::uint64_t term, std::uint64_t sequence, place previous, std::uint64_t commit,
                         std::vector<raft::entry_ptr> entries = {});
append_accepted accepted_of(std::uint64_t term, std::uint64_t sequence, std::uint64_t match);
append_rejected rejected_of(std::uint64_t term, std::uint64_t sequence, std::uint64_t conflict_term,
                            std::uint64_t conflict_index);
vote_request vote_of(std::uint64_t term, place last, bool transfer = false);
/// The snapshot's configuration is voters 0 to 2.
snapshot_piece piece_of(std::uint64_t term, std::uint64_t sequence, place last, std::uint64_t offset,
                        std::string data, bool done);

/// One entry per given term, starting at index 1.
std::vector<raft::entry_ptr> entries_of_terms(const std::vector<std::uint64_t>& terms);

/// Stored state with a term, a vote and one entry per element of `entry_terms`.
raft::stored_state stored_of(std::uint64_t term, replica_id voted_for,
                             const std::vector<std::uint64_t>& entry_terms = {});

/// Runs replica 0. Writes complete immediately if `auto_persist` is set. `effects` holds the effects of the
/// last step, merged with those of the write completion.
class lone_core {
 public:
  explicit lone_core(std::size_t size = 3, const raft::options& o = {}, raft::stored_state found = {});
  lone_core(raft::configuration initial, const raft::options& o, raft::stored_state found = {});

  raft::core* operator->() { return &core_; }
  raft::core& operator*() { return core_; }
  instant now() const { return now_; }

  const raft::effects& step(raft::input in);
  const raft::effects& hear(std::size_t from, peer_message m);
  /// Advances the clock without firing deadlines.
  void pass(duration d) { now_ = now_ + d; }
  /// Advances the clock to the next deadline, and fires it.
  const raft::effects& time_out();
  const raft::effects& propose(const std::string& value, std::size_t bytes = 100);

  /// Wins the pre-vote, and becomes a candidate.
  void campaign();
  /// Wins an election, and has all followers acknowledge the no-op.
  void lead();
  /// Each follower in `from` accepts its latest append. `effects` holds the merged result.
  void accept(const std::vector<std::size_t>& from);

  /// The messages of one type that the last step sent to a replica, including those that wait for storage.
  template <class Message>
  std::vector<Message> sent(std::size_t to) const {
    std::vector<Message> result;
    for (const auto* list : {&last.send_now, &last.send_once_stored})
      for (const auto& m : *list)
        if (const auto* found = std::get_if<Message>(&m.message); found && m.to == id_of(to))
          result.push_back(*found);
    return result;
  }
  /// Like sent(), but requires exactly one message.
  template <class Message>
  Message answer(std::size_t to) const {
    auto found = sent<Message>(to);
    REQUIRE(found.size() == 1);
    return found.front();
  }
  /// How many messages the last step sent.
  std::size_t sent() const { return last.send_now.size() + last.send_once_stored.size(); }
  /// Requires that the core is leader.
  const raft::progress& progress_of(std::size_t number) const;

  raft::effects last;
  bool stores = true;

 private:
  instant now_{10s};
  raft::core core_;
  std::map<replica_id, append_request> last_append_;
};

} // namespace troupe::test
