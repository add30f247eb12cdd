#pragma once
// The steps that many scripts share. A group is a string of letters; see provoker::is_among.

#include "testkit/diagnosis/provocation/provoker.hpp"

namespace troupe::diagnosis::steps {

using enum provoker::fate;

/// Messages that wait for a later step.
struct delayed {
  std::string name{}; ///< a plural, such as "acknowledgements"
  std::function<bool(const raft_message&)> test = [](const raft_message&) { return false; };
};

/// Whether the append may have requests of `keep_awake`, which would put its receiver ahead of a candidate.
bool may_add_idle_entries(const provoker& run, const raft_message& item);
bool involves(const raft_message& item, replica_id replica);
bool is_within(const provoker& run, const raft_message& item, std::string_view group);

/// Waits for a leader, writes the keys 1 to 3, and gives the replicas their letters.
void begin(provoker& run);
void cut_off_old_leader(provoker& run);
void cut_off_pair(provoker& run);
void heal(provoker& run);
/// Lets only the members of the group hear each other.
void connect_only(provoker& run, const std::string& group, const delayed& held = {});
void await_new_leader(provoker& run);
/// Gives only `follower` a chance to win.
void favour_follower(provoker& run, double timeouts);
/// Lets the group elect one of `candidates`, whose first appends wait for the next step.
void elect(provoker& run, const std::string& candidates, const std::string& group, const delayed& held = {});
/// Sends the leader some puts, and does not wait for its answers.
void send_puts(provoker& run, int count);
/// Lets each follower campaign in vain, and so tell where its log ends.
void reveal_logs(provoker& run);

} // namespace troupe::diagnosis::steps
