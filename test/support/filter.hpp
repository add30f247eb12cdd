#pragma once
#include <algorithm>
#include <doctest/doctest.h>
#include <string>

namespace troupe::test {

/// The -tc= filter that selects the current test. Commas separate filters, so they become the wildcard `?`.
inline std::string current_test_filter() {
  std::string name = doctest::getContextOptions()->currentTest->m_name;
  std::replace(name.begin(), name.end(), ',', '?');
  return name;
}

} // namespace troupe::test
