#pragma once
// Parses Jepsen's list-append histories (docs/histories.md).

#include "testkit/check/transactions/history.hpp"

namespace troupe::transactions {

/// Whether the first client operation in `text` is a transaction.
bool is_list_append(std::string_view text);

/// Throws history::read_error if the input is malformed, has no transactions, or appends the same element to
/// a key twice, which would make its writer ambiguous.
list_append_history read(std::string_view text);

} // namespace troupe::transactions
