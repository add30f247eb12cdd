#pragma once
// What Maelstrom's error codes say about an operation (github.com/jepsen-io/maelstrom, doc/protocol.md).

#include "testkit/check/history/history.hpp"

#include <algorithm>
#include <array>
#include <cstdint>

namespace troupe::history {

inline constexpr std::uint64_t key_does_not_exist = 20;
inline constexpr std::uint64_t precondition_failed = 22;

/// Records an error reply in the operation. A missing key is the result of a get or a cas, and a failed
/// comparison that of a cas. Any other definite error is a refusal. The codes 0 (timeout), 13 (crash) and a
/// node's own leave the completion as it is.
inline void record_maelstrom_error(operation& op, std::uint64_t code) {
  constexpr std::array<std::uint64_t, 9> definite_errors{1, 10, 11, 12, 14, 20, 21, 22, 30};
  const bool is_missing = code == key_does_not_exist && op.kind != operation_kind::put;
  if (is_missing || (code == precondition_failed && op.kind == operation_kind::cas)) {
    op.completion = completion::ok;
    op.applied = op.kind != operation_kind::cas;
    if (is_missing)
      op.result = "";
  } else if (std::ranges::find(definite_errors, code) != definite_errors.end()) {
    op.completion = completion::refused;
  }
}

} // namespace troupe::history
