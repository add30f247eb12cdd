#pragma once

namespace troupe {

/// Combines lambdas into one visitor for `std::visit`.
template <class... Functions>
struct overloaded : Functions... {
  using Functions::operator()...;
};
template <class... Functions>
overloaded(Functions...) -> overloaded<Functions...>;

} // namespace troupe
