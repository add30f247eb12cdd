// End-to-end tests of backups, restores, and the data directories of releases.

#include "server/cluster/versions.hpp"
#include "server/test/app/process_cluster.hpp"
#include "server/test/app/process_shards.hpp"
#include "server/test/app/server_support.hpp"
#include "test/support/skip.hpp"

#include <fstream>
#include <future>
#include <sstream>

namespace troupe::test::backups {

namespace {

std::string contents_of(const std::string& path) {
  std::ostringstream bytes;
  bytes << std::ifstream(path).rdbuf();
  return bytes.str();
}

command_result run(const std::string& command, const std::string& from, const std::string& rest = "") {
  return run_admin_command(fmt::format("{} {} {}", command, from, rest));
}

void require_success(const command_result& result) { REQUIRE_MESSAGE(result.status == 0, result.output); }

void check_failure(const command_result& result, int status, std::string_view reason) {
  CHECK(result.status == status);
  CHECK_MESSAGE(result.contains(reason), result.output);
}

/// The line of `recover --list` that contains `text`: two spaces, the index, two spaces, the time.
std::string listed_entry(const server_process& node, std::string_view text) {
  const auto listing = run("recover", node.data_dir(), "--list").output;
  const auto found = listing.find(text);
  REQUIRE_MESSAGE(found != listing.npos, listing);
  const auto begin = listing.rfind('\n', found) + 1;
  return listing.substr(begin, found - begin);
}

/// Makes the node delete or retain all segments and snapshots that it has now.
void compact(server_process& node, const std::vector<std::string>& options) {
  const auto restart = [&] {
    node.kill();
    node.start(options);
  };
  restart(); // begins a new segment
  const auto previous = node.take_snapshot();
  await([&] {
    REQUIRE(redis_client(node.port()).call("TROUPE CHECKSUM") == "+OK");
    return !std::filesystem::exists(previous);
  });
  restart();
  REQUIRE_FALSE(std::filesystem::exists(node.data_dir() + "/log-0000000000000001"));
}

} // namespace

TEST_CASE("backup: a follower's backup restores the data, users, settings and functions under any name") {
  three_node_cluster old;
  const temp_directory home;
  redis_client client(old.nodes[0].port());
  for (const auto* const request :
       {"SETRANGE large 999999 x", "CONFIG SET maxmemory 123456789", "ACL SETUSER reader on >pw +ping",
        "ACL SETUSER saver on >pw +troupe|backup", "SET last acknowledged"})
    REQUIRE_FALSE(client.call(request).starts_with('-'));
  client.call(R"lua(FUNCTION LOAD "#!lua name=l\nredis.register_function('f', function() return 7 end)")lua");
  std::ofstream(home / "password") << "pw\n";
  const auto as_user = fmt::format("{} --password-file {} --user ", home / "backup", home / "password");
  check_failure(run("backup", join_address(old.nodes[2]), as_user + "reader"), 2, "NOPERM");
  const auto has_backup = [&] { // the read makes the node catch up
    REQUIRE(redis_client(old.nodes[0].port()).get("last") == "acknowledged");
    return std::stoll(info_value(old.nodes[0].port(), "last_backup_time")) > 0;
  };
  CHECK(!has_backup());
  require_success(run("backup", join_address(old.nodes[2]), as_user + "saver"));
  CHECK(has_backup());
  CHECK(run("verify", home / "backup").contains("2 keys"));

  server_process restored, joiner;
  require_success(run("restore", home / "backup", restored.data_dir()));
  form_cluster({{restored, "gamma"}, {joiner, "alpha"}});
  redis_client reader(joiner.port());
  CHECK(reader.get("last") == "acknowledged");
  CHECK(reader.call("STRLEN large") == ":1000000");
  CHECK(reader.call("FCALL f 0") == ":7");
  CHECK(reader.call("AUTH reader pw") == "+OK");
  redis_client settings(joiner.port());
  settings.send("CONFIG GET maxmemory\r\nQUIT\r\n");
  CHECK(settings.read_to_end().find("123456789") != std::string::npos);
  CHECK(members(joiner).size() == 2);
}

TEST_CASE("backup: copies of one backup start different clusters, which keep their names") {
  server_process node, first, second;
  node.start();
  require_success(run("backup", join_address(node), first.data_dir()));
  restore_in_place(first);
  std::filesystem::copy(first.data_dir(), second.data_dir());
  first.start();
  second.start();
  const auto identity = contents_of(first.data_dir() + "/identity");
  CHECK(identity != contents_of(second.data_dir() + "/identity"));
  first.kill();
  first.start();
  CHECK(identity == contents_of(first.data_dir() + "/identity"));
  check_failure(run("verify", first.data_dir()), 1, "a server has used it");
}

TEST_CASE("backup: a server leaves a backup untouched, and names restore") {
  server_process node;
  const temp_directory home;
  const auto backup = home / "backup";
  node.start();
  REQUIRE(redis_client(node.port()).call("SET k v") == "+OK");
  SUBCASE("of a node") { require_success(run("backup", join_address(node), backup)); }
  SUBCASE("of a directory") { require_success(run("backup", node.data_dir(), backup)); }
  SUBCASE("from recover") { require_success(run("recover", node.data_dir(), backup + " --before 2")); }
  std::filesystem::remove(backup + "/lock");
  const auto list_files = [&] { return run_shell_command("ls -lan --full-time " + backup).output; };
  const auto before = list_files();
  for (const std::string options : {"", " --name a --initial-cluster a=127.0.0.1:1,b=127.0.0.1:2"})
    check_failure(run_server_command(fmt::format("--port 0 --data {}{}", backup, options), "timeout 10"), 2,
                  "troupe-admin restore " + backup);
  check_failure(run_server_command(fmt::format("--port 0 --data {}/a/b", backup), "timeout 10"), 2,
                "is inside");
  CHECK(list_files() == before);
  require_success(run("verify", backup));
}

TEST_CASE("backup: a mount of rclone without a cache is refused with the cause") {
  server_process node;
  const temp_directory remote, mount;
  node.start();
  REQUIRE(redis_client(node.port()).call("SET k v") == "+OK");
  if (run_shell_command(fmt::format("rclone --config /dev/null mount --daemon {} {} >/dev/null",
                                    remote.path(), mount.path()))
          .status != 0)
    return skip_test("rclone cannot mount a directory");
  const auto result = run("backup", join_address(node), mount / "backup");
  CHECK(run_shell_command("fusermount -uz " + mount.path()).status == 0);
  check_failure(result, 2, "--vfs-cache-mode writes");
  CHECK(!std::filesystem::exists(remote / "backup"));
}

TEST_CASE("backup: a huge manifest is damaged, and is not read") {
  server_process node;
  const temp_directory home;
  node.start();
  REQUIRE(redis_client(node.port()).call("SET k v") == "+OK");
  for (const std::string name : {"backup", "identity", "clean-shutdown"}) {
    const auto backup = home / name, file = fmt::format("{}/{}", backup, name);
    require_success(run("backup", join_address(node), backup));
    std::filesystem::resize_file(file, std::uint64_t{1} << 30U); // sparse
    check_failure(run("verify", backup), 1, file + ": is damaged: it exceeds 1 MiB");
  }
}

TEST_CASE("backup: no command writes into a data directory or a backup, or deletes its source") {
  server_process node;
  const temp_directory home;
  node.start();
  REQUIRE(redis_client(node.port()).call("SET k v") == "+OK");
  const auto backup = home / "copy.unfinished-copy";
  require_success(run("backup", join_address(node), backup));
  std::filesystem::create_directory_symlink(node.data_dir(), home / "link");
  check_failure(run("backup", join_address(node), node.data_dir() + "/backup"), 2, "is inside");
  check_failure(run("backup", node.data_dir(), home / "link/a/b/"), 2, "is inside");
  check_failure(run("recover", node.data_dir(), node.data_dir() + "/rejoin --before 2"), 2, "is inside");
  check_failure(run("restore", backup, backup + "/restored"), 2, "is inside");
  check_failure(run("restore", backup, home / "copy/"), 2, "would delete");
  require_success(run("verify", backup));
  node.kill();
  node.start();
  REQUIRE(node.port() != 0);
  CHECK(redis_client(node.port()).get("k") == "v");
}

TEST_CASE("backup: only the owner can read what the commands write, whatever the umask") {
  server_process node;
  const temp_directory home;
  node.start();
  REQUIRE(redis_client(node.port()).call("SET k v") == "+OK");
  for (const auto& arguments : {fmt::format("backup {} new/backup", join_address(node)),
                                fmt::format("recover {} recovered --before 2", node.data_dir()),
                                std::string("restore new/backup restored")})
    require_success(run_admin_command(arguments, "umask 0; cd " + home.path() + " &&"));
  CHECK(run_shell_command(fmt::format("find {} -mindepth 1 -perm /077", home.path())).output == "");
}

TEST_CASE("backup: verify and restore detect a damaged or missing file") {
  server_process node;
  const temp_directory home;
  node.start();
  require_success(run("backup", join_address(node), home / "backup"));
  for (const auto& file : std::filesystem::directory_iterator(home / "backup")) {
    const auto name = file.path().filename().string();
    if (name == "lock")
      continue;
    CAPTURE(name);
    const auto copy = home / ("copy-" + name);
    std::filesystem::copy(home / "backup", copy);
    const auto damaged = std::filesystem::path(copy) / name;
    std::fstream(damaged).seekp(8) << "damage";
    CHECK(run("verify", copy).status == 1);
    CHECK(run("restore", copy, home / "restored").status == 2);
    std::filesystem::remove(damaged);
    CHECK(run("verify", copy).status == (name == "clean-shutdown" ? 0 : 1));
  }
  CHECK_FALSE(std::filesystem::exists(home / "restored"));
}

TEST_CASE("backup: an interrupted or corrupted transfer is never taken for a backup") {
  server_process node;
  const temp_directory home;
  node.start();
  REQUIRE(redis_client(node.port()).call("SET k original") == "+OK");
  redis_client recorder(node.port());
  recorder.send("TROUPE BACKUP\r\n");
  auto stream = recorder.read_to_end();
  bool is_corrupted = false;
  SUBCASE("interrupted") { stream.pop_back(); }
  SUBCASE("corrupted") {
    stream.replace(stream.find("original"), 8, "modified");
    is_corrupted = true;
  }
  const tcp_listener fake;
  auto backup = std::async(std::launch::async, [&] {
    return run("backup", fmt::format("127.0.0.1:{}", fake.port()), home / "backup");
  });
  auto connection = fake.accept();
  for (const auto& reply : {std::string("+PONG\r\n"), stream}) {
    char request[256];
    CHECK(::recv(connection.get(), request, sizeof request, 0) > 0);
    CHECK(::send(connection.get(), reply.data(), reply.size(), MSG_NOSIGNAL) == std::ssize(reply));
  }
  if (!is_corrupted) { // what a kill would leave behind
    await([&] { return std::filesystem::exists(home / "backup.unfinished-copy/identity"); });
    check_failure(run("backup", join_address(node), home / "backup"), 2, "another process uses");
    std::filesystem::copy(home / "backup.unfinished-copy", home / "killed");
    check_failure(run("verify", home / "killed"), 1, "incomplete backup");
    check_failure(run("backup", home / "killed", home / "other"), 2, "incomplete backup");
    check_failure(run_server_command("--port 0 --data " + home / "killed"), 2, "incomplete backup");
    std::filesystem::remove_all(home / "killed");
  }
  connection.close();
  check_failure(backup.get(), 2, is_corrupted ? "corrupted in transit" : "connection closed");
  CHECK(std::filesystem::is_empty(home.path()));
}

TEST_CASE("recover: a FLUSHALL can be undone after compaction, by index and by time") {
  server_process node, by_index, by_time;
  node.start();
  REQUIRE(redis_client(node.port()).call("SET early 1") == "+OK");
  node.take_snapshot();
  redis_client client(node.port());
  REQUIRE(client.call("SET late 2") == "+OK");
  const auto second = [&] {
    client.call("TIME");
    client.read_line();
    auto seconds = client.read_line();
    client.read_line();
    client.read_line();
    return seconds;
  };
  await([&, start = second()] { return second() != start; }); // the listing shows whole seconds
  REQUIRE(client.call("FLUSHALL") == "+OK");
  REQUIRE(client.call("SET after 3") == "+OK");
  compact(node, {});

  const auto line = listed_entry(node, "  db 0  FLUSHALL");
  const auto time = line.substr(line.rfind("  ") + 2);
  require_success(
      run("recover", node.data_dir(), fmt::format("{} --before {}", by_index.data_dir(), std::stoull(line))));
  require_success(
      run("recover", node.data_dir(), fmt::format("{} --before-time '{}'", by_time.data_dir(), time)));
  for (auto* const restored : {&by_index, &by_time}) {
    restore_in_place(*restored);
    restored->start();
    CHECK(redis_client(restored->port()).call("EXISTS early late") == ":2");
    CHECK(redis_client(restored->port()).call("EXISTS after") == ":0");
  }
  const auto dry_run = [&](const std::string& at) {
    return run("recover", node.data_dir(), fmt::format("--dry-run --before-time '{}'", at));
  };
  check_failure(dry_run(time + "+01:00"), 2, "is not retained");
  check_failure(dry_run(time + ".5-01:00"), 2, "no entry at or after");
  check_failure(dry_run("2026-02-30T00:00:00Z"), 2, "expected a time");

  compact(node, {"--retention", "0"});
  await([&] { return std::filesystem::is_empty(node.data_dir() + "/history"); });
  check_failure(dry_run(time), 2, "See --list");
}

TEST_CASE(
    "golden: directories and backups from before 0.7.0 are refused untouched, and the way out is named") {
  constexpr std::string_view way_out = "Run 0.7.0";
  for (const std::string_view version : {"0.5.0", "0.6.0"}) {
    CAPTURE(version);
    const temp_directory home;
    require_success(run_shell_command(
        fmt::format("tar xzf '{}'/golden/refused-{}.tar.gz -C {}", TROUPE_TEST_DIR, version, home.path())));
    const auto digest = [&] {
      return run_shell_command(fmt::format("find {} -type f | sort | xargs sha256sum", home.path())).output;
    };
    const auto before = digest();
    for (const auto* const name : {"alpha", "backup"})
      check_failure(
          run_server_command(fmt::format("--port 0 --name alpha --data {}", home / name), "timeout 60"), 2,
          way_out);
    check_failure(run("backup", home / "alpha", home / "replayed"), 2, way_out);
    check_failure(run("restore", home / "backup", home / "restored"), 2, way_out);
    check_failure(run("verify", home / "backup"), 1, way_out);
    CHECK(digest() == before);
  }
}

void accept_kept_copy(const server_process& node, int slot) {
  await([&] {
    const auto shard = info_value(node.port(), "shard_name");
    return redis_client(node.port()).call(fmt::format("CLUSTER SETSLOT {} NODE {} FORCE", slot, shard)) ==
           "+OK";
  });
}

TEST_CASE("golden: the data directories and backups of earlier releases are read") {
  int releases = 0;
  for (const auto& release : std::filesystem::directory_iterator(TROUPE_TEST_DIR "/golden")) {
    if (!release.is_directory())
      continue;
    ++releases;
    const auto golden = release.path().string();
    CAPTURE(golden);
    const temp_directory home;
    require_success(
        run_shell_command(fmt::format("tar xzf '{}'/directories.tar.gz -C {}", golden, home.path())));
    // Every payload is decoded, and replaying the log leads to the same snapshot, byte for byte.
    CHECK(run("recover", home / "alpha", "--list").output == contents_of(home / "entries.txt"));
    auto checksum = contents_of(golden + "/checksum.txt");
    checksum.pop_back();
    CHECK(run("backup", home / "alpha", home / "replayed").contains(checksum));
    CHECK(run("verify", home / "backup").contains(checksum));
    for (const auto* const name : {"alpha", "backup"}) {
      CAPTURE(name);
      server_process node;
      std::filesystem::copy(home / name, node.data_dir(), std::filesystem::copy_options::recursive);
      if (name == std::string_view("backup"))
        restore_in_place(node);
      node.start({"--name", "alpha", "--topology", golden.ends_with("-shard") ? "sharded" : "standalone"});
      REQUIRE_MESSAGE(node.port() != 0, node.lines.back());
      if (const auto file = golden + "/kept-slot.txt"; std::filesystem::exists(file))
        accept_kept_copy(node, std::stoi(contents_of(file)));
      await([&] { return redis_client(node.port()).call("EXISTS absent") == ":0"; });
      await([&] {
        return info_value(node.port(), "raft_cluster_version") ==
               std::to_string(cluster::latest_cluster_version);
      });
      redis_client client(node.port());
      client.send(contents_of(golden + "/requests.txt") + "QUIT\n");
      const auto replies = client.read_to_end();
      CHECK(replies == contents_of(golden + "/replies.resp"));
    }
  }
  CHECK(releases > 0);
}

} // namespace troupe::test::backups
