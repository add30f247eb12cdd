#pragma once
// Completes a node's calls of `transfer_leadership`. The leader decides, and the caller's node waits until it
// knows the next leader.

#include "actors/node/submission.hpp"

#include <map>

namespace troupe::actors {

/// It has no clock and no socket. Call `poll` after any other function, when the leader changes, and several
/// times per second.
class transfer_requests {
 public:
  struct output {
    std::vector<transfer_request> requests; ///< for the leader
    std::vector<std::pair<request_ticket, reply>> replies;
  };

  bool empty() const { return pending_.empty(); }
  void add(const submission& call) {
    pending_.emplace(call.ticket, pending_transfer{call.transferee.value(), call.deadline});
  }
  void on_declined(const transfer_declined& response, instant now);
  /// The requests to the leader, or its responses, may have been lost.
  void on_loss();
  /// @param leader  its name; empty if this node knows none
  output poll(const std::string& leader, term_number term, instant now);

 private:
  struct pending_transfer {
    std::string to;
    instant deadline;
    std::string first_leader{}; ///< that was asked
    term_number asked_in{};     ///< the term of the request that is outstanding; 0 if none is
    bool may_have_begun = false;
    instant ask_at{};
    instant first_declined_at = never;
    int refusals = 0;
    std::optional<reply> refusal{}; ///< the latest
    std::optional<reply> result{};
  };

  static std::optional<reply> result_of(const pending_transfer& transfer, const std::string& leader,
                                        instant now);

  std::map<request_ticket, pending_transfer> pending_;
};

} // namespace troupe::actors
