// The encoding of a server's log entries.

#include "protocol/raft/entry.hpp"
#include "protocol/request_entry.hpp"
#include "server/cluster/log_payload.hpp"
#include "server/store/dispatch/relative_ttl.hpp"

#include <doctest/doctest.h>

namespace troupe::test::payloads {

namespace {

using namespace cluster;

/// One of each type, with no field at its default.
const std::vector<operation> all_operations{
    run_command{{"BLPOP", "a", "b", "c", "d", "e", "f", "g", "h", "0"},
                blocking_phase::retry,
                {4, 5},
                command_report::all},
    run_transaction{{{15, "k", 7}},
                    {{1, {"SET", "k", ""}}, {2, {"EVAL"}, script_effects{{}, ":1\r\n"}}},
                    {{"timeout", "1"}},
                    {4, 5}},
    watch_keys{{"a", "b"}, true},
    get_settings{},
    change_settings{{{"maxmemory", "1"}, {"save", ""}}, true},
    script_effects{{replay_command{3, {"SET", "k", "v"}}, cache_script{"sha1", "return 1", true},
                    reported_command{3, {"GET", "k"}}, report_truncated{}, unserved_slot{4, true},
                    touch_script{"sha1"},
                    register_library{"name", "sha1", "source", {{"f", "description", {"no-writes"}}}},
                    access_denied{denial_reason::key, denial_context::lua, "k", "user"}},
                   ":1\r\n"},
    cluster::open_session{{1}, "alpha", "old", 3},
    add_member{"beta", "host:2", 3, {4}, 5, "session"},
    replace_member{{2}, "host:2"},
    update_address{{2}, "host:3"},
    remove_member{"beta", client_origin{{4, 5}, "TROUPE REMOVE", 6}},
    request_transfer{"beta", node_origin{}},
    set_clock_offset{-5},
    request_checksum{},
    read_barrier{},
    check_no_writes{{command{"FCALL", "f", "0"}}},
    found_cluster{{{{1}, "alpha", "host:1", 3}}},
    change_shard{import_chunk{"source", {4}, 5, 6, {{7}, 8}, 9, {10}, true, "data"}},
    relay_publication{"session", 4, "channel", "message"},
    read_slot{4, 5, node_origin{}},
    settle_pops{{4, 5}, {6}}};

bool is_accepted(database_index database, const operation& op) {
  return decode_payload(encode_payload({{"s", 1}, database, op})).has_value();
}

std::vector<log_payload> deletions(std::uint64_t sequence, std::size_t count) {
  std::vector<log_payload> writes;
  for (std::uint64_t n = 0; n < count; ++n)
    writes.push_back({{"s", sequence + n, 4, 7 + n}, 3, run_command{{"DEL", "k"}}, false, disk_level::low});
  return writes;
}

} // namespace

TEST_CASE("payload: the encoding of a batch is stable") {
  using namespace std::string_literals;
  const auto write = [](char ticket) {
    return "\4\0\0\0\0\0\0\0"s + ticket + "\0\0\0\0\0\0\0\2\3\1\2\0\0\0\3\0\0\0DEL\1\0\0\0k"s +
           std::string(10, '\0');
  };
  const auto bytes = encode_writes(deletions(5, 2));
  CHECK(bytes.view() == "\2\1\0\0\0s\5\0\0\0\0\0\0\0\2\0\0\0"s + write(7) + write(8));
  const auto decoded = decode_writes(bytes);
  REQUIRE(decoded.size() == 2);
  CHECK(encode_payload(decoded[1]) == encode_payload(deletions(5, 2)[1]));
  CHECK(decode_header(bytes).value().id.sequence == 5);
  CHECK(decode_header(bytes).value().writes == 2);
  CHECK_FALSE(decode_payload(bytes).has_value());
}

TEST_CASE("payload: a batch with any invalid part has no writes") {
  const auto count = [](const std::vector<log_payload>& writes) {
    return decode_writes(encode_writes(writes)).size();
  };
  CHECK(count(deletions(1, max_batch_writes)) == max_batch_writes);
  CHECK(count(deletions(1, max_batch_writes + 1)) == 0);
  CHECK(count(deletions(0, 2)) == 0);
  CHECK(count(deletions(UINT64_MAX, 2)) == 0);
  for (const auto& op : std::vector<operation>{run_command{}, request_checksum{}, remove_member{"beta"}}) {
    auto writes = deletions(1, 3);
    writes[1].operation = op;
    CHECK(count(writes) == 0);
  }
  const std::string bytes(encode_writes(deletions(1, 3)).view());
  CHECK(decode_writes(raft::entry_data(bytes + '\0')).empty());
  for (std::size_t n = 0; n < bytes.size(); ++n) {
    CHECK(decode_writes(raft::entry_data(bytes.substr(0, n))).empty());
    for (const char other : {'\0', '\1', '\4', '\x7F', '\xFF'}) {
      auto corrupt = bytes;
      corrupt[n] = other;
      if (const auto decoded = decode_writes(raft::entry_data(corrupt)); !decoded.empty())
        CHECK(encode_writes(decoded) == raft::entry_data(corrupt));
    }
  }
}

TEST_CASE("payload: the encoding is stable") {
  using namespace std::string_view_literals;
  const auto expected = "\1"
                        "\1\0\0\0s"
                        "\2\0\0\0\0\0\0\0"
                        "\4\0\0\0\0\0\0\0"
                        "\7\0\0\0\0\0\0\0"
                        "\0"
                        "\3"
                        "\3"
                        "\1"
                        "\2\0\0\0\3\0\0\0DEL\1\0\0\0k"
                        "\0"
                        "\0\0\0\0\0\0\0\0"
                        "\0"sv;
  CHECK(encode_payload({{"s", 2, 4, 7}, 3, run_command{{"DEL", "k"}}}).view() == expected);
  const std::uint8_t codes[] = {1, 2, 3, 4, 5, 6, 16, 17, 18, 19, 20, 21, 22, 23, 12, 13, 30, 7, 8, 9, 14};
  REQUIRE(all_operations.size() == std::size(codes));
  for (std::size_t n = 0; n < all_operations.size(); ++n)
    CHECK(std::visit([](const auto& op) { return op.code; }, all_operations[n]) == codes[n]);
}

TEST_CASE("payload: every operation survives a round trip") {
  REQUIRE(all_operations.size() == std::variant_size_v<operation>);
  for (const auto& op : all_operations) {
    CAPTURE(op.index());
    const auto bytes = encode_payload({{"session", 9}, 15, op});
    const auto decoded = decode_payload(bytes);
    REQUIRE(decoded.has_value());
    CHECK(decoded->operation.index() == op.index());
    CHECK(encode_payload(*decoded) == bytes);
    CHECK(decode_header(bytes)->id.session == "session");
    CHECK(decode_header(bytes)->id.sequence == 9);
    CHECK(bytes.size() - size_of(op) == 39); // header and database
  }
}

TEST_CASE("payload: truncated, extended and corrupt bytes are rejected or decode exactly") {
  for (const auto& op : all_operations) {
    const std::string bytes(encode_payload({{"s", 1}, 0, op}).view());
    CHECK_FALSE(decode_payload(raft::entry_data(bytes + '\0')).has_value());
    for (std::size_t n = 0; n < bytes.size(); ++n) {
      CHECK_FALSE(decode_payload(raft::entry_data(bytes.substr(0, n))).has_value());
      for (const char other : {'\0', '\4', '\x7F', '\xFF'}) {
        auto corrupt = bytes;
        corrupt[n] = other;
        if (const auto decoded = decode_payload(raft::entry_data(corrupt)))
          CHECK(encode_payload(*decoded) == raft::entry_data(corrupt));
      }
    }
  }
}

TEST_CASE("payload: values out of range and empty commands are rejected") {
  CHECK(is_accepted(15, run_transaction{}));
  CHECK_FALSE(is_accepted(16, get_settings{}));
  CHECK_FALSE(is_accepted(0, run_command{}));
  CHECK_FALSE(is_accepted(0, run_command{{"PING"}, blocking_phase{4}}));
  CHECK_FALSE(is_accepted(0, watch_keys{}));
  CHECK_FALSE(is_accepted(0, change_shard{start_move{slot_count, "target"}}));
  CHECK_FALSE(is_accepted(0, script_effects{{unserved_slot{slot_count}}, "-ERR\r\n"}));
  CHECK_FALSE(is_accepted(0, run_transaction{{{16, "k", 1}}, {}}));
  CHECK_FALSE(is_accepted(0, run_transaction{{}, {{16, {"PING"}}}}));
  CHECK_FALSE(is_accepted(0, run_transaction{{}, {{0, {}}}}));
}

TEST_CASE("payload: a replica's requests and Raft's own entries are not payloads") {
  CHECK_FALSE(decode_payload(raft::entry_data()).has_value());
  CHECK_FALSE(decode_payload(encode_request({{"C000", "M1"}, {"FLUSHALL"}})).has_value());
  CHECK_FALSE(decode_header(raft::entry_data("SET k v")).has_value());
  CHECK_FALSE(decode_payload(raft::entry{{1}, {1}, raft::no_op{}}).has_value());
}

TEST_CASE("payload: a relative TTL is detected in commands and transactions") {
  CHECK(store::may_set_relative_ttl(run_command{{"set", "k", "v", "px", "5"}}));
  CHECK(store::may_set_relative_ttl(run_transaction{{}, {{0, {"INCR", "k"}}, {0, {"EXPIRE", "k", "1"}}}}));
  CHECK_FALSE(store::may_set_relative_ttl(run_command{{"SET", "k", "v"}}));
  CHECK_FALSE(store::may_set_relative_ttl(watch_keys{{"EX"}, true}));
}

} // namespace troupe::test::payloads
