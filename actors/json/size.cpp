// Computes encoded sizes without encoding.

#include "actors/json/codec.hpp"
#include "actors/json/keys.hpp"
#include "actors/json/text_request.hpp"
#include "protocol/base64.hpp"

#include <array>

namespace troupe::json {
namespace {

/// The escaped size of each byte: 1, 2 as in `\n`, or 6 as in `\u0000`. A table, because this is a hot path.
constexpr auto escaped_sizes = [] {
  std::array<std::uint8_t, 256> sizes{};
  for (std::size_t ch = 0; ch < sizes.size(); ++ch)
    sizes[ch] = ch < 0x20 ? 6 : 1;
  for (const unsigned char ch : {'"', '\\', '\b', '\f', '\n', '\r', '\t'})
    sizes[ch] = 2;
  return sizes;
}();

/// `,[` and `]`, and the longest term.
constexpr std::size_t entry_frame_bytes = 3 + 20;

/// `,[` and `]`, plus the comma-separated ids.
std::size_t list_bytes(const std::vector<replica_id>& ids) {
  return 3 + ids.size() * voter_bytes - (ids.empty() ? 0 : 1);
}

struct payload_bytes {
  std::size_t operator()(const raft::no_op&) const { return 1 + json_bytes(entry_names::no_op); }
  std::size_t operator()(const raft::configuration& config) const {
    return 1 + json_bytes(entry_names::configuration) + list_bytes(config.voters) +
           list_bytes(config.learners);
  }
  std::size_t operator()(const raft::entry_data& data) const {
    if (const auto request = as_text_request(data))
      return (*this)(*request);
    return 1 + json_bytes(entry_names::data) + 3 + base64_size(data.size());
  }
  std::size_t operator()(const client_request& request) const {
    auto bytes = 4 + json_bytes(request.id.client) + json_bytes(request.id.mid);
    for (std::size_t n = 0; n < request.command.size(); ++n)
      bytes += 1 + json_bytes(request.command[n]);
    return bytes;
  }
};

} // namespace

std::size_t wire_bytes(const raft::payload& payload) {
  return entry_frame_bytes + std::visit(payload_bytes{}, payload);
}

std::size_t wire_bytes(const client_request& request) { return entry_frame_bytes + payload_bytes{}(request); }

raft::options fit_to_transport(raft::options options, const limits& transport) {
  if (options.entry_size == raft::encoded_bytes) // keep a custom size function
    options.entry_size = wire_bytes;
  options.max_append_bytes = transport.max_datagram_bytes - append_overhead_bytes;
  options.max_chunk_bytes = (transport.max_datagram_bytes - snapshot_overhead_bytes) / 4 * 3;
  options.max_snapshot_bytes = std::min(options.max_snapshot_bytes, std::size_t{1} << 30);
  return options;
}

std::size_t json_bytes(std::string_view text) {
  std::size_t bytes = 2;
  for (const char ch : text) {
    bytes += escaped_sizes[static_cast<unsigned char>(ch)];
  }
  return bytes;
}

} // namespace troupe::json
