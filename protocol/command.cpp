#include "protocol/command.hpp"

#include <stdexcept>

namespace troupe {

void command::throw_missing_argument(std::size_t index) const {
  throw std::out_of_range("a command of size " + std::to_string(size_) + " has no argument " +
                          std::to_string(index));
}

} // namespace troupe
