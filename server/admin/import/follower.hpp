#pragma once
// Applies the source's replication stream to the target.

#include "server/admin/import/omissions.hpp"
#include "server/admin/import/progress.hpp"
#include "server/admin/import/replica_link.hpp"
#include "server/admin/import/source_reader.hpp"
#include "server/admin/import/target_writer.hpp"

namespace troupe::admin {

/// Replays each command, and copies a key again where that was not enough. The target has the source's expiry
/// times throughout, so the cut-over has nothing to do but catch up. All functions throw a std::runtime_error
/// if the target fails or the stream ends.
class follower {
 public:
  struct context {
    replica_link& link;
    command_stream& stream;
    source_reader& source;
    target_writer& target;
    stale_keys& stale;
    omission_log& omissions;
    bool is_target_shared; ///< the target has other data, which FLUSHALL and the like must not touch
    /// The source's address if it is one of several masters, whose followers take turns; otherwise empty.
    std::string cluster_master;
  };

  explicit follower(const context& parts);

  /// Applies what has arrived, or waits for a moment.
  void step();
  /// Catches up with the sources. Returns one of their latest writes if they do not become quiet.
  static std::optional<replicated_command> cut_over(std::span<follower> followers);

 private:
  struct pending_command {
    replayed_command replayed;
    std::optional<std::size_t> position; ///< among the commands that are sent, if it is one of them
  };

  /// Returns whether the source has had no write since the last call, and no key is stale.
  bool catch_up();
  void replay_some(std::uint64_t limit);
  /// Sends the stream up to the first end of a command at or after `offset`.
  void replay_until(std::uint64_t offset);
  void accept(replicated_command command);
  void check_support(const replicated_command& command) const;
  void enqueue(const replicated_command& command);
  void commit();
  void record(std::vector<pending_command>& transaction, const target_writer::rejections& errors);

  void copy_stale_keys_if_due();
  std::vector<key_reading> read_stale_keys();
  void copy(const std::vector<key_reading>& readings);
  void copy_value(const key_reading& reading);
  void copy_metadata(const key_reading& reading);
  void give_up(const key_name& name, const std::string& reason);

  void check_history(const replication_position& position) const;
  void report_lag();

  context parts_;
  /// At least what the target's clock is ahead of ours.
  std::chrono::milliseconds target_clock_lead_;
  bool is_in_transaction_ = false;
  std::vector<replicated_command> unsent_;  ///< the current transaction, or the chunks of one command
  std::vector<pending_command> unrecorded_; ///< the same, and those that the target cannot execute
  std::optional<replicated_command> last_write_;
  steady::time_point next_copy_;
  std::uint64_t applied_commands_ = 0;
  std::uint64_t copied_keys_ = 0;
  progress progress_;
};

/// The error for a source whose slots move during an import.
std::runtime_error resharding_error();

/// Reads the stream up to `end` without applying it, and returns the first command that changes data. The
/// deletion of what has expired does not count.
/// @param expiries  as of the stream's current offset
std::optional<replicated_command> find_write(replica_link& link, command_stream& stream, std::uint64_t end,
                                             const expiry_table& expiries);

} // namespace troupe::admin
