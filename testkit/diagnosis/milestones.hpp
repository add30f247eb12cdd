#pragma once
// Says how far an unfinished replica has come.

#include "testkit/diagnosis/protocol.hpp"

namespace troupe::diagnosis {

/// A step from the course's starter code to a whole replica.
struct milestone {
  std::string_view name; ///< a noun, such as "votes"
  std::string_view task; ///< what to build, in whole sentences
  bool is_reached = false;
};

/// All milestones, in the order in which they are best built.
std::vector<milestone> find_milestones(const std::vector<const transcript*>& runs, const protocol& known);

} // namespace troupe::diagnosis
