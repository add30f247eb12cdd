#pragma once
// Which transaction has to come before which.

#include "testkit/check/transactions/lists.hpp"

namespace troupe::transactions {

/// Why one transaction comes before another, the plainest reason first.
enum class relation : std::uint8_t {
  write_write, ///< the other appended later to the same list
  write_read,  ///< the other read what it appended
  read_write,  ///< it read a list to which the other had not yet appended
  real_time    ///< it had ended when the other began
};

struct dependency {
  std::uint32_t to = 0;
  relation why = relation::write_write;
  name key = 0;
  std::uint32_t place = 0; ///< how many elements the list had when the later of the two met it
};

/// The dependencies of each transaction, without those of real time. Behind the transactions there is a node
/// for each key: those who read the whole list come before it, and those who appended later come behind it.
/// So thousands of both need thousands of dependencies, not millions.
using dependencies = std::vector<std::vector<dependency>>;

/// Also notes intermediate reads and lost updates.
dependencies depend(const history_of_lists& history, const std::vector<grown_list>& lists, notebook& notes);

/// Why `from` comes before `d.to`, as a sentence about these two names.
std::string explain(const history_of_lists& history, const std::vector<grown_list>& lists, std::size_t from,
                    const dependency& d, const std::string& before, const std::string& after);

} // namespace troupe::transactions
