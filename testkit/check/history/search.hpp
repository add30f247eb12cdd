#pragma once
// Searches for a linearization of one key's operations. This is an iterative version of the algorithm of Wing
// and Gong (1993, "Testing and verifying concurrent objects") with the cache of Lowe (2017, "Testing for
// linearizability") and six pruning rules.
//
// The frontier is the earliest return among the remaining steps. A step is enabled if it was called before
// the frontier. Linearizing a step unlinks its call and return from the event list; backtracking relinks
// them. A value is dead if no remaining step observes it or an extension of it.
//
// Each rule is given with the reason why it is safe. Let S be a shortest linearization of the remaining
// steps.
// - Rule 1: A legal read-only step is linearized immediately. S stays valid with that step moved to the
//   front.
// - Rule 2: Among enabled steps with the same effect, only the one that returns first is tried (pending steps
//   come last, in call order). If S starts with another, swap the two. An optional step never replaces a
//   required one. Without mismatch steps, all steps that set a dead value have the same effect: only appends
//   are legal until the next set.
// - Rule 3: A pending step is tried only if a possible successor depends on the value it writes. Otherwise S
//   would be valid and shorter without it. (Skipping an optional step has no effect, so S can do that first.)
//   An append depends on the value only if the value is not dead, or if there are mismatch steps, which might
//   reject the result of appending to another value.
// - Rule 4: A configuration is pruned if a visited one differs only in having linearized fewer pending steps.
//   S is valid for that one too (see configuration_cache.hpp).
// - Rule 5: A step is not tried if it makes a value unreachable that a remaining step must observe: the
//   current value, an extension of it, or one that needs the step's suffix. Then no S exists (see
//   lookahead.hpp).
// - Rule 6: If the current value is dead, a set is linearized immediately if all observers of its value are
//   enabled reads, which follow by rule 1. S stays valid with these steps moved to the front: both there and
//   at their old position, only appends are legal until the next set. The rule is disabled if there are
//   mismatch steps, which might rely on the set at its old position. Dead values behave like the unobservable
//   value, and are normalized to it.
//
// Enabled steps are tried in order of return, which is often the order in which they took effect.
//
// Completeness: suppose that the search fails although some visited configuration has a linearization, and
// pick the one with the shortest. Its first step leads to a configuration with a shorter linearization, which
// was either visited or pruned in favour of one whose linearization is no longer. Both contradict the choice.

#include "testkit/check/history/budget.hpp"
#include "testkit/check/history/configuration_cache.hpp"
#include "testkit/check/history/key_history.hpp"
#include "testkit/check/history/lookahead.hpp"

#include <utility>

namespace troupe::history {

enum class search_result { linearizable, not_linearizable, out_of_time, out_of_memory };

class search {
 public:
  search(key_history& history, budget& search_budget);

  search_result run();
  /// After `not_linearizable`: the position of a return before which the history is linearizable. Because of
  /// rule 5, it may not be the last such position.
  std::uint32_t furthest() const { return furthest_; }
  /// After `linearizable`: operation indices in linearization order. Skipped optional operations appear at
  /// arbitrary positions.
  std::vector<std::uint32_t> order() const;

 private:
  /// The state to restore when backtracking, and the next alternative to try.
  struct choice_point {
    std::size_t depth = 0; ///< size of linearized_
    value_id value = 0;    ///< register value
    std::uint32_t frontier = 0;
    std::uint32_t cursor = 0; ///< return position of the last step tried; head_ once all have been tried
    std::uint32_t next_pending = 0; ///< next pending step to try after that
    bool mismatch_enabled = false;  ///< whether an enabled mismatch step needs a different value
  };
  struct links {
    std::uint32_t prev = 0;
    std::uint32_t next = 0;
  };
  static constexpr std::uint32_t pending_flag = 0x80000000;

  void propagate();
  void linearize_reads();
  bool linearize_forced_set();
  std::int32_t count_enabled_reads(value_id value) const;
  bool is_dead(value_id value) const {
    return !history_.has_mismatch && lookahead_.observer_count(value) == 0;
  }
  void find_alternatives(std::uint32_t cursor);
  bool advance(choice_point& point);
  bool try_event(std::uint32_t pos);
  bool try_pending(std::uint32_t index, bool needs_change);
  void linearize(std::uint32_t index);
  void backtrack(std::size_t count);
  bool mark_visited();

  void unlink(std::uint32_t pos);
  void relink(std::uint32_t pos);
  value_id next_value(const step& candidate);
  bool has_earlier_equivalent(const step& candidate) const;
  bool has_equivalent(std::uint32_t index) const;
  bool mismatch_enabled() const;
  bool has_dependent(std::uint32_t index, value_id written) const;
  step& step_of(std::uint32_t index) {
    return (index & pending_flag) != 0 ? history_.pending_steps[index & ~pending_flag]
                                       : history_.steps[index];
  }
  template <class Condition>
  bool any_enabled(Condition condition) const;

  bool is_complete() const { return list_[head_].next == head_; }
  bool is_linearized(std::uint32_t pending_index) const {
    return (pending_bits()[pending_index / 64] >> pending_index % 64U & 1U) != 0;
  }
  std::uint64_t* pending_bits() { return &configuration_[1 + slot_words_]; }
  const std::uint64_t* pending_bits() const { return &configuration_[1 + slot_words_]; }

  key_history& history_;
  budget& budget_;
  std::uint32_t head_;
  std::size_t slot_words_;
  std::size_t pending_words_;
  std::vector<links> list_; ///< circular event list, indexed by position; the last node is the sentinel
  /// One word for frontier and value, then the slot bits, then the bitset of pending steps. Linearizing a
  /// step toggles its slot bit. All steps that return before the frontier are linearized, so the frontier and
  /// the slot bits identify the linearized set.
  std::vector<std::uint64_t> configuration_;
  configuration_cache visited_;
  lookahead lookahead_;
  std::vector<std::pair<std::uint32_t, std::uint32_t>> alternatives_; ///< (return, call) positions
  std::vector<std::uint32_t> linearized_; ///< step indices; `pending_flag` marks pending steps
  std::vector<choice_point> choices_;
  value_id value_;
  std::uint32_t frontier_ = 0; ///< position of the earliest remaining return
  std::uint32_t furthest_ = 0;
};

} // namespace troupe::history
