// The largest write fits into an entry, and the largest entry into a record of the log and into a frame.

#include "actors/disk/record.hpp"
#include "actors/net/frame_reader.hpp"
#include "server/cluster/shards/handover.hpp"
#include "server/peer/frames.hpp"
#include "server/resp/limits.hpp"
#include "server/router/raft_options.hpp"
#include "server/test/store/keyspace_fixture.hpp"

#include <doctest/doctest.h>

namespace troupe::test::entry_limits {

namespace {

raft::entry_ptr entry_of_size(std::size_t bytes) {
  auto data = raft::entry_data::build(bytes, [bytes](char* out) { std::fill_n(out, bytes, 'x'); });
  return std::make_shared<raft::entry>(raft::entry{{1}, {1}, std::move(data), {}});
}

} // namespace

TEST_CASE("format limits: the largest command and the largest effects of scripts fit into an entry") {
  const auto room = router::server_raft_options().max_entry_bytes - cluster::max_batch_bytes;
  const std::string arg(resp::max_command_bytes / resp::max_args, 'x');
  CHECK(cluster::size_of(cluster::run_command{command(std::vector<std::string_view>(resp::max_args, arg))}) <
        room);

  keyspace_fixture node;
  const auto writing = [](int megabytes) {
    return to_command({"EVAL", "for i = 1, ARGV[1] do redis.call('SET', 'k', ARGV[2]) end return 1", "0",
                       std::to_string(megabytes), std::string((1 << 20) - 100, 'x')});
  };
  CHECK(node.run(cluster::run_command{writing(32)}) == "1");
  CHECK(cluster::size_of(node.last_logged) < room);
  CHECK(node.run(cluster::run_command{writing(33)}).starts_with("ERR request exceeds max-script-effects"));
  cluster::run_transaction both;
  both.watched.push_back({0, std::string(14 << 20, 'w'), 0});
  both.commands.push_back({0, writing(32)});
  CHECK(node.run(both).starts_with("ERR request exceeds max-script-effects"));
}

TEST_CASE("format limits: the log reads a record of 64 MB, which exceeds every entry, and no longer one") {
  const auto largest =
      (64 << 20) - encoding::encoded_size(disk::record(disk::entry_record{entry_of_size(1)})) + 1;
  CHECK(router::server_raft_options().entry_size_limit() < largest);
  for (const std::size_t excess : {0U, 1U}) {
    std::string bytes;
    disk::write_record(disk::entry_record{entry_of_size(largest + excess)}, bytes);
    CHECK(disk::read_record(bytes, 0).record.has_value() == (excess == 0));
  }
}

TEST_CASE("format limits: a peer takes a frame of 64 MB, which exceeds every append, and no longer one") {
  const auto options = router::server_raft_options();
  CHECK(options.entry_size_limit() + 2 * options.max_append_bytes < peer::max_frame_bytes);
  for (const cluster::frame_length excess : {0U, 1U}) {
    const cluster::frame_length length = (64U << 20U) + excess;
    net::frame_reader reader;
    reader.commit(asio::buffer_copy(reader.prepare(), asio::buffer(&length, sizeof length)));
    reader.next(peer::max_frame_bytes, peer::decode_frame);
    CHECK(reader.error().empty() == (excess == 0));
  }
}

TEST_CASE("format limits: a chunk that is too large to decompress travels uncompressed") {
  for (const std::size_t excess : {0U, 1U}) {
    const snapshot_chunk chunk{
        {1}, {1}, {1}, {1}, {replica_id{0}}, {}, 0, std::string((1 << 20) + excess, 'x')};
    std::string bytes, error;
    peer::append_frame(bytes, peer::raft_frame{chunk});
    CHECK((bytes.size() < chunk.data.size()) == (excess == 0));
    CHECK(
        peer::decode_frame(std::string_view(bytes).substr(sizeof(cluster::frame_length)), error).has_value());
  }
}

TEST_CASE("format limits: a peer takes the highest term and index, and no higher ones") {
  for (const std::uint64_t excess : {0U, 1U}) {
    const auto high = (std::uint64_t{1} << 62U) - 1 + excess;
    for (const auto& chunk : {snapshot_chunk{{high}, {1}, {1}, {1}, {replica_id{0}}, {}, 0, "x"},
                              snapshot_chunk{{1}, {1}, {high}, {1}, {replica_id{0}}, {}, 0, "x"}})
      CHECK(validate_message(chunk).has_value() == (excess == 0));
  }
}

TEST_CASE("format limits: a shard's status has at most 4 MB, and the entry that records it 8 MB") {
  const auto pad = [](const auto& whole, std::vector<cluster::shard_node>& nodes, std::size_t bytes) {
    nodes.resize(bytes / 1'000);
    auto missing = bytes - encoding::encoded_size(whole);
    for (auto& node : nodes)
      missing -= node.host.assign(std::min<std::size_t>(missing, 1'000), 'h').size();
    REQUIRE(encoding::encoded_size(whole) == bytes);
  };
  for (const std::size_t excess : {0U, 1U}) {
    cluster::shard_status status{{1}, {1}, {.name = "a"}};
    status.state.directory.push_back({"b"});
    pad(status, status.state.directory[0].nodes, (4 << 20) + excess);
    CHECK(cluster::is_valid(cluster::shard_message(status)) == (excess == 0));
    cluster::shard_knowledge other{{"a"}};
    pad(other, other.sender.nodes, (8 << 20) + excess);
    CHECK(cluster::is_valid(cluster::shard_change(cluster::learn_slots{other})) == (excess == 0));
  }
}

} // namespace troupe::test::entry_limits
