// End-to-end tests of `troupe-replica --data` and `troupe-check log`.

#include "actors/log_store/disk/disk_log.hpp"
#include "actors/log_store/disk/real_files.hpp"
#include "test/app/replica_process.hpp"

using namespace troupe::test;

namespace {

/// A single-replica cluster with a data directory.
struct alone : udp_simulator {
  folder home;
  std::string data = home.path + "/data";
  alone() {
    arguments.resize(2);
    arguments.insert(arguments.end(), {"--data", data});
  }
  /// Sends a request and waits for its reply.
  std::string ask(const std::string& mid, const std::string& what) {
    // No retries: a duplicate reply would be mistaken for the next incarnation's hello.
    send(R"({"src":"00F1","dst":"0000","leader":"FFFF","MID":")" + mid + "\"," + what + "}");
    for (;;) {
      const auto answer = receive();
      if (answer.find("\"MID\":\"" + mid) != std::string::npos)
        return answer;
    }
  }
};

int check_log(const std::string& data, std::string& out) {
  process p({"log", data}, "/", -1, TROUPE_CHECK);
  const auto status = p.wait();
  out = p.out + p.err;
  return status;
}

} // namespace

TEST_CASE("troupe-replica: with --data, acknowledged writes survive repeated SIGKILL") {
  alone s;
  for (int life = 0; life < 5; ++life) {
    process p(s.arguments);
    CHECK(is_hello(s.receive()));
    if (life > 0)
      CHECK(s.ask(fmt::format("g{}", life), R"("type":"get","key":"k")")
                .find(fmt::format("\"value\":\"{}\"", life - 1)) != std::string::npos);
    CHECK(s.ask(fmt::format("p{}", life), fmt::format(R"("type":"put","key":"k","value":"{}")", life))
              .find("\"ok\"") != std::string::npos);
    p.signal(SIGKILL);
    CHECK(p.wait() == 1000 + SIGKILL);
  }
  std::string told;
  CHECK(check_log(s.data, told) == 0);
  CHECK(told.starts_with(
      "log of replica 0000 of 0000\nterm 5, voted for 0000\nentries 1 to 10, terms 1 to 5\n"));
}

TEST_CASE("troupe-check log: a partly initialized directory counts as unused, as it does for the replica") {
  alone s;
  {
    // Created directly: a replica might elect itself and write to its log before it is killed.
    troupe::disk::real_files files(s.data, troupe::disk::real_files::access::own);
    const troupe::disk::disk_log log(files, {troupe::replica_id{0}, {troupe::replica_id{0}}});
  }
  std::string told;
  CHECK(check_log(s.data, told) == 0);
  std::filesystem::remove(s.data + "/identity");
  CHECK(check_log(s.data, told) == 3);
  CHECK(told == fmt::format("troupe-check: {}: not a data directory: missing file identity\n", s.data));
  process p(s.arguments);
  CHECK(is_hello(s.receive()));
  CHECK(s.ask("1", R"("type":"put","key":"k","value":"v")").find("\"ok\"") != std::string::npos);
  p.signal(SIGKILL);
  p.wait();
  std::filesystem::remove(s.data + "/identity");
  CHECK(check_log(s.data, told) == 1);
  CHECK(told.find("identity: is missing, although a log exists") != std::string::npos);
}

TEST_CASE("troupe-replica: rejects a foreign, locked or damaged directory with a one-line error") {
  alone s;
  const auto refused = [&](const std::vector<std::string>& arguments, const std::string& with) {
    process p(arguments);
    CHECK(p.wait() == 2);
    CHECK(std::count(p.err.begin(), p.err.end(), '\n') == 1);
    CHECK_MESSAGE(p.err.find(with) != std::string::npos, p.err);
  };
  {
    process p(s.arguments);
    CHECK(is_hello(s.receive()));
    CHECK(s.ask("1", R"("type":"put","key":"k","value":"v")").find("\"ok\"") != std::string::npos);
    CHECK(s.ask("2", R"("type":"put","key":"k","value":"w")").find("\"ok\"") != std::string::npos);
    refused(s.arguments, "another process uses this directory");
    p.signal(SIGTERM);
    CHECK(p.wait() == 0);
  }
  auto other = s.arguments;
  other[1] = "0001";
  refused(other, "the log belongs to replica 0000, not 0001");
  other[1] = "0000";
  other.insert(other.begin() + 2, "0001");
  refused(other, "the log has initial members 0000, not 0000 0001");
  refused({s.arguments[0], "0000", "--data", "/no/such/place"}, "/no/such/place: No such file or directory");
  // Corrupt a byte of the first batch, after the header, batch, base and hard state records.
  const auto segment = s.data + "/log-0000000000000001";
  std::fstream(segment, std::ios::in | std::ios::out | std::ios::binary).seekp(172).put('?');
  refused(s.arguments, segment + ": at byte ");
  std::string told;
  CHECK(check_log(s.data, told) == 1);
  CHECK(told.find("damaged record in synced data") != std::string::npos);
  CHECK(check_log(s.home.path, told) == 3);
  CHECK(told.find("not a data directory") != std::string::npos);
  // Corrupt the identity file.
  std::fstream(s.data + "/identity", std::ios::in | std::ios::out | std::ios::binary).seekp(21).put('7');
  CHECK(check_log(s.data, told) == 1);
  CHECK(told.starts_with(s.data + "/identity: is damaged"));
  refused(s.arguments, "/identity: is damaged");
  std::filesystem::remove(s.data + "/identity");
  CHECK(check_log(s.data, told) == 1);
  CHECK(told.starts_with(segment + ": at byte ")); // the same error as the replica's
  refused(s.arguments, segment + ": at byte ");
  REQUIRE(::mkfifo((s.data + "/identity").c_str(), 0666) == 0);
  CHECK(check_log(s.data, told) == 3);
  refused(s.arguments, "/identity: not a regular file");
}

TEST_CASE("troupe-check: does not report a running replica's log as damaged") {
  alone s;
  s.arguments.insert(s.arguments.end(), {"--snapshot-after", "3000"});
  process p(s.arguments);
  CHECK(is_hello(s.receive()));
  for (int i = 0; i < 200; ++i) {
    const auto put = fmt::format(R"("type":"put","key":"k{}","value":"{}")", i % 7, std::string(100, 'v'));
    CHECK(s.ask(fmt::format("p{}", i), put).find("\"ok\"") != std::string::npos);
    if (i % 20 == 0) {
      std::string told;
      CHECK(check_log(s.data, told) == 0);
      CHECK_MESSAGE(told.starts_with("log of replica 0000 of 0000 (in use"), told);
    }
  }
}
