#pragma once
// Decides which form an entry's data has in JSON. Private to actors/json.

#include "protocol/encoding.hpp"
#include "protocol/request_entry.hpp"
#include "protocol/utf8.hpp"

#include <algorithm>

namespace troupe::json {

/// The request in `data`, if that holds nothing else, and JSON strings can represent it. Every request of a
/// JSON client qualifies.
inline std::optional<client_request> as_text_request(const raft::entry_data& data) {
  auto request = decode_request(data);
  if (!request || encoding::encoded_size(*request) != data.view().size() || !is_utf8(request->id.client) ||
      !is_utf8(request->id.mid) || !std::ranges::all_of(request->command.args(), is_utf8))
    return std::nullopt;
  return request;
}

} // namespace troupe::json
