// A cluster can run two releases during an upgrade, so the wire format must not change.

#include "actors/network/peer/server_frames.hpp"

#include <doctest/doctest.h>

#include <set>

using namespace troupe;

namespace {

std::string bytes_of(const net::frame& f) {
  std::string bytes;
  net::append(bytes, f);
  return bytes;
}

/// Ignores spaces.
std::string from_hex(std::string digits) {
  std::erase(digits, ' ');
  std::string bytes;
  for (std::size_t n = 0; n < digits.size(); n += 2)
    bytes += static_cast<char>(std::stoi(digits.substr(n, 2), nullptr, 16));
  return bytes;
}

std::optional<net::frame> receive(net::frame_reader& reader, std::string_view bytes) {
  reader.add(asio::buffer_copy(reader.room(), asio::buffer(bytes)));
  return reader.next(net::longest_frame);
}

std::string fault_in(std::string_view bytes) {
  net::frame_reader reader;
  const bool is_taken = receive(reader, bytes).has_value();
  CHECK(is_taken == reader.fault().empty());
  return reader.fault();
}

/// The decoding error for an append request in term 3 whose previous entry has index 5 and term 2.
std::string fault_in_append(std::vector<raft::entry_ptr> entries) {
  return fault_in(bytes_of(net::from_raft{append_request{{3}, {1}, {5}, {2}, {0}, std::move(entries)}}));
}

raft::entry_ptr entry_at(std::uint64_t index, std::uint64_t term, raft::payload what = raft::no_op{}) {
  return std::make_shared<raft::entry>(raft::entry{{term}, {index}, std::move(what)});
}

} // namespace

TEST_CASE("frames: every frame type matches its golden bytes") {
  using net::from_router;
  const std::vector<std::pair<net::frame, std::string>> all{
      {net::hello{2, "c", {3}, "n", 4}, "13000000 01 02000000 0100000063 0300 010000006e 0400"},
      {net::from_raft{timeout_now{{2}}}, "0a000000 02 09 0200000000000000"},
      {from_router{nodes::handed_in{2, {{{"c", "m"}, {"w"}}}}},
       "21000000 03 01 0200000000000000 01000000 0100000063 010000006d 01000000 0100000077"},
      {from_router{nodes::turned_down{2}}, "0a000000 03 02 0200000000000000"},
      {from_router{nodes::read_question{2}}, "0a000000 03 03 0200000000000000"},
      {from_router{nodes::read_answer{2, {3}, {4}}},
       "1a000000 03 04 0200000000000000 0300000000000000 0400000000000000"},
      {from_router{nodes::clock_request{{duration(2)}}}, "0a000000 03 0a 0200000000000000"},
      {from_router{nodes::clock_response{{duration(2)}, {3}, 4, true}},
       "1b000000 03 0b 0200000000000000 0300000000000000 0400000000000000 01"},
      {from_router{nodes::dismissal{"w"}}, "07000000 03 05 0100000077"},
      {from_router{nodes::loss_notice{{2}, {3}}}, "0c000000 03 06 0200 0300000000000000"},
      {net::rejoin_request{{2, "c", {3}, "n", 4}}, "13000000 0b 02000000 0100000063 0300 010000006e 0400"},
      {nodes::rejoin_response{{2}, true}, "04000000 0c 0200 01"},
      {net::superseded{{2}}, "03000000 0d 0200"},
      {net::goodbye{"w", true}, "07000000 04 0100000077 01"},
      {nodes::report{1, 2, 3, {4}, {5}, 6, 7, 8, duration(9), duration(10), {11}},
       "47000000 05 0100 0200 0300 0400000000000000 0500000000000000 0600000000000000 "
       "0700000000000000 0800000000000000 0900000000000000 0a00000000000000 0b00000000000000"},
      {net::whereabouts{{{{2}, "n", "a"}}}, "11000000 06 01000000 0200 010000006e 0100000061"},
      {net::echo{{duration(2)}}, "09000000 07 0200000000000000"},
      {nodes::record_request{2, duration(3)}, "11000000 08 0200000000000000 0300000000000000"},
      {nodes::recorded{2, "p", "t"}, "13000000 09 0200000000000000 0100000070 0100000074"},
      {nodes::state_digest{2, {3}, 4}, "15000000 0a 02000000 0300000000000000 0400000000000000"}};
  std::set<std::size_t> frames, messages;
  for (const auto& golden : all) {
    CAPTURE(golden.second);
    CHECK(bytes_of(golden.first) == from_hex(golden.second));
    CHECK(fault_in(from_hex(golden.second)).empty());
    frames.insert(golden.first.index());
    if (const auto* const m = std::get_if<from_router>(&golden.first))
      messages.insert(m->message.index());
  }
  CHECK(frames.size() == std::variant_size_v<net::frame>);
  CHECK(messages.size() == std::variant_size_v<nodes::message>);
}

TEST_CASE("frames: a frame that arrives byte by byte is decoded once complete") {
  const auto bytes = bytes_of(net::goodbye{"why"});
  net::frame_reader reader;
  for (std::size_t n = 0; n < bytes.size(); ++n)
    CHECK(receive(reader, bytes.substr(n, 1)).has_value() == (n + 1 == bytes.size()));
  CHECK(reader.fault().empty());
}

TEST_CASE("frames: a zero-length frame is rejected") {
  CHECK(fault_in(std::string(4, '\0')) == "malformed frame");
}

TEST_CASE("frames: invalid log entries are rejected before they reach Raft") {
  const std::string refused = "invalid append_request: ";
  CHECK(fault_in_append({entry_at(6, 2), entry_at(7, 3)}).empty());
  CHECK(fault_in_append({nullptr}) == refused + "entries are not consecutive");
  CHECK(fault_in_append({entry_at(6, 2), entry_at(8, 2)}) == refused + "entries are not consecutive");
  CHECK(fault_in_append({entry_at(6, 1)}) == refused + "entry terms decrease");
  CHECK(fault_in_append({entry_at(6, 3), entry_at(7, 2)}) == refused + "entry terms decrease");
  CHECK(fault_in_append({entry_at(6, 4)}) == refused + "log term exceeds message term");
  CHECK(fault_in_append({entry_at(6, 3, raft::configuration{})}) == refused + "configuration has no voters");
}
