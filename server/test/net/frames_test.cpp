// A cluster can run two releases during an upgrade, so the wire format must not change.

#include "actors/net/frame_reader.hpp"
#include "protocol/random_source.hpp"
#include "server/peer/frames.hpp"

#include <doctest/doctest.h>

#include <set>

namespace troupe::test::frames_test {

namespace {

std::string bytes_of(const peer::frame& frame) {
  std::string bytes;
  peer::append_frame(bytes, frame);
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

std::optional<peer::frame> receive(net::frame_reader& reader, std::string_view bytes) {
  reader.commit(asio::buffer_copy(reader.prepare(), asio::buffer(bytes)));
  return reader.next(peer::max_frame_bytes, peer::decode_frame);
}

std::string frame_error(std::string_view bytes) {
  net::frame_reader reader;
  const bool is_decoded = receive(reader, bytes).has_value();
  CHECK(is_decoded == reader.error().empty());
  return reader.error();
}

/// The decoding error for an append request in term 3 whose previous entry has index 5 and term 2.
std::string append_error(std::vector<raft::entry_ptr> entries) {
  return frame_error(bytes_of(peer::raft_frame{append_request{{3}, {1}, {5}, {2}, {0}, std::move(entries)}}));
}

raft::entry_ptr entry_at(std::uint64_t index, std::uint64_t term, raft::payload payload = raft::no_op{}) {
  return std::make_shared<raft::entry>(raft::entry{{term}, {index}, std::move(payload)});
}

snapshot_chunk chunk_with(std::string data) {
  return {{2}, {3}, {4}, {1}, {replica_id{5}}, {}, 6, std::move(data), true};
}

/// A Zstandard frame that states `claimed` bytes, and holds `blocks` runs of 128 KiB in four bytes each.
std::string zstd_runs(std::uint64_t claimed, int blocks) {
  auto bytes = from_hex("28b52ffd e0");
  encoding::write(bytes, claimed);
  for (int n = 1; n <= blocks; ++n)
    bytes += from_hex(n == blocks ? "030010 77" : "020010 77");
  return bytes;
}

std::string compressed_error(std::string data, std::size_t padded_bytes = 0) {
  data.resize(std::max(data.size(), padded_bytes));
  return frame_error(bytes_of(peer::compressed_chunk{chunk_with(std::move(data))}));
}

} // namespace

TEST_CASE("frames: empty frames are skipped, also if they arrive in pieces") {
  net::frame_reader reader;
  int decoded = 0;
  for (const char byte : from_hex("00000000 00000000 01000000 0e 00000000")) {
    reader.commit(asio::buffer_copy(reader.prepare(), asio::buffer(&byte, 1)));
    reader.skip_empty_frames();
    decoded += reader.next(peer::max_frame_bytes, peer::decode_frame) ? 1 : 0;
  }
  CHECK(decoded == 1);
  CHECK(reader.error() == "");
  CHECK(reader.unread_bytes() == 0);
}

TEST_CASE("frames: the retired fields that the previous release sends are ignored") {
  CHECK(frame_error(from_hex("14000000 0e 01 08000000 0200000000000000 02 01000000 01")).empty());
  CHECK(frame_error(from_hex("38000000 1c 02000000 0100000063 0300 010000006e 0400 00000000 00000000 "
                             "00000000 ffff 00000000 0500000000000000 0100000073 01 01000000 01"))
            .empty());
}

TEST_CASE("frames: every frame type matches its golden bytes") {
  using peer::router_frame;
  const std::vector<std::pair<peer::frame, std::string>> golden_frames{
      {peer::introduction{{2, "c", {3}, "n", 4, "h", 5, "b", {6}, "r"}},
       "28000000 01 02000000 0100000063 0300 010000006e 0400 0100000068 05000000 0100000062 0600 0100000072"},
      {peer::introduction{{2, "c", {3}, "n", 4}, {5}, {duration(6)}},
       "3f000000 01 02000000 0100000063 0300 010000006e 0400 00000000 00000000 00000000 ffff 00000000 "
       "01 08000000 0500000000000000 02 08000000 0600000000000000"},
      {peer::acceptance{}, "01000000 0e"},
      {peer::acceptance{{2}}, "0e000000 0e 01 08000000 0200000000000000"},
      {peer::acceptance{{2}, {true}}, "14000000 0e 01 08000000 0200000000000000 03 01000000 01"},
      {cluster::position_report{2, 3, {{4}, {5}}, {{6}, {7}}, {8}},
       "3d000000 20 0200000000000000 0300000000000000 0400000000000000 0500000000000000 0600000000000000 "
       "0700000000000000 01000000 0800000000000000"},
      {cluster::receipt{2, true}, "0a000000 1e 0200000000000000 01"},
      {peer::identity_challenge{2, duration(3)}, "11000000 1d 0200000000000000 0300000000000000"},
      {peer::rejection{"w", false, {duration(2)}}, "14000000 04 0100000077 00 01 08000000 0200000000000000"},
      {peer::identify_request{{2, "c", {3}, "n", 4}},
       "25000000 1a 02000000 0100000063 0300 010000006e 0400 00000000 00000000 00000000 ffff 00000000"},
      {peer::raft_frame{timeout_now{{2}}}, "0a000000 02 09 0200000000000000"},
      {router_frame{cluster::forward_request{2, {raft::entry_data("w")}}},
       "13000000 03 01 0200000000000000 01000000 0100000077"},
      {router_frame{cluster::forward_rejected{2}}, "0a000000 03 02 0200000000000000"},
      {router_frame{cluster::read_index_request{2, {3}}}, "12000000 03 03 0200000000000000 0300000000000000"},
      {router_frame{cluster::read_index_response{2, {3}, {4}}},
       "1a000000 03 04 0200000000000000 0300000000000000 0400000000000000"},
      {router_frame{cluster::clock_request{{duration(2)}}}, "0a000000 03 0a 0200000000000000"},
      {router_frame{cluster::clock_response{{duration(2)}, {3}, 4, true}},
       "1b000000 03 0b 0200000000000000 0300000000000000 0400000000000000 01"},
      {router_frame{cluster::removed_notice{"w"}}, "07000000 03 05 0100000077"},
      {router_frame{cluster::loss_notice{{2}, {3}}}, "0c000000 03 06 0200 0300000000000000"},
      {router_frame{cluster::leader_busy{cluster::script_kind::function, duration(2)}},
       "0b000000 03 07 01 0200000000000000"},
      {router_frame{cluster::leader_idle{}}, "02000000 03 0c"},
      {router_frame{cluster::progress_request{true}}, "03000000 03 0e 01"},
      {router_frame{cluster::progress_report{{2}, 3}}, "12000000 03 0f 0200000000000000 0300000000000000"},
      {router_frame{cluster::kill_script{2, cluster::script_kind::function, {{3, 4}, "w", 5}}},
       "1c000000 03 08 0200000000000000 01 03000000 04000000 0100000077 05000000"},
      {router_frame{cluster::kill_response{2, cluster::kill_result::not_busy}},
       "0b000000 03 09 0200000000000000 01"},
      {router_frame{cluster::to_clients{cluster::subscriber_ack{2, true}}},
       "0c000000 03 0d 02 0200000000000000 01"},
      {peer::rejoin_request{{2, "c", {3}, "n", 4}},
       "25000000 0b 02000000 0100000063 0300 010000006e 0400 00000000 00000000 00000000 ffff 00000000"},
      {cluster::rejoin_response{{2}, true}, "04000000 0c 0200 01"},
      {peer::bootstrap_hello{{2, "c", {3}, "n", 4}, {5, 6, 7, "j", {8}}},
       "40000000 14 02000000 0100000063 0300 010000006e 0400 00000000 00000000 00000000 ffff 00000000 "
       "0500000000000000 0600000000000000 07000000 010000006a 0800"},
      {cluster::bootstrap_response{2, 3, cluster::directory_is_empty{"n", 4, 5, {{"n", "a"}}, "c"}},
       "36000000 15 0200000000000000 0300000000000000 01 010000006e 0400000000000000 05000000 "
       "01000000 010000006e 0100000061 0100000063"},
      {cluster::bootstrap_response{2, 3, cluster::cluster_exists{"c", {4}, {5}, "r"}},
       "20000000 15 0200000000000000 0300000000000000 02 0100000063 0400 0500 0100000072"},
      {peer::compressed_chunk{chunk_with(from_hex("28b52ffd 20 01 090000 77"))},
       "42000000 1b 0200000000000000 0300000000000000 0400000000000000 0100000000000000 01000000 0500 "
       "00000000 0600000000000000 0a000000 28b52ffd200109000077 01"},
      {peer::shard_hello{{2, "c", {3}, "n", 4}, 5, "s"},
       "32000000 1c 02000000 0100000063 0300 010000006e 0400 00000000 00000000 00000000 ffff 00000000 "
       "0500000000000000 0100000073"},
      {peer::superseded{{2}}, "03000000 0d 0200"},
      {peer::rejection{"w", true}, "07000000 04 0100000077 01"},
      {cluster::status_report{
           1, 2, 3, {4}, {5}, 6, 7, 8, duration(9), duration(10), {11}, true, "h", true, 12, 13},
       "5e000000 05 0100 0200 0300 0400000000000000 0500000000000000 0600000000000000 "
       "0700000000000000 0800000000000000 0900000000000000 0a00000000000000 0b00000000000000 01 0100000068 "
       "01 0c00000000000000 0d00000000000000"},
      {cluster::status_report{1,
                              2,
                              3,
                              {4},
                              {5},
                              6,
                              7,
                              8,
                              duration(9),
                              duration(10),
                              {11},
                              true,
                              "h",
                              true,
                              12,
                              13,
                              {"t"},
                              {{replica_id{14}}}},
       "73000000 05 0100 0200 0300 0400000000000000 0500000000000000 0600000000000000 "
       "0700000000000000 0800000000000000 0900000000000000 0a00000000000000 0b00000000000000 01 0100000068 "
       "01 0c00000000000000 0d00000000000000 01 05000000 0100000074 02 06000000 01000000 0e00"},
      {peer::peer_addresses{{{{2}, "a", "h"}}}, "11000000 06 01000000 0200 0100000061 0100000068"},
      {peer::echo{{duration(2)}}, "09000000 07 0200000000000000"},
      {cluster::record_request{2, duration(3)}, "11000000 08 0200000000000000 0300000000000000"},
      {cluster::record_response{2, "p", "t"}, "13000000 09 0200000000000000 0100000070 0100000074"},
      {state_checksum{2, {3}, 4}, "15000000 0a 02000000 0300000000000000 0400000000000000"}};
  std::set<std::size_t> frames, messages;
  for (const auto& golden : golden_frames) {
    CAPTURE(golden.second);
    CHECK(bytes_of(golden.first) == from_hex(golden.second));
    CHECK(frame_error(from_hex(golden.second)).empty());
    frames.insert(golden.first.index());
    if (const auto* const routed = std::get_if<router_frame>(&golden.first))
      messages.insert(routed->message.index());
  }
  CHECK(frames.size() == std::variant_size_v<peer::frame>);
  CHECK(messages.size() == std::variant_size_v<cluster::message>);
}

TEST_CASE("frames: a frame that arrives byte by byte is decoded once complete") {
  const auto bytes = bytes_of(peer::rejection{"why"});
  net::frame_reader reader;
  for (std::size_t n = 0; n < bytes.size(); ++n)
    CHECK(receive(reader, bytes.substr(n, 1)).has_value() == (n + 1 == bytes.size()));
  CHECK(reader.error().empty());
}

TEST_CASE("frames: a zero-length frame is rejected") {
  CHECK(frame_error(std::string(4, '\0')) == "malformed frame");
}

TEST_CASE("frames: invalid log entries are rejected before they reach Raft") {
  const std::string prefix = "invalid append_request: ";
  CHECK(append_error({entry_at(6, 2), entry_at(7, 3)}).empty());
  CHECK(append_error({nullptr}) == prefix + "entries are not consecutive");
  CHECK(append_error({entry_at(6, 2), entry_at(8, 2)}) == prefix + "entries are not consecutive");
  CHECK(append_error({entry_at(6, 1)}) == prefix + "entry terms decrease");
  CHECK(append_error({entry_at(6, 3), entry_at(7, 2)}) == prefix + "entry terms decrease");
  CHECK(append_error({entry_at(6, 4)}) == prefix + "log term exceeds message term");
  CHECK(append_error({entry_at(6, 3, raft::configuration{})}) == prefix + "configuration has no voters");
}

TEST_CASE("frames: a snapshot chunk arrives unchanged, and is compressed if that makes it smaller") {
  constexpr std::size_t size = 100'000;
  constexpr std::size_t max_header_bytes = 100;
  std::uint64_t symbols = 0;
  std::size_t max_bytes = 0;
  SUBCASE("random bytes") { std::tie(symbols, max_bytes) = std::pair(256U, size); }
  SUBCASE("two bits per byte") { std::tie(symbols, max_bytes) = std::pair(4U, size / 2); }
  SUBCASE("zeros") { std::tie(symbols, max_bytes) = std::pair(1U, size / peer::max_compression_ratio); }
  random_source rng(1, 1);
  std::string data(size, '\0');
  for (auto& byte : data)
    byte = static_cast<char>(rng.below(symbols));
  const auto bytes = bytes_of(peer::raft_frame{chunk_with(data)});
  CHECK(bytes.size() < max_bytes + max_header_bytes);
  net::frame_reader reader;
  const auto decoded = receive(reader, bytes);
  REQUIRE(decoded);
  std::string expected, actual;
  encoding::write(expected, peer::frame(peer::raft_frame{chunk_with(data)}));
  encoding::write(actual, *decoded);
  CHECK((actual == expected));
}

TEST_CASE("frames: a compressed chunk cannot expand beyond the limits") {
  constexpr std::size_t run = 128 << 10;
  const std::string rejected = "invalid compressed_chunk: the data is corrupt or expands too much";
  REQUIRE(compressed_error(zstd_runs(8 * run, 8), run / 2).empty());
  CHECK(compressed_error(zstd_runs(8 * run, 8), run / 2 - 1) == rejected); // the ratio
  CHECK(compressed_error(zstd_runs(9 * run, 9), run) == rejected);         // the size
  CHECK(compressed_error(zstd_runs(std::uint64_t{1} << 60, 1), run) == rejected);
  CHECK(compressed_error(zstd_runs(run, 1'000), run) == rejected);                // more than it states
  CHECK(compressed_error(zstd_runs(2 * run, 1), run) == rejected);                // less than it states
  CHECK(compressed_error(from_hex("28b52ffd 00 58 030010 77"), run) == rejected); // states no size
  CHECK(compressed_error("") == rejected);
}

TEST_CASE("frames: a damaged compressed chunk is rejected or stays within the limits") {
  std::string data;
  for (int n = 0; n < 200; ++n)
    data += fmt::format("key:{} ", n * n);
  const auto intact = peer::compress_chunk(chunk_with(data)).value();
  for (std::size_t n = 0; n < intact.chunk.data.size(); ++n) {
    auto flipped = intact, truncated = intact;
    flipped.chunk.data[n] = static_cast<char>(~flipped.chunk.data[n]);
    truncated.chunk.data.resize(n);
    const auto result = peer::decompress_chunk(std::move(flipped));
    CHECK((!result || result->data.size() <= peer::max_compression_ratio * intact.chunk.data.size()));
    CHECK_FALSE(peer::decompress_chunk(std::move(truncated)));
  }
}

TEST_CASE("frames: a compressed chunk is validated like any other") {
  auto chunk = chunk_with(std::string(1'000, 'w'));
  chunk.voters.clear();
  CHECK(frame_error(bytes_of(peer::raft_frame{chunk})) ==
        "invalid snapshot_chunk: configuration has no voters");
}

} // namespace troupe::test::frames_test
