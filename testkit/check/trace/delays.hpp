#pragma once
// Says where the time of a request has gone. `explain`, `stats` and the viewer all use it.

#include "testkit/trace/reader.hpp"

#include <map>

namespace troupe::trace {

/// A request and its first `ok` reply.
struct answered_request {
  std::string client, mid;
  /// The client's send, a node's `submitted`, or the first receipt by a replica.
  const trace_record* request = nullptr;
  /// In which a router has last received it before the reply. Null if the trace has no actors.
  const trace_record* receipt = nullptr;
  /// In which its own node has got its committed entry, or has passed it to the applier as a read.
  const trace_record* delivery = nullptr;
  const trace_record* reply = nullptr; ///< in which a replica sends it
  /// In which the reply reaches the node that has submitted the request; otherwise the same as `reply`.
  const trace_record* arrival = nullptr;

  std::int64_t began_at() const { return request->sent; }
  std::int64_t ended_at() const { return arrival->begin; }
};
std::vector<answered_request> answered_requests(const timeline& run);

/// A part of a request's time.
struct delay {
  /// `state_machine`, `queue` (behind other work of an actor), `wake_up` (until an idle actor ran), `sync`,
  /// `link`, `election`, `paused`, `timer`, `unexplained`, or the name of an actor for its own work.
  std::string stage;
  std::string text; ///< what has happened where, by the members' names
  std::int64_t ns = 0;
};

class delay_finder {
 public:
  /// @param run  must outlive this object
  explicit delay_finder(const timeline& run);

  /// Divides the time from `began_at` to `ended_at`. The longest part comes first.
  std::vector<delay> explain(const answered_request& request) const;
  /// The same for the causes of any record, back to a time in ns.
  std::vector<delay> explain(const trace_record& last, std::int64_t since) const;

 private:
  class walk;
  struct interval {
    std::int64_t from = 0, to = 0;
  };
  struct election {
    std::string text;
    const trace_record* resignation = nullptr; ///< in which the previous leader gave up, if it did
  };

  void find_pauses();
  void find_pauses_of_node(const std::vector<const trace_record*>& records);
  std::string name_of(const std::string& id) const;
  /// The actor that runs the state machine.
  std::string state_actor(const std::string& replica) const;
  bool is_real(const trace_record& record) const;
  const trace_record* last_handled(const std::string& replica, const std::string& actor,
                                   std::int64_t before) const;
  std::int64_t longest_silence(const std::string& replica, interval span) const;
  election describe_election(const trace_record& won, std::int64_t since) const;

  const timeline& run_;
  std::map<std::string, std::string> names_;
  /// By replica and actor, in the order of their beginnings.
  std::map<std::pair<std::string, std::string>, std::vector<const trace_record*>> handled_;
  std::multimap<std::string, interval> pauses_;
  /// The campaigns, the changes of the leader, and the ends of processes, in order.
  std::vector<const trace_record*> leadership_;
};

} // namespace troupe::trace
