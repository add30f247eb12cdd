#pragma once
// Commands that a script calls.

#include "store/call.hpp"
#include "store/command_info.hpp"
#include "store/oom.hpp"

#include <vector>

namespace troupe::kv {

/// Carries out the commands of one script, and can take back what they have written.
class script_call {
 public:
  /// @param may_write  whether the script may: else its writes are errors
  script_call(const call& c, bool may_write, oom_policy policy)
      : all_(c.all()), database_(c.database_number()), may_write_(may_write),
        denies_growth_(all_.is_out_of_memory && policy != oom_policy::allow), is_replicated_(c.may_write()),
        budget_(c.budget()), initial_version_(all_.around.last_version) {}
  ~script_call();
  script_call(const script_call&) = delete;
  script_call& operator=(const script_call&) = delete;

  /// Returns what it has cost, in steps; see script/meter.hpp.
  std::uint64_t carry_out(word_span words, reply& out);
  /// As if the script had never run.
  void undo();
  /// The error of the replicated limit that stopped the script. Empty if none did.
  const std::string& limit_error() const { return limit_error_; }

  /// For the commands that exist only for the connection of a script.
  void select(std::size_t database) { database_ = database; }
  std::int64_t unix_time_ms() const { return all_.around.offset.to_unix(all_.around.now); }

 private:
  void remember();
  /// These throw a `refusal` if a replicated limit is exceeded.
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
  std::vector<database> before_; ///< the first write; shares all with the present that has not changed
};

/// Refuses a number of keys at c[2] that can't be.
void check_number_of_keys(const call& c);
/// Runs a script or function with `numkeys [key ...] [arg ...]`, which begins at c[2]. What it wrote is taken
/// back if it needs more than it may have. Precondition: the number of keys is right.
/// @param what  its name and body, and which function
void run_script(call& c, script::job what, bool may_write, oom_policy policy);

} // namespace troupe::kv
