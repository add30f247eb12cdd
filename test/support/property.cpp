#include "test/support/property.hpp"

#include "test/support/filter.hpp"

namespace troupe::test {

void check_property(const std::string& description, const std::function<void()>& property) {
  const bool holds = rc::check(description, property);
  const auto* options = doctest::getContextOptions();
  CHECK_MESSAGE(holds,
                description << "\nreplay: RC_PARAMS=\"seed=" << rc::detail::configuration().testParams.seed
                            << "\" " << options->binary_name << " -tc=\"" << current_test_filter() << "\"");
}

} // namespace troupe::test
