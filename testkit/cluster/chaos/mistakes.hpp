#pragma once
// Chaos runs in which the new program has changed `apply` without a guard. No `ok` may be contradicted, and
// the cluster must come back.
//
// The runs keep within the limits of docs/design/node.md: a crash spares the notes of the replies, as when
// only the process is killed, and a second voter gets a program only after the first has been ready with it.

#include "testkit/cluster/node/node_cluster.hpp"

namespace troupe::testkit::chaos {

struct node_schedule;

/// Gives the plan its two programs, and some requests that they execute differently. Call after
/// `add_upgrades`.
void add_mistake(node_schedule& plan);

class mistake_operator {
 public:
  /// @param cluster  must outlive this object
  explicit mistake_operator(node_cluster& cluster);
  mistake_operator(const mistake_operator&) = delete;
  mistake_operator& operator=(const mistake_operator&) = delete;

  /// Whether the machine may get this program now. If so, the caller must install it.
  bool begins_install(replica_id id, std::size_t program);
  /// In a cluster without faults: goes back to the previous program. If a majority has run the new one, and
  /// may have answered with it, it also tries that. Returns the violations.
  std::vector<std::string> bring_back();
  /// Returns a violation if two `ok`s contradict each other.
  std::vector<std::string> check_replies() const;

 private:
  bool has_majority_run_new_program() const;
  std::vector<replica_id> members_that_are_not(node_phase phase) const;
  bool serves_with(std::size_t program, bool replaces_disks);

  node_cluster& cluster_;
  raft::configuration founders_;
  std::map<replica_id, std::size_t> served_; ///< by machine: its program, once it has been ready with that
  std::set<replica_id> never_upgraded_;
};

} // namespace troupe::testkit::chaos
