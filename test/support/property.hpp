#pragma once
// Runs RapidCheck properties inside doctest cases.

#include <doctest/doctest.h>
#include <functional>
#include <rapidcheck.h>
#include <string>

namespace troupe::test {

/// Checks a property on 100 generated cases. Prints the replay command on failure.
void check_property(const std::string& description, const std::function<void()>& property);

} // namespace troupe::test
