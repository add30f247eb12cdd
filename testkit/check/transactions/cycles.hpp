#pragma once
// Transactions that would have to come before themselves.

#include "testkit/check/transactions/dependencies.hpp"

#include <functional>

namespace troupe::transactions {

struct link {
  std::size_t from = 0;
  dependency by;
};

/// Each link leads to the next, and the last to the first.
using cycle = std::vector<link>;

struct found_cycles {
  std::vector<cycle> all;
  bool are_smallest = true; ///< false if the time was over before all were looked at
};

/// The smallest cycle of the plainest kind that there is: of writes alone; of writes and reads of them; or of
/// any dependencies. In front of it one with real time, if there is a smaller one. None at all means that the
/// history is strictly serializable, as far as the order of transactions goes.
/// @param is_over  asked now and then, once there is a cycle: whether to stop looking for a smaller one
found_cycles find_cycles(const history_of_lists& history, const dependencies& all,
                         const std::function<bool()>& is_over);

/// G0, G1c, G-single or G2-item (Adya 1999; the paper on Elle), with -realtime if it needs real time.
std::string name_of(const cycle& c);

} // namespace troupe::transactions
