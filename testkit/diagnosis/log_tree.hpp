#pragma once
// All logs of a run, as paths in one tree. Private to this folder.
//
// A winner's request for votes says where its log ends, and so where its term branches off:
//
//     index    1   2   3   4   5
//     term 1   o---o---o---o        the leader of term 2 was elected with entry 2 of term 1,
//     term 2        \--o---o        and that of term 3 with entry 3 of term 2
//     term 3            \--o---o

#include "testkit/diagnosis/raft_run.hpp"

namespace troupe::diagnosis {

/// An entry, or the log that ends with it. The default is the empty log. The order is that of 5.4.1.
struct log_entry {
  auto operator<=>(const log_entry&) const = default;

  std::int64_t term = -1;
  std::int64_t index = 0; ///< from 1
};

/// The part of its leader's log that an append has: the entries after `prev`, up to and including `end`.
struct append_span {
  auto operator<=>(const append_span&) const = default;

  std::int64_t term = 0; ///< of the leader
  std::int64_t prev = 0;
  std::int64_t end = 0;
};

class log_tree {
 public:
  /// Many replicas have special values for an empty log, such as the index of the first entry. So nothing is
  /// concluded about earlier entries, or from an append that seems to begin with the first.
  static constexpr std::int64_t first_sure_index = 3;

  struct branch {
    const candidacy* leader;
    log_entry base;       ///< the leader's last entry when it was elected
    std::int64_t top = 0; ///< the highest index that it is known to have had
  };

  /// What a leader has sent as an entry.
  struct content {
    log_entry entry;
    put_index put;
    const raft_message* append; ///< the first one with it
  };

  /// The run must outlive the tree.
  explicit log_tree(const raft_run& run);

  /// The index as the replica counts it in the previous index of its appends. All reports use that.
  std::int64_t own_index(std::int64_t index) const;
  /// `entry 7 of term 2`, with the replica's own index.
  std::string name_of(const log_entry& entry) const;

  /// The entry at this index in the log of this term's leader. Precondition: the term has a branch.
  log_entry entry_at(std::int64_t term, std::int64_t index) const;
  /// Whether the leader of the entry's term can have appended it.
  bool can_exist(const log_entry& entry) const;
  /// Whether the log that ends with `last` has the entry. Precondition: `last` can exist.
  bool contains(const log_entry& last, const log_entry& entry) const;
  /// The last entry that two logs have in common. Precondition: both can exist.
  log_entry last_shared(log_entry a, log_entry b) const;
  /// Where a candidate says that its log ends.
  std::optional<log_entry> last_entry_of(const raft_message& request) const;
  /// Returns nullopt for a heartbeat, and for a message that cannot be read as an append of a known leader.
  std::optional<append_span> span_of(const raft_message& append) const;
  /// The term with a branch that the replica led at that time.
  std::optional<std::int64_t> term_led_by(replica_id replica, instant time) const;
  /// The indexes of the put in the log of this term's leader, in rising order.
  std::vector<std::int64_t> indexes_of(put_index put, std::int64_t term) const;

  std::map<std::int64_t, branch> branches; ///< by term
  std::map<log_entry, content> contents;
  /// When the logs ceased to be such a tree, for example because a term had two leaders. The members above
  /// describe the time before.
  instant valid_until = never;
  /// The reason, if a leader has sent something else as an entry of `contents`.
  std::optional<content> replacement;

 private:
  bool add_branch(const raft_message& append, std::int64_t term);
  bool add_entries(const raft_message& append);

  const raft_run& run_;
  std::optional<log_entry> empty_log_; ///< as the first candidate has described it
  std::multimap<put_index, log_entry> places_;
};

} // namespace troupe::diagnosis
