#pragma once
// What a test framework can tell the clusters. doctest_fixture.hpp does that for doctest.

#include <string>

namespace troupe::testkit {

/// Names the test that this thread runs, for the files in `TROUPE_TRACE_DIR` and for replay commands.
/// @param selector  the argument with which the program runs only that test
void set_current_test(std::string name, std::string selector);

/// Records a failure as a violation in the traces of the clusters that this thread has created.
void trace_test_failure(const std::string& text);

} // namespace troupe::testkit
