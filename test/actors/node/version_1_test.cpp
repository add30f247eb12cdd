// The entries, the snapshots and the marker of a node's directory of version 1. test/golden/ has real ones.

#include "actors/disk/metadata_file.hpp"
#include "actors/node/applier/node_state.hpp"
#include "actors/node/directory/founding.hpp"
#include "actors/state/key_value_store.hpp"
#include "protocol/node_entries.hpp"
#include "protocol/request_entry.hpp"
#include "protocol/snapshot_format.hpp"
#include "testkit/cluster/simulation/virtual_disk.hpp"

#include <doctest/doctest.h>

namespace troupe::test::version_1_test {

namespace {

constexpr session_id session{7};
const std::vector<cluster::initial_member> founders{
    {{0}, "a", "127.0.0.1:1"}, {{1}, "b", "127.0.0.1:2"}, {{2}, "c", "127.0.0.1:3"}};

raft::entry operation_entry(std::uint64_t number, const command& words) {
  std::string bytes(encode_node_request({{"0000", "M"}, words, write_sequence{session, number}}).view());
  encoding::write(bytes, encoding::added<1, bool>{true});
  return {{1}, {10 + number}, raft::entry_data(bytes)};
}

} // namespace

TEST_CASE("version 1: an operation has its effect, and leaves the reply that it has left in that version") {
  actors::node_state state(actors::make_key_value_store);
  state.set_founders(founders);
  state.sessions().open({{0}, session, {}});
  std::uint64_t number = 0;
  const auto execute = [&](const command& words) {
    const auto entry = operation_entry(++number, words);
    CHECK_FALSE(decode_request(entry));
    REQUIRE(state.apply_write(decode_node_request(entry).value(), entry) ==
            actors::node_sessions::verdict::execute);
    return state.sessions().find_reply({session, number})->value();
  };
  CHECK(execute({"compare_states"}) == "ok 11");
  CHECK(execute({"remove_member", "c", "0001", "0000", "0001"}).starts_with("c has joined only recently"));
  CHECK(execute({"remove_member", "c", "0002", "0000"}).starts_with("without c, the cluster would lose"));
  CHECK(state.members().members().size() == 3);
  CHECK(execute({"remove_member", "c", "0002", "0000", "0001"}) == "ok 2");
  CHECK(state.members().members().size() == 2);
}

TEST_CASE("version 1: only a flagged and well-formed command is an operation") {
  for (const auto& words : {command{"SET", "k", "v"}, command{"remove_member", "c"},
                            command{"remove_member", "c", "0002", "two"}})
    CHECK_FALSE(decode_node_request(operation_entry(1, words)));
  const auto write = encode_node_request({{"0000", "M"}, {"compare_states"}, write_sequence{session, 1}});
  CHECK_FALSE(decode_node_request(write).value().admin.value);
}

TEST_CASE("version 1: the header of a snapshot is read, wherever it is split") {
  actors::node_sessions sessions;
  sessions.open({{0}, session, {}});
  std::string bytes = "troupe-requests 2\nclients ";
  write_number(bytes, 0);
  write_text(bytes += "nodes ", sessions.save());
  write_text(bytes += "members ", actors::node_members(founders).save());
  write_number(bytes += "time ", 1'000);
  bytes += "state\n";
  for (std::size_t split = 0; split < bytes.size(); ++split) {
    CAPTURE(split);
    const auto reader = actors::node_state::make_header_reader();
    CHECK_FALSE(reader->read(bytes.substr(0, split), false));
    CHECK_FALSE(reader->read(bytes.substr(split), true));
    CHECK(reader->time().ms == 1'000);
    CHECK(actors::node_state::make_header_reader()->read(bytes.substr(0, split), true));
  }
}

TEST_CASE("version 1: a directory opens, wherever its first start is interrupted") {
  const actors::node_identity identity{"test", "a", {{"a", founders[0].address}}};
  const actors::node_file original{.version = 1,
                                   .application = "test",
                                   .name = "a",
                                   .bootstrap = {1, {}, cluster::bootstrap_outcome{"name", {0}, founders}},
                                   .has_log = true};
  for (std::uint64_t seed = 1; seed <= 100; ++seed) {
    CAPTURE(seed);
    testkit::virtual_disk files({seed, 1});
    disk::write_metadata(files, original);
    disk::replace_file(files, disk::identity_name, "");
    files.interrupt(1 + seed % 6, nullptr); // the sixth operation is after the last
    const actors::founding interrupted(files, identity);
    files.lose_power();
    CHECK(actors::founding(files, identity).outcome().cluster_name == "name");
    CHECK(disk::read_metadata<actors::node_file>(files).value().version > 2);
  }
}

} // namespace troupe::test::version_1_test
