// troupe-server and its environment: volumes, service variables, signals, durability and permissions.

#include "server/test/app/process_cluster.hpp"
#include "server/test/app/server_support.hpp"

#include <fstream>

namespace troupe::test::platform_test {

namespace {

void make_fresh_volume(const std::string& path) {
  std::filesystem::create_directories(path + "/lost+found");
  std::filesystem::create_directories(path + "/.snapshot");
}

/// Assignments for a shell. LD_PRELOAD cannot have a path with a space.
std::string preloading(const std::filesystem::path& library) {
  return fmt::format(
      "ASAN_OPTIONS=verify_asan_link_order=0 LD_LIBRARY_PATH='{}':$LD_LIBRARY_PATH LD_PRELOAD={}",
      library.parent_path().string(), library.filename().string());
}

command_result run_logging_syncs(const std::string& arguments) {
  return run_admin_command(arguments, preloading(SYNC_LOGGER));
}

bool was_synced_last(const command_result& result, const std::string& path) {
  const auto last = result.output.rfind("synced ");
  return last != std::string::npos && result.output.substr(last).starts_with("synced " + path + "\n");
}

} // namespace

TEST_CASE("platform: a volume with lost+found counts as empty") {
  server_process first, second;
  make_fresh_volume(first.data_dir());
  make_fresh_volume(second.data_dir());
  first.start();
  REQUIRE(redis_client(first.port()).call("SET k v") == "+OK");
  SUBCASE("joining") {
    first.kill();
    form_cluster({{first, "first"}, {second, "second"}});
    CHECK(redis_client(second.port()).get("k") == "v");
  }
  SUBCASE("backup") {
    const temp_directory backup;
    make_fresh_volume(backup.path());
    CHECK(run_admin_command(fmt::format("backup {} {}", first.data_dir(), backup.path())).status == 0);
    CHECK(run_admin_command(fmt::format("restore {} {}", backup.path(), second.data_dir())).status == 0);
    second.start();
    CHECK(redis_client(second.port()).get("k") == "v");
  }
}

TEST_CASE("platform: service link variables and empty variables are ignored") {
  server_process server;
  server.start({}, {"/usr/bin/env", "TROUPE_PEER_PORT=tcp://10.0.0.1:1", "TROUPE_HTTP_PORT=udp://10.0.0.1:1",
                    "TROUPE_SENTINEL_PORT=sctp://[fd00::1]:1", "TROUPE_NAME=/web/troupe",
                    "TROUPE_CONFIG=", "TROUPE_BIND=", "TROUPE_TLS_CA="});
  CHECK(server.port() != 0);
  for (const auto& line : server.lines)
    CHECK(line.find("/web/troupe") == line.npos);
  // A list with --in-memory is rejected after all options have been parsed.
  CHECK(run_server_command("--in-memory --initial-cluster a=a:1,b=b:1", "TROUPE_PORT=tcp://10.0.0.1:6379")
            .contains("excludes --in-memory"));
  CHECK(run_server_command("--initial-cluster a=a:1,b=b:1", "TROUPE_PORT=63x9").contains("--port"));
}

TEST_CASE("platform: hangup and user signals do not stop a server") {
  server_process server;
  server.start();
  for (const int number : {SIGHUP, SIGUSR1, SIGUSR2, SIGPIPE, SIGXFSZ})
    server.signal(number);
  CHECK(redis_client(server.port()).call("SET k v") == "+OK");
}

TEST_CASE("platform: while a node waits for its cluster, SIGHUP is ignored and SIGTERM exits with status 0") {
  const temp_directory home;
  const tcp_listener unresponsive_member;
  const troupe::sim::watchdog guard;
  const troupe::sim::child_process server(
      {TROUPE_SERVER, "--port", "0", "--data", home / "data", "--initial-cluster",
       fmt::format("a=127.0.0.1:{},b=127.0.0.1:1", unresponsive_member.port())},
      guard);
  const auto connection = unresponsive_member.accept();
  server.signal(SIGHUP);
  server.signal(SIGTERM);
  while (!server.exit_description())
    ::usleep(1'000);
  CHECK(*server.exit_description() == "exited with status 0");
}

TEST_CASE("platform: a server keeps running when standard error is unwritable") {
  for (const std::string redirection : {"2>/dev/full", "<&- >&- 2>&-"}) {
    const auto port = tcp_listener().port();
    const troupe::sim::watchdog guard;
    const troupe::sim::child_process server(
        {"/bin/sh", "-c",
         fmt::format("exec '{}' --in-memory --port {} {}", TROUPE_SERVER, port, redirection)},
        guard);
    while (!server.exit_description() && !try_to_connect(port))
      ::usleep(1'000);
    CHECK(redis_client(port).call("SET k v") == "+OK");
  }
}

TEST_CASE("platform: backup syncs the parent directory last, and leaves its other entries alone") {
  const temp_directory home;
  server_process node;
  node.start();
  node.kill();
  std::filesystem::copy(node.data_dir(), home / "store.new");
  const auto result = run_logging_syncs(fmt::format("backup {0}/store.new {0}/store", home.path()));
  INFO(result.output);
  CHECK(was_synced_last(result, home.path()));
  CHECK(std::filesystem::exists(home / "store.new"));
}

TEST_CASE("platform: where a directory cannot be synced, the tools work and a node refuses to start") {
  server_process node;
  node.start();
  REQUIRE(redis_client(node.port()).call("SET k v") == "+OK");
  for (const int error : {EINVAL, ENOTSUP, EIO}) {
    const temp_directory home;
    const auto prefix = fmt::format("cd {} && {} DIRECTORY_SYNC_ERRNO={} timeout 60", home.path(),
                                    preloading(SYNC_LOGGER), error);
    make_fresh_volume(home / "volume");
    for (const auto& arguments :
         {fmt::format("backup {} new/backup", join_address(node)),
          fmt::format("recover {} recovered --before 2", node.data_dir()),
          std::string("restore new/backup volume"), std::string("certificates certs a")}) {
      const auto result = run_admin_command(arguments, prefix);
      CHECK_MESSAGE(result.status == (error == EIO ? 2 : 0), arguments, " printed ", result.output);
    }
    if (error != EIO)
      for (const std::string directory : {"volume", "empty"})
        CHECK(run_server_command("--port 0 --data " + directory, prefix).contains("cannot sync a directory"));
  }
}

TEST_CASE("platform: certificates and their new directories are synced") {
  const temp_directory home;
  const auto result = run_logging_syncs(fmt::format("certificates {} alpha", home / "a/b"));
  INFO(result.output);
  for (const auto* path : {"\n", "/a\n", "/a/b/ca.key", "/a/b/ca.pem", "/a/b/alpha.key"})
    CHECK(result.contains("synced " + home.path() + path));
  CHECK(was_synced_last(result, home / "a/b"));
  CHECK(result.contains("never for both"));
}

TEST_CASE("platform: a private key never goes into a file that another user may have opened") {
  const temp_directory home;
  std::ofstream(home / "alpha.key").flush();
  std::ifstream opened_before(home / "alpha.key");
  REQUIRE(run_admin_command(fmt::format("certificates {} alpha", home.path()), "umask 0;").status == 0);
  CHECK(opened_before.get() == EOF);
  CHECK(std::filesystem::status(home / "alpha.key").permissions() == std::filesystem::perms{0600});
}

TEST_CASE("platform: a certificate is renewed, but one of another CA is not replaced") {
  const temp_directory home;
  const auto issue = fmt::format("certificates {} alpha", home.path());
  REQUIRE(run_admin_command(issue).status == 0);
  REQUIRE(run_admin_command(issue).status == 0);
  const auto key = file_contents(home / "alpha.key");
  std::filesystem::remove(home / "ca.key");
  std::filesystem::remove(home / "ca.pem");
  CHECK(run_admin_command(issue).contains("is from another CA"));
  CHECK(file_contents(home / "alpha.key") == key);
  CHECK_FALSE(std::filesystem::exists(home / "ca.pem"));
}

TEST_CASE("platform: a CA whose key is stored elsewhere is not replaced") {
  const temp_directory home;
  REQUIRE(run_admin_command(fmt::format("certificates {} alpha", home.path())).status == 0);
  std::filesystem::remove(home / "ca.key");
  CHECK(run_admin_command(fmt::format("certificates {} beta", home.path()))
            .contains("cannot open " + home / "ca.key"));
}

} // namespace troupe::test::platform_test
