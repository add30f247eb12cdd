#pragma once
// What the tools and the viewer tell their user about the files of a run, in the same words.

#include "testkit/trace/reader.hpp"

namespace troupe::trace {

/// Says what the file lacks, without its path. Empty if it is whole.
std::vector<std::string> warnings_about(const recording& file);

/// Says which members have no file. Empty if all have one.
std::string warning_of_missing_files(const timeline& run);

/// `members: 0000 is a, 0001 is b`. Empty if the trace has no names.
std::string describe_members(const timeline& run);

} // namespace troupe::trace
