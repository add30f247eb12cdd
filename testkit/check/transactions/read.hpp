#pragma once
// Histories of lists as Jepsen records them; docs/histories.md describes the format.

#include "testkit/check/transactions/history.hpp"

namespace troupe::transactions {

/// Whether the first line of a client has a transaction.
bool recognise(std::string_view text);

/// Throws history::read_error, also if there is no transaction in it, or if an element is appended twice to
/// one key: then nobody can say which of the two a client has read.
history_of_lists read(std::string_view text);

} // namespace troupe::transactions
