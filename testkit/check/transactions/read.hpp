#pragma once
// Parses Jepsen's list-append histories (docs/histories.md).

#include "testkit/check/transactions/history.hpp"

namespace troupe::transactions {

/// Whether the first client operation in `text` is a transaction.
bool recognise(std::string_view text);

/// Throws history::read_error if the input is malformed, has no transactions, or appends the same element to
/// a key twice, which would make its writer ambiguous.
history_of_lists read(std::string_view text);

} // namespace troupe::transactions
