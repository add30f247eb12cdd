#pragma once
// The keyspace side of redis.call.

#include "store/call.hpp"
#include "store/command_info.hpp"
#include "store/oom.hpp"

#include <vector>

namespace troupe::kv {

/// Executes the commands of one script run, and can roll back their writes.
class script_call {
 public:
  /// @param may_write  if false, write commands fail
  script_call(const call& c, bool may_write, oom_policy policy)
      : all_(c.all()), database_(c.database_number()), may_write_(may_write),
        denies_growth_(all_.is_out_of_memory && policy != oom_policy::allow), is_replicated_(c.may_write()),
        budget_(c.budget()), initial_version_(all_.around.last_version) {}
  ~script_call();
  script_call(const script_call&) = delete;
  script_call& operator=(const script_call&) = delete;

  /// Executes a command and returns its cost in steps; see lua/step_budget.hpp.
  std::uint64_t carry_out(word_span words, reply& out);
  /// Reverts all writes of the script.
  void undo();
  /// The error of the replicated limit that stopped the script. Empty if none did.
  const std::string& limit_error() const { return limit_error_; }

  /// Used by SELECT and TIME inside a script.
  void select(std::size_t database) { database_ = database; }
  std::int64_t unix_time_ms() const { return all_.around.offset.to_unix(all_.around.now); }

 private:
  void remember();
  /// These throw `command_error` if a replicated limit is exceeded.
  void execute(word_span words, reply& out);
  void execute_write(const command_info& row, word_span words, reply& out);
  std::size_t unmodified_string_bytes(std::string_view key) const;
  std::uint64_t cost_of_values(const command_info& row, word_span words) const;

  databases& all_;
  std::size_t database_;
  bool may_write_;
  bool denies_growth_; ///< commands that need memory fail
  bool is_replicated_; ///< every node runs this script
  budget& budget_;
  std::uint64_t initial_version_; ///< keys with a later version were written by this script
  std::string limit_error_;
  std::vector<database> before_; ///< copy-on-write state from before the first write
};

/// Throws `command_error` if `numkeys` (argument 2) is invalid.
void check_number_of_keys(const call& c);
/// Runs a script or function with `numkeys [key ...] [arg ...]`, starting at argument 2. Its writes are
/// rolled back if it exceeds a resource limit. Precondition: `check_numkeys` passed.
/// @param invocation  the script's name and body, and the function to call, if any
void run_script(call& c, script::job what, bool may_write, oom_policy policy);

} // namespace troupe::kv
