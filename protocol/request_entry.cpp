#include "protocol/request_entry.hpp"

#include "protocol/encoding.hpp"
#include "protocol/node_entries.hpp"

#include <utility>

namespace troupe {

namespace {

/// A request begins with the length of its client's name, which cannot be one of these.
constexpr std::uint32_t session_marker = UINT32_MAX;
constexpr std::uint32_t admission_marker = UINT32_MAX - 1;
constexpr std::uint32_t upgrade_marker = UINT32_MAX - 2;

template <class Content>
struct marked_entry {
  std::uint32_t marker = 0;
  Content content{};
  TROUPE_FIELDS("marked_entry", marker, content);
};

template <class Content>
std::optional<Content> decode_marked(const raft::entry_data& data, std::uint32_t marker) {
  encoding::reader in(data.view());
  Content content;
  if (in.raw<std::uint32_t>() != marker)
    return std::nullopt;
  encoding::serializer<Content>::read(in, content);
  return in.is_at_end() ? std::optional(std::move(content)) : std::nullopt;
}

/// The commands are `compare_states` and `remove_member NAME LAST_ID REACHABLE_ID...`.
std::optional<admin_operation> parse_version_1_operation(const command& words) {
  if (words.size() == 1 && words[0] == "compare_states")
    return compare_states{};
  if (words.size() < 3 || words[0] != "remove_member")
    return std::nullopt;
  std::vector<replica_id> ids;
  for (std::size_t word = 2; word < words.size(); ++word)
    if (const auto id = parse_replica_id(words[word]))
      ids.push_back(*id);
    else
      return std::nullopt;
  return remove_member{std::string(words[1]), ids.front(), {ids.begin() + 1, ids.end()}};
}

/// Reads what follows the sequence. Only version 1 has anything there after a command.
void read_operation(encoding::reader& in, node_request& request) {
  if (request.command.empty())
    return encoding::serializer<decltype(request.admin)>::read(in, request.admin);
  encoding::added<1, bool> is_operation;
  encoding::serializer<decltype(is_operation)>::read(in, is_operation);
  if (is_operation.value)
    request.admin.value = parse_version_1_operation(std::exchange(request.command, {}));
}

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
  if (must_have_sequence) {
    encoding::serializer<decltype(request->sequence)>::read(in, request->sequence);
    read_operation(in, *request);
  }
  if (!in.is_at_end() || !request->is_valid() || request->sequence.has_value() != must_have_sequence)
    request.reset();
  return request;
}

std::optional<client_request> decode_request(const raft::entry_data& data) {
  auto request = decode_node_request(data);
  if (!request || request->admin.value)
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

bool has_version_1_operation(const raft::entry& entry) {
  const auto request = decode_node_request(entry);
  return request && request->admin.value &&
         encode_node_request(*request).view() != std::get<raft::entry_data>(entry.payload).view();
}

raft::entry_data encode_open_session(const open_session& request) {
  return encoding::to_entry_data(marked_entry<open_session>{session_marker, request});
}

raft::entry_data encode_admit_member(const admit_member& join) {
  return encoding::to_entry_data(marked_entry<admit_member>{admission_marker, join});
}

raft::entry_data encode_upgrade_entry(const upgrade_entry& entry) {
  return encoding::to_entry_data(marked_entry<upgrade_entry>{upgrade_marker, entry});
}

std::optional<upgrade_entry> decode_upgrade_entry(const raft::entry_data& data) {
  return decode_marked<upgrade_entry>(data, upgrade_marker);
}

std::optional<upgrade_entry> decode_upgrade_entry(const raft::entry& entry) {
  const auto* const data = std::get_if<raft::entry_data>(&entry.payload);
  return data ? decode_upgrade_entry(*data) : std::nullopt;
}

std::optional<admit_member> decode_admit_member(const raft::entry_data& data) {
  return decode_marked<admit_member>(data, admission_marker);
}

std::optional<open_session> decode_open_session(const raft::entry_data& data) {
  return decode_marked<open_session>(data, session_marker);
}

std::optional<open_session> decode_open_session(const raft::entry& entry) {
  const auto* const data = std::get_if<raft::entry_data>(&entry.payload);
  return data ? decode_open_session(*data) : std::nullopt;
}

} // namespace troupe
