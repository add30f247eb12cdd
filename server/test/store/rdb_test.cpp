// DUMP, RESTORE and dump files. redis_comparison_test.cpp exchanges payloads with a real Redis.

#include "server/store/rdb/bytes.hpp"
#include "server/store/rdb/file_reader.hpp"
#include "server/store/rdb/file_writer.hpp"
#include "server/store/rdb/payload.hpp"
#include "server/test/store/keyspace_fixture.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>

namespace troupe::test::rdb_files {

namespace {

namespace rdb = store::rdb;

/// Ignores spaces.
std::string from_hex(std::string hex) {
  std::erase(hex, ' ');
  std::string bytes;
  for (std::size_t n = 0; n < hex.size(); n += 2)
    bytes += static_cast<char>(std::stoi(hex.substr(n, 2), nullptr, 16));
  return bytes;
}

std::string sealed(std::string body, unsigned version = 12) {
  rdb::put_little_endian(body, version, 2);
  rdb::put_little_endian(body, rdb::crc64(0, body), 8);
  return body;
}

class dump_fixture : public keyspace_fixture {
 public:
  std::string bulk(std::string_view line) {
    const auto reply = execute(split_args(line));
    std::string_view rest = reply;
    return std::string(store::next_token(rest)->text);
  }
  /// Runs the command, with the payload in place of `%`.
  std::string run_with(std::string_view line, const std::string& payload) {
    auto args = split_args(line);
    std::ranges::replace(args, std::string("%"), payload);
    return format_reply(execute(args));
  }
  std::string contents(const std::string& key) {
    const std::map<std::string, std::string> reads{{"string", "GET {}"},
                                                   {"list", "LRANGE {} 0 -1"},
                                                   {"set", "SMEMBERS {}"},
                                                   {"hash", "HGETALL {}"},
                                                   {"zset", "ZRANGE {} 0 -1 WITHSCORES"},
                                                   {"stream", "XINFO STREAM {} FULL COUNT 0"},
                                                   {"none", "EXISTS {}"}};
    return run(fmt::format(fmt::runtime(reads.at(run("TYPE " + key))), key));
  }
  /// A small and a large value of each type, in keys `s0` to `x1`.
  void fill() {
    for (int n = 0; n < 700; ++n)
      for (int large = n < 5 ? 0 : 1; large < 2; ++large)
        for (const auto* const line :
             {"APPEND s{0} {1:0>200}", "RPUSH l{0} {2}", "SADD t{0} {2}", "HSET h{0} {1} {2}",
              "ZADD z{0} {1}.1 {2}", "XADD x{0} {1}-{3} f{3} {2}"})
          run(fmt::format(fmt::runtime(line), large, n, -n * n * n, 9 - n % 10));
    for (const auto* const line :
         {"XGROUP CREATE x1 g 0", "XGROUP CREATE x1 unused $", "XGROUP CREATECONSUMER x1 g idle",
          "XREADGROUP GROUP g c COUNT 3 STREAMS x1 >", "XDEL x1 1-8", "XTRIM x0 MAXLEN 0"})
      CHECK_FALSE(run(line).starts_with("ERR"));
  }
};

const std::vector<std::string> filled_keys = split_args("s0 s1 l0 l1 t0 t1 h0 h1 z0 z1 x0 x1");

/// Delivers the file in pieces of three bytes.
std::vector<rdb::file_record> read_file(std::string_view file) {
  rdb::file_reader reader(
      [&] { return std::exchange(file, file.substr(std::min<std::size_t>(3, file.size()))).substr(0, 3); });
  std::vector<rdb::file_record> records;
  while (auto record = reader.next())
    records.push_back(std::move(*record));
  return records;
}

std::string file_error(const std::string& file) {
  try {
    read_file(file);
  } catch (const rdb::format_error& error) {
    return error.what();
  }
  return "none";
}

// The elements "a" and 5.
const std::string ziplist_hex = "10 10000000 0d000000 0200 000161 03f6 ff";
const std::string listpack_hex = "0c 0c000000 0200 816102 0501 ff";
const std::string id_hex = "0000000000000001 0000000000000001";
const std::string time_hex = "0010a5d4e8000000"; // 10^12
/// One node with the entry `1-1 a b`.
const std::string node_hex =
    "01 10" + id_hex + "1d 1d000000 0a00 0101 0001 0101 816102 0001 0201 0001 0001 816202 0401 ff";
/// In the first version, up to the consumers of a group in which that entry is pending.
const std::string group_hex = "0f" + node_hex + "01 0101 01 0167 0101 01" + id_hex + time_hex + "01";

} // namespace

TEST_SUITE_BEGIN("keyspace");

TEST_CASE("RDB: RESTORE reproduces what DUMP saw, in every dialect") {
  for (const std::string dialect : {"portable", "redis", "valkey"}) {
    dump_fixture keys;
    keys.run(cluster::by_node(cluster::change_settings{{{"rdb-dialect", dialect}}}));
    keys.state.set_unix_offset(std::chrono::hours(1));
    keys.fill();
    keys.check_transcript(R"(
      HPEXPIREAT h0 4600005 FIELDS 1 0 -> [1]
      HPEXPIREAT h0 9000000 FIELDS 1 1 -> [1]
      wait 10
      XREADGROUP GROUP g c STREAMS x0 > -> NOGROUP No such key 'x0' or consumer group 'g' in XREADGROUP with GROUP option
      XCLAIM x1 g c 99999 0-9 -> []
    )");
    for (const auto& key : filled_keys) {
      CAPTURE(dialect);
      CAPTURE(key);
      CHECK(keys.run_with("RESTORE copy 0 % REPLACE", keys.bulk("DUMP " + key)) == "OK");
      CHECK(keys.contents("copy") == keys.contents(key));
    }
    const auto with_ttls = keys.bulk("DUMP h0");
    CHECK(with_ttls[0] == (dialect == "redis" ? 24 : 22));
    keys.run_with("RESTORE copy 0 % REPLACE", with_ttls);
    CHECK(keys.run("HPEXPIRETIME copy FIELDS 3 0 1 2") == "[-2 9000000 -1]");
  }
}

TEST_CASE("RDB: RESTORE reads the encodings of old and new versions") {
  const std::string pair = R"({"a" "5"})", elements = R"(["a" "5"])", scored = R"([["a" 5]])";
  const std::pair<std::string, std::string> cases[] = {
      {"00 c1 d4fe", R"("-300")"},
      {"00 c3 05 0a 0061 e00000", R"("aaaaaaaaaa")"},
      {"0a" + ziplist_hex, elements},
      {"0e 01" + ziplist_hex, elements},
      {"12 02 02" + listpack_hex + "01 0178", R"(["a" "5" "x"])"},
      {"0b 0c 02000000 02000000 ffff 0500", R"({"-1" "5"})"},
      {"14" + listpack_hex, R"({"5" "a"})"},
      {"03 01 0161 0135", scored},
      {"0c" + ziplist_hex, scored},
      {"11" + listpack_hex, scored},
      {"09 08 01 0161 01013500 ff", pair},
      {"0d" + ziplist_hex, pair},
      {"10" + listpack_hex, pair},
      {"19" + time_hex + "16 16000000 0600 816102 0501 0001 816202 0501 0101 ff", "corrupt"},
      {"19" + time_hex + "15 15000000 0600 816102 0501 0001 816202 0501 0101 ff", pair}, // `b` has expired
      {"18 0100000000000000 01 02 0161 0135", "0"},                                      // all have expired
  };
  for (const auto& example : cases) {
    const auto& [hex, expected] = example;
    CAPTURE(example.first);
    dump_fixture keys;
    CHECK((keys.run_with("RESTORE k 0 %", sealed(from_hex(hex))) == "OK" ? keys.contents("k") : "corrupt") ==
          expected);
  }
  dump_fixture keys;
  CHECK(keys.run_with("RESTORE k 0 %", sealed(from_hex(group_hex + "01 0163" + time_hex + "01" + id_hex))) ==
        "OK");
  CHECK(keys.run("XREADGROUP GROUP g c STREAMS k 0") == R"({"k" [["1-1" ["a" "b"]]]})");
  CHECK(keys.run_with("RESTORE new 0 %",
                      sealed(from_hex("1b" + node_hex + "01 0101 0101 0000 01 00 0505 00 0000"))) == "OK");
}

TEST_CASE("RDB: RESTORE reads both layouts of a listpack entry of 16383 bytes") {
  const std::string text(16'378, 'q');
  for (const auto& [header_hex, size_hex] :
       {std::pair{"8000004009 09400000", "00ffff"}, {"8000004008 08400000", "7fff"}}) {
    dump_fixture keys;
    const auto body =
        from_hex(fmt::format("14 {} 0100 f0fa3f0000", header_hex)) + text + from_hex(size_hex) + '\xFF';
    CHECK(keys.run_with("RESTORE k 0 %", sealed(body)) == "OK");
    CHECK(keys.run("SISMEMBER k " + text) == "1");
  }
}

TEST_CASE("RDB: only Troupe gets a file with a stream that some reader would abort on") {
  dump_fixture keys;
  keys.run("XADD x 1-1 a " + std::string(16'378, 'q'));
  for (int n = 0; n < 10'000; ++n) // more than one chunk checks
    keys.run("XADD x 2-* a b");
  const auto write = [&](rdb::file_audience audience) {
    rdb::file_writer writer(keys.state.state(), rdb::dialect::redis, rdb::file_contents::all, nullptr,
                            audience);
    std::string file;
    try {
      while (!writer.write_chunk(file, 1'000)) {
      }
    } catch (const rdb::format_error& error) {
      file += error.what();
    }
    return file;
  };
  CHECK(write(rdb::file_audience::any_server).starts_with("key 'x' in database 0 is a stream"));
  CHECK(read_file(write(rdb::file_audience::troupe)).size() == 1);
  keys.run("XDEL x 1-1");
  CHECK(read_file(write(rdb::file_audience::any_server)).size() == 1);
}

TEST_CASE("RDB: a corrupt payload gets an error that names the key, and changes nothing") {
  const std::pair<std::string, std::string> cases[] = {
      {"", "ends unexpectedly"},
      {"00 0161 00", "bytes follow"},
      {"00 81 7fffffffffffffff", "longer than"},
      {"00 c3 01 8010000000 00", "size of a compressed string"},
      {"00 c3 03 09 e00000", "invalid compressed string"},
      {"01 81 7fffffffffffffff 0161", "ends unexpectedly"},
      {"01 00", "empty"},
      {"12 01 02 07 07000000 0000 ff", "empty"},
      {"02 02 0131 c001", "duplicate set member"},
      {"04 02 0161 00 0161 00", "duplicate hash field"},
      {"03 02 0161 0131 0161 0132", "duplicate sorted set member"},
      {"05 01 0161 000000000000f87f", "not a number"},
      {"0b 0c 02000000 02000000 0500 ffff", "ascending order"},
      {"14 0c 0c000000 0300 816102 0501 ff", "wrong count"},
      {"14 0c 0c000000 0200 816103 0501 ff", "wrong size"},
      {"10 0a 0a000000 0100 816102 ff", "ends unexpectedly"},
      {"0a 10 10000000 0a000000 0200 000161 03f6 ff", "ziplist tail"},
      {"0f" + node_hex + "02 0101 00", "wrong length"},
      {"0f" + node_hex + "01 0100 00", "below its last entry"},
      {"0f 02" + node_hex.substr(2) + node_hex.substr(2), "ascending order"},
      {"13" + node_hex + "01 0101 0101 0000 00 00", "entries added"},
      {"13" + node_hex + "01 0101 0101 0000 81c000000000000001 00", "entries added"},
      {group_hex + "00", "no consumer"},
      {group_hex + "01 0163" + time_hex + "02" + id_hex + id_hex, "two consumers"},
      {"1a" + node_hex + "01 0101 0101 0000 01 00 0505 01 0170 01", "ends unexpectedly"},
      {"07 81 45e25238df912c03", "module type 'ReJSON-RL'"},
      {"1c 00", "unsupported type 28"},
  };
  dump_fixture keys;
  const auto most_added = from_hex("13" + node_hex + "01 0101 0101 0000 81c000000000000000 00");
  CHECK(keys.run_with("RESTORE k 0 %", sealed(most_added)) == "OK");
  keys.run("SET k old");
  for (const auto& example : cases) {
    const auto& [hex, problem] = example;
    const auto error = keys.run_with("RESTORE k 0 % REPLACE", sealed(from_hex(hex)));
    CHECK_MESSAGE((error.starts_with("ERR Bad data format for key 'k'") && error.find(problem) != error.npos),
                  example.first, ": ", error);
  }
  for (const auto& payload : {std::string(), sealed(from_hex("00 00"), 99), "x" + keys.bulk("DUMP k")})
    CHECK(keys.run_with("RESTORE k 0 % REPLACE", payload) ==
          "ERR DUMP payload version or checksum are wrong");
  CHECK(keys.run("GET k") == R"("old")");
}

TEST_CASE("RDB: RESTORE obeys its options, the meter and maxmemory") {
  dump_fixture keys;
  const auto payload = sealed(from_hex("00 0176"));
  CHECK(keys.run_with("RESTORE k 50 % FREQ 255", payload) == "OK");
  CHECK(keys.run("PTTL k") == "50");
  CHECK(keys.run_with("RESTORE k 0 %", payload) == "BUSYKEY Target key name already exists.");
  CHECK(keys.run_with("RESTORE k 0 % FREQ 1 IDLETIME 1", payload) == "ERR syntax error");
  CHECK(keys.run_with("RESTORE k 50 % REPLACE ABSTTL", payload) == "OK");
  CHECK(keys.run("EXISTS k") == "0");
  CHECK(keys.run_with(R"x(EVAL "redis.call('restore', 'k', 0, ARGV[1]) return redis.call('get', 'k')" 0 %)x",
                      payload) == R"("v")");

  std::string bomb = from_hex("00 c3 4bba 80 00040741 0061"); // 264,001 bytes from 3,002
  for (int n = 0; n < 1'000; ++n)
    bomb += from_hex("e0ff00");
  CHECK(keys.run_with("RESTORE large 0 %", sealed(bomb)) == "OK");
  keys.run(set_limit("max-request-memory", 100'000));
  CHECK(keys.run_with("RESTORE b 0 %", sealed(bomb)).starts_with("ERR request exceeds max-request-memory"));
  keys.run(set_limit("maxmemory", 1'000));
  CHECK(keys.run_with("RESTORE b 0 %", payload).starts_with("OOM"));
}

TEST_CASE("RDB: FUNCTION RESTORE applies its policy to all libraries or to none") {
  dump_fixture keys;
  const auto load = [&](std::string_view library, std::string_view function) {
    keys.execute({"FUNCTION", "LOAD",
                  fmt::format("#!lua name={0}\nredis.register_function('{1}', function() return '{0}' end)",
                              library, function)});
  };
  const auto owners = [&] {
    std::string names;
    for (const std::string function : {"f", "g", "h"})
      names += keys.bulk("FCALL " + function + " 0")[0];
    return names; // E: the function is not found
  };
  load("a", "f");
  load("b", "g");
  const auto payload = keys.bulk("FUNCTION DUMP");
  keys.run("FUNCTION FLUSH");
  load("b", "h");
  CHECK(keys.run_with("FUNCTION RESTORE %", payload) == "ERR Library b already exists");
  CHECK(owners() == "EEb");
  keys.run("FUNCTION FLUSH");
  load("b", "f");
  load("c", "h");
  CHECK(keys.run_with("FUNCTION RESTORE % REPLACE", payload) == "OK"); // `f` moves to another library
  CHECK(owners() == "abc");
  CHECK(keys.run_with("FUNCTION RESTORE % FLUSH", sealed(from_hex("00 00"))) ==
        "ERR given type is not a function");
  CHECK(keys.run_with("FUNCTION RESTORE % FLUSH", payload) == "OK");
  CHECK(owners() == "abE");
}

TEST_CASE("RDB: a file holds the state at its start, although writes continue") {
  dump_fixture keys, expected;
  keys.fill();
  expected.fill();
  keys.run("SET expiring v PX 500", 3);
  rdb::file_writer writer(keys.state.state(), rdb::dialect::valkey);
  std::string file;
  for (std::size_t before = 0; !writer.write_chunk(file, 1'000); before = file.size()) {
    CHECK(file.size() - before < 70'000);
    for (const auto* const line :
         {"APPEND s1 x", "LPOP l1", "SPOP t1", "XTRIM x1 MAXLEN 1", "DEL z1", "SET new 1"})
      keys.run(line);
  }
  const auto records = read_file(file);
  REQUIRE(records.size() == filled_keys.size() + 1);
  for (const auto& record : std::span(records).first(filled_keys.size())) {
    const auto& found = std::get<rdb::key_record>(record);
    CHECK(rdb::encode_payload(found.value) == expected.bulk("DUMP " + found.key));
  }
  CHECK(std::get<rdb::key_record>(records.back()).database == 3);
  CHECK(std::get<rdb::key_record>(records.back()).expires_at_ms == keys.now.ms + 500);
  file[file.size() / 2] ^= 1;
  CHECK(file_error(file) != "none");
}

TEST_CASE("RDB: RESTORE accepts a new type under an old footer") {
  for (const auto* const dialect : {"redis", "valkey"}) {
    dump_fixture keys;
    keys.submit(cluster::by_node(cluster::change_settings{{{"rdb-dialect", dialect}}}));
    keys.run("HSETEX h EX 10 FIELDS 1 f v");
    const auto dump = keys.bulk("DUMP h");
    const auto payload = sealed(dump.substr(0, dump.size() - 10), 6);
    CHECK(keys.run_with("RESTORE copy 0 %", payload) == "OK");
    CHECK(keys.bulk("DUMP copy") == dump);
  }
}

TEST_CASE("RDB: a portable file is refused before its first byte if a field has a TTL") {
  dump_fixture keys;
  keys.run("SET a 1");
  keys.run("HSETEX h EX 10 FIELDS 1 f v", 9);
  std::string file;
  rdb::file_writer writer(keys.state.state(), rdb::dialect::portable);
  try {
    writer.write_chunk(file, 1'000);
  } catch (const rdb::format_error& error) {
    file += error.what();
  }
  CHECK(file.starts_with("key 'h' in database 9"));
  CHECK(file.find("rdb-dialect") != file.npos);
}

TEST_CASE("RDB: the file reader skips hints, and says where a file is wrong") {
  const auto start =
      "REDIS0012" +
      from_hex("fa 0161 0162  f7 8145e25238df912c03 0202 050178 00  f5 0166  fe02 fb0100 f4010100"
               "fd 05000000 f805 f905 00 016b 0176");
  const auto records = read_file(start + from_hex("ff 0000000000000000"));
  REQUIRE(records.size() == 2);
  CHECK(std::get<rdb::library_record>(records[0]).code == "f");
  CHECK(std::get<rdb::key_record>(records[1]).expires_at_ms == 5'000);
  CHECK(file_error(start) == "after key 'k', at byte 56: the data ends unexpectedly");
  CHECK(file_error(start + from_hex("ff 0100000000000000")).ends_with("wrong checksum"));
  CHECK(file_error(start + from_hex("06 026d0a 8145e25238df912c03")) ==
        R"(key 'm\x0a' in database 2, at byte 69: the module type 'ReJSON-RL' is not supported)");
  CHECK(file_error("REDIS0099").ends_with("RDB version 99 is not supported"));
}

TEST_SUITE_END();

} // namespace troupe::test::rdb_files
