#pragma once
// What every router does with the log: it applies entries to a state machine, and saves the state now and
// then.

#include "actors/messages.hpp"
#include "protocol/cluster/comparison.hpp"
#include "protocol/digest.hpp"
#include "protocol/state_machine.hpp"

#include <memory>
#include <optional>
#include <string>

namespace troupe::actors {

struct saving_options {
  /// The state is saved, and the log cut, after so many bytes of entries, and after at least a quarter of the
  /// last saved state. 0: never.
  std::size_t snapshot_after_bytes = 8 << 20;
  /// How much of the state is saved at once: this takes about a quarter of a millisecond.
  std::size_t save_at_once_bytes = 128 << 10;
};

class replicated_state {
 public:
  replicated_state(std::unique_ptr<state_machine> machine, saving_options o)
      : machine_(std::move(machine)), options_(o) {}

  state_machine& machine() const { return *machine_; }
  /// The last entry that is in it; its term.
  log_index applied() const { return applied_; }
  term_number applied_term() const { return applied_term_; }

  /// Applies the next entry, and returns the answer for its client.
  /// @param needs_reply  see `occasion`
  std::string apply(const raft::entry& e, bool needs_reply = true);

  /// Replaces the state by a snapshot. Returns what is wrong with it, if it cannot be read.
  std::optional<std::string> install(const install_snapshot& s);

  /// Begins to save the state if that is due, and returns whether it did. Then call `save_some` until it
  /// returns a message for raft.
  bool begin_saving_when_due();
  /// Saves it now, to compare it with those of others. What is being saved already is given up.
  void begin_comparing();
  /// Saves a piece. Returns nothing while pieces are left, or if another state was installed meanwhile.
  std::optional<state_saved> save_some();
  bool is_saving() const { return saving_.has_value(); }
  /// Of the state that was saved last to be compared. Index 0: none was.
  const nodes::state_digest& compared() const { return compared_; }
  void discard_digest() { compared_ = {}; }

 private:
  std::string carry_out(const raft::entry& e, bool needs_reply);
  void begin_saving();

  struct saving {
    log_index last_index;       ///< the last entry in the state that is written down
    std::uint64_t keep_entries; ///< in the log: about a quarter of `snapshot_after_bytes`
    std::string text;           ///< as far as it is
    std::optional<digest> sum;  ///< of that, if it is to be compared
  };

  std::unique_ptr<state_machine> machine_;
  saving_options options_;
  log_index applied_;
  term_number applied_term_;
  log_index saved_up_to_;
  std::size_t applied_bytes_ = 0; ///< since then
  std::size_t saved_bytes_ = 0;   ///< how long its text was then
  std::optional<saving> saving_;
  nodes::state_digest compared_;
};

} // namespace troupe::actors
