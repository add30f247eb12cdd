#include "protocol/request_entry.hpp"

#include "protocol/encoding.hpp"

namespace troupe {

namespace {

struct session_entry {
  /// A request begins with the length of its client's name, which cannot be this.
  static constexpr std::uint32_t not_a_request = UINT32_MAX;
  std::uint32_t marker = not_a_request;
  open_session request;
  TROUPE_FIELDS("session_entry", marker, request);
};

} // namespace

raft::entry_data encode_request(const client_request& request) { return encoding::to_entry_data(request); }

raft::entry_data encode_node_request(const node_request& request) {
  return request.sequence ? encoding::to_entry_data(request) : encode_request({request.id, request.command});
}

std::optional<node_request> decode_node_request(const raft::entry_data& data) {
  encoding::reader in(data.view());
  std::optional<node_request> request(std::in_place);
  encoding::serializer<request_id>::read(in, request->id);
  encoding::serializer<command>::read(in, request->command);
  const bool must_have_sequence = !in.is_at_end();
  if (must_have_sequence)
    encoding::serializer<std::optional<write_sequence>>::read(in, request->sequence);
  if (!in.is_at_end() || request->command.empty() || request->sequence.has_value() != must_have_sequence)
    request.reset();
  return request;
}

std::optional<client_request> decode_request(const raft::entry_data& data) {
  auto request = decode_node_request(data);
  if (!request)
    return std::nullopt;
  return client_request{std::move(request->id), std::move(request->command)};
}

std::optional<node_request> decode_node_request(const raft::entry& entry) {
  const auto* const data = std::get_if<raft::entry_data>(&entry.payload);
  return data ? decode_node_request(*data) : std::nullopt;
}

std::optional<client_request> decode_request(const raft::entry& entry) {
  const auto* const data = std::get_if<raft::entry_data>(&entry.payload);
  return data ? decode_request(*data) : std::nullopt;
}

raft::entry_data encode_open_session(const open_session& request) {
  return encoding::to_entry_data(session_entry{.request = request});
}

std::optional<open_session> decode_open_session(const raft::entry_data& data) {
  encoding::reader in(data.view());
  session_entry entry;
  encoding::serializer<session_entry>::read(in, entry);
  if (!in.is_at_end() || entry.marker != session_entry::not_a_request)
    return std::nullopt;
  return entry.request;
}

std::optional<open_session> decode_open_session(const raft::entry& entry) {
  const auto* const data = std::get_if<raft::entry_data>(&entry.payload);
  return data ? decode_open_session(*data) : std::nullopt;
}

} // namespace troupe
