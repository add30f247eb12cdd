// End-to-end tests of the crash report and of troupe-admin recover.

#include "server/test/app/server_support.hpp"
#include "test/support/sanitizers.hpp"

#include <fstream>
#include <map>
#include <sstream>

namespace troupe::test::recover_test {

namespace {

command_result crash_program(const std::string& fault, const std::string& when) {
  return run_shell_command(fmt::format("exec '{}' {} {}", CRASHING_APPLY, fault, when));
}

command_result recover(const server_process& from, const std::string& arguments) {
  return run_admin_command(fmt::format("recover {} {}", from.data_dir(), arguments));
}

void stop(server_process& node) {
  node.signal(SIGTERM);
  REQUIRE(node.wait() == "exited with status 0");
}

/// The index of the first entry whose summary contains `text`.
std::uint64_t index_of(const server_process& node, std::string_view text) {
  const auto listing = recover(node, "--before 2 --dry-run").output;
  const auto found = listing.find(text);
  REQUIRE_MESSAGE(found != listing.npos, listing);
  return std::stoull(listing.substr(listing.rfind('\n', found)));
}

std::map<std::string, std::size_t> hash_files(const std::string& directory) {
  std::map<std::string, std::size_t> hashes;
  for (const auto& file : std::filesystem::directory_iterator(directory)) {
    std::ostringstream bytes;
    bytes << std::ifstream(file.path()).rdbuf();
    hashes[file.path().filename()] = std::hash<std::string>{}(bytes.str());
  }
  return hashes;
}

/// Returns an empty path if no file's name contains `text`.
std::filesystem::path find_file(const server_process& node, std::string_view text) {
  for (const auto& file : std::filesystem::directory_iterator(node.data_dir()))
    if (file.path().filename().string().find(text) != std::string::npos)
      return file.path();
  return {};
}

void check_rejected(const command_result& result, std::string_view reason) {
  CHECK(result.status == 2);
  CHECK_MESSAGE(result.contains(reason), result.output);
}

} // namespace

TEST_CASE("recover: a crash during apply names the entry and keeps its signal") {
  const std::map<std::string, int> faults{{"overflow", SIGSEGV},
                                          {"abort", SIGABRT},
                                          {"throw", SIGABRT},
                                          {std::to_string(SIGSEGV), SIGSEGV},
                                          {std::to_string(SIGBUS), SIGBUS},
                                          {std::to_string(SIGFPE), SIGFPE},
                                          {std::to_string(SIGILL), SIGILL}};
  for (const auto& fault : faults) {
    const auto result = crash_program(fault.first, "during");
    INFO(fault.first, ": ", result.output);
    CHECK(result.contains("Z error: crashed while applying entry 42 of term 3 (SIG"));
    CHECK(result.status != 0);
    if (is_sanitized)
      continue;
    CHECK(result.output.ends_with("troupe-admin recover store NEWDIR --before 42 --term 3\n"));
    CHECK(result.status == 128 + fault.second);
  }
}

TEST_CASE("recover: a crash in a batch names the write") {
  const auto result = crash_program("abort", "batch");
  CHECK(result.contains("crashed while applying entry 42.5 of term 3"));
  CHECK(result.contains("NEWDIR --before 42.5 --term 3\n"));
}

TEST_CASE("recover: only a crash during a replay suggests leaving the entry out") {
  const auto result = crash_program("abort", "serving");
  CHECK(result.contains("crashed while applying entry 42 of term 3 (SIGABRT). Restart this node"));
  CHECK_FALSE(result.contains("recover"));
}

TEST_CASE("recover: a crash after apply, or on another thread, blames no entry") {
  for (const auto* const when : {"after", "beside"}) {
    const auto result = crash_program("abort", when);
    CHECK(result.status == 128 + SIGABRT);
    CHECK_FALSE(result.contains("entry"));
  }
}

TEST_CASE("recover: a lack of memory has a remedy, and names the entry of any thread" *
          doctest::skip(is_sanitized)) {
  for (const std::string when : {"during", "beside", "after"}) {
    const auto result = crash_program("memory", when);
    INFO(when, ": ", result.output);
    CHECK(result.status == 2);
    CHECK(result.contains(when == "after" ? "error: out of memory" : "entry 42 of term 3 (out of memory)"));
    CHECK(result.output.ends_with(". Restart this node with more memory: its data is intact\n"));
  }
}

TEST_CASE("recover: freed memory never causes a lack of memory" * doctest::skip(is_sanitized)) {
  const auto refill = [](int megabytes) {
    return run_shell_command(fmt::format("ulimit -d 400000; exec '{}' {}", REFILLING_HEAP, megabytes));
  };
  CHECK(refill(200).status == 0);
  const auto too_much = refill(500);
  CHECK(too_much.status == 2);
  CHECK(too_much.contains("error: out of memory"));
}

TEST_CASE("recover: a server that crashes between entries blames none") {
  server_process node;
  node.start({}, {"/bin/sh", "-c", "ulimit -c 0; exec \"$0\" \"$@\""});
  REQUIRE(redis_client(node.port()).call("SET k v") == "+OK");
  node.signal(SIGABRT);
  CHECK(node.wait().starts_with("killed by signal 6"));
  CHECK(node.lines.back().find("applying") == std::string::npos);
}

TEST_CASE("recover: a write that crashes its trial never enters the log" * doctest::skip(is_sanitized)) {
  const std::vector<std::string> wrapper{"/bin/sh", "-c", "ulimit -d 400000; exec \"$0\" \"$@\""};
  server_process node;
  node.program = LEAKING_SERVER; // it has no budget, which would refuse the write
  node.start({}, wrapper);
  redis_client client(node.port());
  REQUIRE(client.call("CONFIG SET max-request-memory 2gb max-request-time-ms 60000") == "+OK");
  CHECK(client.call("SETRANGE big 500000000 x").empty());
  CHECK(node.wait() == "exited with status 2");
  node.start({}, wrapper);
  CHECK(redis_client(node.port()).call("EXISTS big") == ":0");
}

TEST_CASE("recover: an entry that needs more memory is said to, and can be left out" *
          doctest::skip(is_sanitized)) {
  const std::string limit_memory = "ulimit -d 400000;";
  const std::vector<std::string> wrapper{"/bin/sh", "-c", limit_memory + "exec \"$0\" \"$@\""};
  server_process node, recovered;
  node.start(); // the entry must pass its trial, so the node loses its memory only afterwards
  redis_client client(node.port());
  REQUIRE(client.call("CONFIG SET max-request-memory 2gb max-request-time-ms 60000") == "+OK");
  REQUIRE(client.call("SET kept yes") == "+OK");
  REQUIRE(client.call("SETRANGE big 500000000 x") == ":500000001");
  stop(node);
  node.start({}, wrapper);
  CHECK(node.wait() == "exited with status 2");
  const auto at = node.lines.back().find("crashed while applying");
  REQUIRE_MESSAGE(at != std::string::npos, node.lines.back());
  const auto report = node.lines.back().substr(at);
  CHECK(report.ends_with("(out of memory). Restart this node with more memory: its data is intact"));

  node.start({}, wrapper);
  CHECK(node.wait() == "exited with status 2");
  CHECK(node.lines.back().ends_with(report));
  const auto backup = fmt::format("backup {} {}", node.data_dir(), recovered.data_dir());
  CHECK(run_admin_command(backup, limit_memory).contains(report));

  const auto index = std::stoull(report.substr(report.find("entry ") + 6));
  const auto command = fmt::format("recover {} {} --before {}", node.data_dir(), recovered.data_dir(), index);
  const auto result = run_admin_command(command, limit_memory);
  REQUIRE_MESSAGE(result.status == 0, result.output);
  CHECK(result.contains("db 0  SETRANGE big\n"));
  CHECK_FALSE(result.contains("Warning"));
  restore_in_place(recovered);
  recovered.start();
  CHECK(redis_client(recovered.port()).get("kept") == "yes");
  CHECK(redis_client(recovered.port()).call("EXISTS big") == ":0");
}

TEST_CASE("recover: later entries are left out and listed, and the source is unchanged") {
  server_process node, recovered;
  node.start();
  redis_client client(node.port());
  for (const auto* const request :
       {"SET kept yes", "SET first secret", "SELECT 2", "MULTI", "INCR a", "DEL b c d e"})
    REQUIRE(client.call(request).starts_with('+'));
  client.call("EXEC");
  for (int n = 1; n <= 30; ++n)
    redis_client(node.port()).call(fmt::format("SET \"key\\n{}\" value", n));
  stop(node);
  const auto files = hash_files(node.data_dir());
  const auto first = index_of(node, "SET first");

  const auto result = recover(node, fmt::format("{} --before {}", recovered.data_dir(), first));
  INFO(result.output);
  REQUIRE(result.status == 0);
  CHECK(result.contains(fmt::format("Recovered the state up to index {} ", first - 1)));
  CHECK(result.contains(fmt::format("Left out: {} to ", first)));
  CHECK(result.contains(" 32 keyspace operations"));
  CHECK(result.contains("db 2  EXEC: INCR a; DEL b c d (and 1 more)\n"));
  CHECK(result.contains("more: add --dry-run"));
  CHECK_FALSE(result.contains("secret"));
  CHECK_FALSE(result.contains("key\\x0a30"));
  const auto listing = recover(node, fmt::format("--before {} --dry-run", first));
  CHECK(listing.contains("DEL b c d e\n"));
  CHECK(listing.contains("db 0  SET \"key\\x0a30\"\n"));
  const auto files_after = hash_files(node.data_dir());
  CHECK(files_after == files);
  CHECK(hash_files(recovered.data_dir()).at("identity") != files.at("identity"));

  restore_in_place(recovered);
  recovered.start();
  redis_client survivor(recovered.port());
  CHECK(survivor.get("kept") == "yes");
  CHECK(survivor.call("DBSIZE") == ":1");
  CHECK(survivor.call("SET first again") == "+OK");
}

TEST_CASE("recover: any write of a batch is listed, and can be the first to be left out") {
  server_process node, recovered;
  node.start();
  redis_client client(node.port());
  REQUIRE(client.send("SET a 1\r\nSET b 1\r\nFLUSHALL\r\nSET c 1\r\n")); // one packet
  for (int n = 0; n < 4; ++n)
    REQUIRE(client.read_line() == "+OK");
  stop(node);
  const auto index = index_of(node, "SET a");
  const auto listing = recover(node, "--list").output;
  const auto line = listing.substr(listing.rfind('\n', listing.find("FLUSHALL")));
  REQUIRE_MESSAGE(line.starts_with(fmt::format("\n  {}.2  ", index)), listing);
  const auto before = [&](std::string_view suffix) {
    return recover(node, fmt::format("{} --before {}{}", recovered.data_dir(), index, suffix));
  };
  check_rejected(before(".4"), "has no write");
  check_rejected(before(".x"), "is not a position");

  const auto result = before(".2");
  INFO(result.output);
  REQUIRE(result.status == 0);
  CHECK(result.contains("with only 2 writes of that entry"));
  // On a busy machine, the node's report of its memory can follow the batch.
  const bool has_late_settings = line.find("change_settings") != std::string::npos;
  CHECK(result.contains(has_late_settings ? " 3 keyspace operations" : " 2 keyspace operations"));
  CHECK(result.contains("db 0  SET c\n"));
  CHECK_FALSE(result.contains("SET b"));
  restore_in_place(recovered);
  recovered.start();
  CHECK(redis_client(recovered.port()).call("EXISTS a b") == ":2");
  CHECK(redis_client(recovered.port()).call("DBSIZE") == ":2");
}

TEST_CASE("recover: invalid requests are rejected and create nothing") {
  server_process node, target;
  const auto to = target.data_dir();
  node.start();
  REQUIRE(redis_client(node.port()).call("SET k v") == "+OK");
  stop(node);
  check_rejected(recover(node, to), "--before is required");
  check_rejected(recover(node, "--before 2"), "TO is required");
  check_rejected(recover(node, to + " --before 1"), "no state precedes entry 1");
  check_rejected(recover(node, to + " --before 1000"), "is beyond the log");
  check_rejected(recover(node, to + " --before 2 --term 9"), "has term 1, not 9");
  check_rejected(recover(node, node.data_dir() + " --before 2"), "is not empty");
  CHECK(recover(node, to + " --before 2 --dry-run").status == 0);
  std::filesystem::resize_file(find_file(node, "log"), 100);
  check_rejected(recover(node, to + " --before 2"), "add --force");
  CHECK_FALSE(std::filesystem::exists(to));
}

TEST_CASE("recover: only an entry after the snapshot can be left out") {
  server_process node, recovered, again;
  node.start();
  REQUIRE(redis_client(node.port()).call("SET kept yes") == "+OK");
  stop(node);
  const auto backup = run_admin_command(fmt::format("backup {} {}", node.data_dir(), recovered.data_dir()));
  const auto snapshot = std::stoull(backup.output.substr(backup.output.find("index ") + 6));
  restore_in_place(recovered);
  recovered.start();
  REQUIRE(redis_client(recovered.port()).call("SET kept no") == "+OK");
  stop(recovered);
  check_rejected(recover(recovered, fmt::format("{} --before {}", again.data_dir(), snapshot)),
                 "already covered by the snapshot");
  REQUIRE(recover(recovered, fmt::format("{} --before {}", again.data_dir(), snapshot + 1)).status == 0);
  restore_in_place(again);
  again.start();
  CHECK(redis_client(again.port()).get("kept") == "yes");
}

} // namespace troupe::test::recover_test
