#include "protocol/request_entry.hpp"

#include "protocol/encoding.hpp"

namespace troupe {

raft::entry_data encode_request(const client_request& request) { return encoding::to_entry_data(request); }

std::optional<client_request> decode_request(const raft::entry_data& data) {
  encoding::reader in(data.view());
  std::optional<client_request> request;
  encoding::serializer<client_request>::read(in, request.emplace());
  if (!in.is_at_end() || request->command.empty())
    request.reset();
  return request;
}

std::optional<client_request> decode_request(const raft::entry& entry) {
  const auto* const data = std::get_if<raft::entry_data>(&entry.payload);
  return data ? decode_request(*data) : std::nullopt;
}

} // namespace troupe
