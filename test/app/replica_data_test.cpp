// End-to-end tests of `troupe-replica --data` and `troupe-check log`.

#include "actors/disk/disk_log.hpp"
#include "actors/disk/posix_file_system.hpp"
#include "test/app/replica_process.hpp"

#include <map>

namespace troupe::test::replica_data_test {

namespace {

/// A single-replica cluster with a data directory.
struct single_replica : udp_simulator {
  temp_directory home;
  std::string data = home / "data";
  single_replica() {
    arguments.resize(2);
    arguments.insert(arguments.end(), {"--data", data});
  }
  /// Sends a request and waits for its reply.
  std::string call(const std::string& mid, const std::string& fields) {
    // No retries: a duplicate reply would be mistaken for the next incarnation's hello.
    send(R"({"src":"00F1","dst":"0000","leader":"FFFF","MID":")" + mid + "\"," + fields + "}");
    for (;;) {
      const auto reply = receive();
      if (reply.find("\"MID\":\"" + mid) != std::string::npos)
        return reply;
    }
  }
};

int check_log(const std::string& data, std::string& out) {
  process checker({TROUPE_CHECK, "log", data});
  const auto status = checker.wait();
  out = checker.out() + checker.err();
  return status;
}

/// Inverts a byte. Writing a constant would change nothing if a salt or a checksum happens to have that
/// value.
void corrupt_byte(const std::string& path, std::streamoff offset) {
  std::fstream file(path, std::ios::in | std::ios::out | std::ios::binary);
  const auto byte = file.seekg(offset).get();
  REQUIRE(file.seekp(offset).put(static_cast<char>(~byte)).good());
}

} // namespace

TEST_CASE("troupe-replica: with --data, acknowledged writes survive repeated SIGKILL") {
  single_replica sim;
  for (int incarnation = 0; incarnation < 5; ++incarnation) {
    replica_process replica(sim.arguments);
    CHECK(is_hello(sim.receive()));
    if (incarnation > 0)
      CHECK(sim.call(fmt::format("g{}", incarnation), R"("type":"get","key":"k")")
                .find(fmt::format("\"value\":\"{}\"", incarnation - 1)) != std::string::npos);
    CHECK(sim.call(fmt::format("p{}", incarnation),
                   fmt::format(R"("type":"put","key":"k","value":"{}")", incarnation))
              .find("\"ok\"") != std::string::npos);
    replica.signal(SIGKILL);
    CHECK(replica.wait() == 1000 + SIGKILL);
  }
  std::string output;
  CHECK(check_log(sim.data, output) == 0);
  CHECK(output.starts_with(
      "log of replica 0000 of 0000\nterm 5, voted for 0000\nentries 1 to 10, terms 1 to 5\n"));
  process lister({TROUPE_CHECK, "log", "--entries", sim.data});
  CHECK(lister.wait() == 0);
  CHECK(lister.out().find(R"("MID":"p4"},"command":["SET","k","4"])") != std::string::npos);
}

TEST_CASE("troupe-check log: a partly initialized directory counts as unused, as it does for the replica") {
  single_replica sim;
  {
    // Created directly: a replica might elect itself and write to its log before it is killed.
    troupe::disk::posix_file_system files(sim.data, troupe::disk::posix_file_system::access::exclusive);
    const troupe::disk::disk_log log(files, {troupe::replica_id{0}, {troupe::replica_id{0}}});
  }
  std::string output;
  CHECK(check_log(sim.data, output) == 0);
  std::filesystem::remove(sim.data + "/identity");
  CHECK(check_log(sim.data, output) == 3);
  CHECK(output == fmt::format("troupe-check: {}: not a data directory: missing file identity\n", sim.data));
  replica_process replica(sim.arguments);
  CHECK(is_hello(sim.receive()));
  CHECK(sim.call("1", R"("type":"put","key":"k","value":"v")").find("\"ok\"") != std::string::npos);
  replica.signal(SIGKILL);
  replica.wait();
  std::filesystem::remove(sim.data + "/identity");
  CHECK(check_log(sim.data, output) == 1);
  CHECK(output.find("identity: is missing, although a log exists") != std::string::npos);
}

TEST_CASE("troupe-replica: refuses the log of another state machine, and leaves it untouched") {
  single_replica sim;
  const auto contents = [&] {
    troupe::disk::posix_file_system files(sim.data, troupe::disk::posix_file_system::access::exclusive);
    std::map<std::string, std::string> all;
    for (const auto& name : files.list())
      all[name] = files.read(name);
    return all;
  };
  {
    troupe::disk::posix_file_system files(sim.data, troupe::disk::posix_file_system::access::exclusive);
    const troupe::disk::disk_log log(files, {troupe::replica_id{0}, {troupe::replica_id{0}}});
  }
  const auto before = contents();
  replica_process replica(sim.arguments);
  CHECK(replica.wait() == 2);
  CHECK(replica.err().find("was written by troupe-server") != std::string::npos);
  CHECK(contents() == before);
}

