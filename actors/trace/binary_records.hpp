#pragma once
// Steps through the binary records that a recorder passes to its sink.

#include "actors/trace/recorder.hpp"

#include <cstring>

namespace troupe::trace {

/// The header of the first record.
inline record_header peek_header(std::string_view records) {
  record_header head;
  std::memcpy(&head, records.data(), sizeof head);
  return head;
}

} // namespace troupe::trace
