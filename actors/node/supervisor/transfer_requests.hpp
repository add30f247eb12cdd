#pragma once
// Completes a node's calls of `transfer_leadership`. The leader decides, and the caller's node waits until it
// knows the next leader.

#include "actors/node/supervisor/admission.hpp"
#include "actors/node/supervisor/node_view.hpp"

#include <map>

namespace troupe::actors {

/// It has no clock and no socket. Call `poll` after any other function, when the leader changes, and several
/// times per second.
class transfer_requests {
 public:
  void add(const submission& call) {
    pending_.emplace(call.ticket,
                     pending_transfer{call.caller, std::get<transfer_call>(call.call).to, call.deadline});
  }
  void on_declined(const transfer_declined& response, instant now);
  /// The requests to the leader, or its responses, may have been lost.
  void on_loss();
  /// Answers the calls that are complete, or whose time is up.
  /// @param leader  its name; empty if this node knows none
  void answer_finished(const std::string& leader, instant now);
  /// Does the same, and returns the requests for the leader.
  std::vector<transfer_request> poll(const std::string& leader, term_number term, instant now);

 private:
  struct pending_transfer {
    caller_ptr caller;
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

/// The leader's verdict on a transfer. The reason is empty if the member may lead.
/// @param name  if it is empty, Raft chooses among those that may
transfer_declined check_transfer(const std::string& name, const node_view& leader, const admission& reach);

} // namespace troupe::actors
