#pragma once
// Completes a node's calls of `remove_member` and `compare_states`. Each begins as an administrative
// operation, which the forwarder treats like a write, and then waits for more than its reply.

#include "actors/node/applier/node_members.hpp"
#include "actors/node/submission.hpp"
#include "actors/node/types.hpp"

namespace troupe::actors {

/// It has no clock and no socket. Call `poll` after any other function, and once per second.
class admin_requests {
 public:
  void add(const submission& request) { pending_.insert_or_assign(request.ticket, pending_request{request}); }
  /// Takes a reply that says why there is no result.
  void on_failure(request_ticket ticket, reply failure);
  void on_result(request_ticket ticket, admin_result result);
  /// @param member  the sender's name
  void on_hash(const std::string& member, const state_hash& hash);
  /// This node is about to stop, because it has left the cluster. The reply to its own removal may be late.
  void on_own_removal(std::string_view own_name);

  /// Answers the requests that are complete, or whose time is up.
  void poll(instant now, const node_members& members, const std::string& own_name);

 private:
  struct pending_request {
    submission request;
    std::optional<reply> failure{};
    std::optional<admin_result> result{}; ///< never a rejection, which is a `failure`
    bool has_left = false;                ///< this node, which was to be removed
    std::map<std::string, std::uint64_t> hashes{};
  };

  static std::optional<reply> finish_removal(const pending_request& removal, instant now,
                                             const node_members& members);
  static std::optional<state_comparison> finish_comparison(const pending_request& comparison, instant now,
                                                           const node_members& members,
                                                           const std::string& own_name);

  std::map<request_ticket, pending_request> pending_;
};

} // namespace troupe::actors
