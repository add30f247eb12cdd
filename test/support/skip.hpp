#pragma once
#include <string>

namespace troupe::test {

/// Marks the current test case as skipped, because the machine lacks something that it needs. The caller must
/// then return. A test case that has also failed counts as failed.
void skip_test(const std::string& reason);

} // namespace troupe::test