TEST_CASE("troupe-replica: rejects a foreign, locked or damaged directory with a one-line error") {
  single_replica sim;
  const auto check_rejected = [&](const std::vector<std::string>& arguments, const std::string& expected) {
    replica_process replica(arguments);
    CHECK(replica.wait() == 2);
    CHECK(std::ranges::count(replica.err(), '\n') == 1);
    CHECK_MESSAGE(replica.err().find(expected) != std::string::npos, replica.err());
  };
  {
    replica_process replica(sim.arguments);
    CHECK(is_hello(sim.receive()));
    CHECK(sim.call("1", R"("type":"put","key":"k","value":"v")").find("\"ok\"") != std::string::npos);
    CHECK(sim.call("2", R"("type":"put","key":"k","value":"w")").find("\"ok\"") != std::string::npos);
    check_rejected(sim.arguments, "another process uses this directory");
    replica.signal(SIGTERM);
    CHECK(replica.wait() == 0);
  }
  auto other = sim.arguments;
  other[1] = "0001";
  check_rejected(other, "the log belongs to replica 0000, not 0001");
  other[1] = "0000";
  other.insert(other.begin() + 2, "0001");
  check_rejected(other, "the log has initial members 0000, not 0000 0001");
  check_rejected({sim.arguments[0], "0000", "--data", "/no/such/place"},
                 "/no/such/place: No such file or directory");
  // Corrupt a batch that later batches follow.
  const auto segment = sim.data + "/log-0000000000000001";
  corrupt_byte(segment, 172);
  check_rejected(sim.arguments, segment + ": at byte ");
  std::string output;
  CHECK(check_log(sim.data, output) == 1);
  CHECK(output.find("damaged record in synced data") != std::string::npos);
  CHECK(check_log(sim.home.path(), output) == 3);
  CHECK(output.find("not a data directory") != std::string::npos);
  // Corrupt the identity file.
  corrupt_byte(sim.data + "/identity", 21);
  CHECK(check_log(sim.data, output) == 1);
  CHECK(output.starts_with(sim.data + "/identity: is damaged"));
  check_rejected(sim.arguments, "/identity: is damaged");
  std::filesystem::remove(sim.data + "/identity");
  CHECK(check_log(sim.data, output) == 1);
  CHECK(output.starts_with(segment + ": at byte ")); // the same error as the replica's
  check_rejected(sim.arguments, segment + ": at byte ");
  REQUIRE(::mkfifo((sim.data + "/identity").c_str(), 0666) == 0);
  CHECK(check_log(sim.data, output) == 3);
  check_rejected(sim.arguments, "/identity: not a regular file");
}

TEST_CASE("troupe-replica: the advice for a damaged log depends on whether there are peers") {
  single_replica sim;
  const auto advice = [&] {
    {
      replica_process replica(sim.arguments);
      CHECK(is_hello(sim.receive()));
    }
    corrupt_byte(sim.data + "/identity", 21);
    replica_process replica(sim.arguments);
    CHECK(replica.wait() == 2);
    return replica.err();
  };
  SUBCASE("a replica with peers must stay down") {
    sim.arguments.insert(sim.arguments.begin() + 2, {"0001", "0002"});
    CHECK(advice().find("is damaged. This replica cannot rejoin its cluster: leave it stopped") !=
          std::string::npos);
  }
  SUBCASE("a single one may start anew") {
    CHECK(advice().find("or empty it, which deletes all keys") != std::string::npos);
    std::filesystem::remove_all(sim.data);
    const replica_process replica(sim.arguments);
    CHECK(is_hello(sim.receive()));
  }
}

TEST_CASE("troupe-check: does not report a running replica's log as damaged") {
  single_replica sim;
  sim.arguments.insert(sim.arguments.end(), {"--snapshot-after", "3000"});
  replica_process replica(sim.arguments);
  CHECK(is_hello(sim.receive()));
  for (int i = 0; i < 200; ++i) {
    const auto put = fmt::format(R"("type":"put","key":"k{}","value":"{}")", i % 7, std::string(100, 'v'));
    CHECK(sim.call(fmt::format("p{}", i), put).find("\"ok\"") != std::string::npos);
    if (i % 20 == 0) {
      std::string output;
      CHECK(check_log(sim.data, output) == 0);
      CHECK_MESSAGE(output.starts_with("log of replica 0000 of 0000 (in use"), output);
    }
  }
}

} // namespace troupe::test::replica_data_test
