#pragma once
// Applies the source's replication stream to the target.

#include "server/app/import/comparison.hpp"
#include "server/app/import/progress.hpp"
#include "server/app/import/replica_link.hpp"
#include "server/app/import/target_writer.hpp"

namespace troupe::app::migration {

/// A replica never expires a key itself, because a command that extends its TTL may be on the way. The target
/// cannot be told to do the same, so its expiry times are later by this much until the cut-over. Meanwhile it
/// deletes expired keys and fields when the source's DEL or HDEL arrives.
inline constexpr std::chrono::hours follow_expiry_delay(24);

/// All functions throw a std::runtime_error if a command cannot be applied or the stream ends.
class follower {
 public:
  /// @param is_target_shared  the target has other data, which FLUSHALL and the like must not touch
  follower(replica_link& link, command_stream& stream, target_writer& target, bool is_target_shared)
      : link_(link), stream_(stream), target_(target), is_target_shared_(is_target_shared) {}

  /// Applies what has arrived, or waits for a moment.
  void step() { step(UINT64_MAX); }
  /// Applies the stream up to the first end of a command at or after `offset`.
  void catch_up(std::uint64_t offset);

 private:
  void step(std::uint64_t limit);
  void apply(replicated_command command);
  void commit();
  void report_lag();

  replica_link& link_;
  command_stream& stream_;
  target_writer& target_;
  bool is_target_shared_;
  bool is_in_transaction_ = false;
  std::vector<replicated_command> queued_; ///< the current transaction, or the chunks of one command
  std::uint64_t applied_commands_ = 0;
  progress progress_;
};

/// Reads the stream up to `end` without applying it, and returns the first command that changes data. The
/// deletion of what has expired does not count.
/// @param source  the data at the stream's current offset
std::optional<replicated_command> find_write(replica_link& link, command_stream& stream, std::uint64_t end,
                                             const dataset_digest& source);

} // namespace troupe::app::migration
