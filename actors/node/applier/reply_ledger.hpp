#pragma once
// The replicated hashes of what the state machine's `apply` has returned. docs/design/node.md explains how
// the members compare them.

#include "protocol/node_messages.hpp"
#include "protocol/raft/entry.hpp"

namespace troupe::actors {

/// The entries after `after`, up to `last`.
struct index_range {
  log_index after, last;
  bool operator==(const index_range&) const = default;
  TROUPE_FIELDS("index_range", after, last);
};

/// Marks divide the log into ranges, and each range has a hash of its own. A mark takes effect only when the
/// previous one has its record, so every range is compared.
class reply_ledger {
 public:
  /// A disagreement is forgotten at the first agreement that comes so much later.
  static constexpr std::chrono::milliseconds disagreement_memory = std::chrono::minutes(1);

  /// For a state that was stored without hashes. It hashes nothing before the next mark, which is due.
  static reply_ledger without_hashes();

  void on_reply(log_index index, std::string_view reply);
  void on_mark(const reply_mark& mark, log_index index);
  /// Returns the range if this state's hash differs from the recorded one.
  std::optional<index_range> on_record(const reply_record& record, wall_time time);

  const reply_hashes& hashes() const { return hashes_; }
  /// The last range on which no majority has agreed, if that was lately.
  const std::optional<index_range>& disagreement() const { return disagreement_; }

  template <class Self, class Visit>
  static constexpr void fields(Visit&& visit) {
    visit("is_hashing", &Self::is_hashing_);
    visit("hashes", &Self::hashes_);
    visit("disagreement", &Self::disagreement_);
    visit("disagreed_at", &Self::disagreed_at_);
  }
  static constexpr std::string_view type_name = "reply_ledger";

 private:
  bool is_hashing_ = true;
  reply_hashes hashes_;
  std::optional<index_range> disagreement_;
  wall_time disagreed_at_;
};

} // namespace troupe::actors
