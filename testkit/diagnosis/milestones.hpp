#pragma once
// Says how far an unfinished replica has come.

#include "testkit/diagnosis/protocol.hpp"

namespace troupe::diagnosis {

/// A step from the course's starter code to a whole replica.
struct milestone {
  std::string_view name; ///< a noun, such as "votes"
  std::string_view task; ///< what to build, in whole sentences
  bool is_reached = false;
  bool may_be_unrecognized = false; ///< whether a message of an unknown role could reach it
};

/// The milestones, in the order in which they are best built. One whose messages the replica seems to have is
/// left out if they were not recognized; see `protocol::doubts`.
std::vector<milestone> find_milestones(const std::vector<const transcript*>& runs, const protocol& known);

} // namespace troupe::diagnosis
