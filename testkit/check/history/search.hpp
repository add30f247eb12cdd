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
#include "testkit/check/history/configurations.hpp"
#include "testkit/check/history/key_history.hpp"
#include "testkit/check/history/prospects.hpp"

#include <utility>

namespace troupe::history {

enum class search_end { explained, impossible, out_of_time, out_of_memory };

class search {
 public:
  search(key_history& history, budget& costs);

  search_end run();
  /// After `not_linearizable`: the position of a return before which the history is linearizable. Because of
  /// rule 5, it may not be the last such position.
  std::uint32_t furthest() const { return furthest_; }
  /// After `linearizable`: operation indices in linearization order. Skipped optional operations appear at
  /// arbitrary positions.
  std::vector<std::uint32_t> order() const;

 private:
  /// The state to restore when backtracking, and the next alternative to try.
  struct choice {
    std::size_t taken = 0; ///< size of linearized_
    value_id value = 0;    ///< register value
    std::uint32_t frontier = 0;
    std::uint32_t cursor = 0; ///< return position of the last step tried; head_ once all have been tried
    std::uint32_t open = 0;   ///< next pending step to try after that
    bool avoided = false;     ///< whether an enabled mismatch step needs a different value
  };
  struct links {
    std::uint32_t before = 0;
    std::uint32_t after = 0;
  };
  static constexpr std::uint32_t is_open = 0x80000000;

  void settle();
  void take_fitting();
  bool take_forgotten();
  std::int32_t readers_at_hand(value_id value) const;
  bool unwanted(value_id value) const { return !history_.avoids && prospects_.wanted(value) == 0; }
  void find_alternatives(std::uint32_t behind);
  bool advance(choice& c);
  bool try_event(std::uint32_t place);
  bool try_open(std::uint32_t number, bool avoided);
  void take(std::uint32_t number);
  void take_back(std::size_t count);
  bool is_new();

  void unlink(std::uint32_t place);
  void relink(std::uint32_t place);
  value_id after(const step& s);
  bool earlier_twin(const step& s) const;
  bool has_twin(std::uint32_t number) const;
  bool avoided() const;
  bool noticed(std::uint32_t number, value_id made) const;
  step& step_of(std::uint32_t taken) {
    return (taken & is_open) != 0 ? history_.open_steps[taken & ~is_open] : history_.steps[taken];
  }
  template <class Condition>
  bool any_callable(Condition condition) const;

  bool ended() const { return list_[head_].after == head_; }
  bool is_taken(std::uint32_t open) const { return (open_taken()[open / 64] >> open % 64U & 1U) != 0; }
  std::uint64_t* open_taken() { return &configuration_[1 + slot_words_]; }
  const std::uint64_t* open_taken() const { return &configuration_[1 + slot_words_]; }

  key_history& history_;
  budget& costs_;
  std::uint32_t head_;
  std::size_t slot_words_;
  std::size_t open_words_;
  std::vector<links> list_; ///< circular event list, indexed by position; the last node is the sentinel
  /// One word for frontier and value, then the slot bits, then the bitset of pending steps. Linearizing a
  /// step toggles its slot bit. All steps that return before the frontier are linearized, so the frontier and
  /// the slot bits identify the linearized set.
  std::vector<std::uint64_t> configuration_;
  configurations seen_;
  prospects prospects_;
  std::vector<std::pair<std::uint32_t, std::uint32_t>> alternatives_; ///< (return, call) positions
  std::vector<std::uint32_t> taken_; ///< step indices; `pending_flag` marks pending steps
  std::vector<choice> choices_;
  value_id value_;
  std::uint32_t frontier_ = 0; ///< position of the earliest remaining return
  std::uint32_t furthest_ = 0;
};

} // namespace troupe::history
