// Which directory troupe-server uses, and how it treats the file system there.

#include "server/test/app/server_support.hpp"
#include "test/support/skip.hpp"

namespace troupe::test::data_directory_test {

namespace {

/// A server that gets no option but its port and `options`.
class plain_server : public process {
 public:
  plain_server(const temp_directory& folder, const reserved_port& port, std::vector<std::string> options = {})
      : process(command_line(port, std::move(options)), folder.path()),
        port_(static_cast<std::uint16_t>(std::stoul(port.text()))) {
    await_output("listening for clients");
  }
  std::string call(const std::string& command) const { return redis_client(port_).call(command); }
  std::string setting(const std::string& name) const {
    redis_client client(port_);
    client.send("CONFIG GET " + name + "\r\nQUIT\r\n");
    return client.read_to_end();
  }

 private:
  static std::vector<std::string> command_line(const reserved_port& port, std::vector<std::string> options) {
    options.insert(options.end(), {"--port", port.text()});
    return command_line_of(TROUPE_SERVER, std::move(options));
  }

  std::uint16_t port_;
};

/// Checks that the server exits with this error, and has created nothing in its working directory.
void check_refused(const std::string& config, const std::string& error, const std::string& variables = "") {
  const temp_directory home;
  const temp_directory folder;
  const auto result = run_server_command("--port 0 --config " + home.write("server.conf", config),
                                         fmt::format("cd {} && {} timeout 10", folder.path(), variables));
  INFO(config, variables, " printed ", result.output);
  CHECK(result.status == 2);
  CHECK(result.contains(error));
  CHECK(std::filesystem::is_empty(folder.path()));
}

} // namespace

TEST_CASE("data directory: without --data, each server in a folder keeps its own data") {
  const temp_directory folder;
  const reserved_port first_port;
  const reserved_port second_port;
  {
    const plain_server first(folder, first_port);
    const plain_server second(folder, second_port);
    REQUIRE(first.call("INCRBY count 10") == ":10");
    REQUIRE(second.call("INCRBY count 20") == ":20");
    CHECK(first.setting("appendfsync").find("always") != std::string::npos);
  }
  CHECK(plain_server(folder, second_port).call("INCR count") == ":21");
  CHECK(plain_server(folder, first_port, {"--name", "renamed"}).call("INCR count") == ":11");
  CHECK(std::filesystem::exists(folder / ("troupe-" + first_port.text())));
}

TEST_CASE("data directory: a default that another server uses is refused, with the options") {
  const temp_directory folder;
  process first({TROUPE_SERVER, "--port", "0"}, folder.path());
  first.await_output("listening for clients");
  const auto second = run_server_command("--port 0", "cd " + folder.path() + " && timeout 10");
  CHECK(second.status == 2);
  CHECK_MESSAGE(second.contains("--data DIR"), second.output);
}

TEST_CASE("data directory: --in-memory writes nothing, promises nothing, and overrides only the variable") {
  const temp_directory folder;
  const reserved_port port;
  const plain_server server(folder, port, {"--in-memory"});
  CHECK(server.call("SET k v") == "+OK");
  CHECK(server.setting("appendfsync").find("\r\nno\r\n") != std::string::npos);
  process contained({"/usr/bin/env", "TROUPE_DATA=store", TROUPE_SERVER, "--port", "0", "--in-memory"},
                    folder.path());
  contained.await_output("in-memory storage");
  CHECK(std::filesystem::is_empty(folder.path()));
  check_refused("data = store\n", "--data excludes --in-memory", "TROUPE_IN_MEMORY=yes");
}

TEST_CASE("data directory: the configuration may have any line ends") {
  for (const std::string end : {"\n", "\r\n", "\r", "\xE2\x80\xA8"}) {
    const temp_directory folder;
    const reserved_port port;
    const auto config =
        folder.write("server.conf", fmt::format("\xEF\xBB\xBF# caf\xE9{0}data = donn\u00E9es{0}", end));
    const plain_server server(folder, port, {"--config", config});
    CHECK(std::filesystem::exists(folder / "donn\u00E9es/identity"));
    check_refused(fmt::format("# comment{0}{0}prot = 1{0}", end), ":3: unknown setting prot");
  }
}

TEST_CASE("data directory: a value that only looks right is refused, and the character is named") {
  using namespace std::string_literals;
  check_refused("data = \u201Cstore\u201D\n",
                ":1: --data: the value has a curly or other typographic quote (U+201C)");
  check_refused("data = \u2018store\u2019\n", "U+2018");
  check_refused("data =\u00A0store\n", "no-break");
  check_refused("data\u00A0= store\n", "no-break");
  check_refused("data = \"my\u00A0store\"\n", "no-break");
  check_refused("data =\u00A0\"my store\"\n", "no-break");
  check_refused("data = store\u200B # comment\n", "U+200B");
  check_refused("data = store\u2013one\n", "U+2013");
  check_refused("data = \x93store\x94\n", "not UTF-8");
  check_refused("d\0a\0t\0a\0=\0s\0"s, "UTF-16");
  check_refused("data = store;\n", "[;]");
  check_refused("data = store#2\n", "a # cuts off");
  check_refused("name = \u201Calpha\u201D\n", "U+201C");
  check_refused("redeliver-pops = \u201Cqueue:*\u201D\n", "U+201C");
  check_refused("", "U+000D", "TROUPE_DATA='store\r'");
  check_refused("", "[\"]", "TROUPE_DATA='\"store\"'");
}

TEST_CASE("data directory: one that exists may have any name") {
  const temp_directory folder;
  const reserved_port port;
  std::filesystem::create_directory(folder / "Ada\u2019s");
  for (const std::string name : {"Ada\u2019s/store", "Ada\u2019s/store/", "\u201Cstore\u201D"}) {
    std::filesystem::create_directory(folder / "\u201Cstore\u201D");
    CHECK(plain_server(folder, port, {"--data", name}).call("SET k v") == "+OK");
  }
}

TEST_CASE("data directory: a file system that reports no size keeps the history, and takes a trace") {
  const temp_directory mount_point;
  if (run_shell_command("unshare -rm mount -t ramfs none " + mount_point.path()).status != 0) {
    skip_test("this user cannot mount a ramfs");
    return;
  }
  const reserved_port port;
  process server({"/usr/bin/env", "unshare", "-rm", "sh", "-c",
                  R"(mount -t ramfs none "$1" && exec "$0" --data "$1" --port "$2")", TROUPE_SERVER,
                  mount_point.path(), port.text()});
  server.await_output("listening for clients");
  const std::filesystem::path history =
      fmt::format("/proc/{}/root{}/history", server.id(), mount_point.path());
  std::filesystem::create_directory(history);
  const auto recent = history / "log-0000000000000002";
  const auto expired = history / "log-0000000000000001";
  std::ofstream(recent) << "entries";
  for (int pass = 0; pass < 2; ++pass) { // the second shows that the first has ended
    std::ofstream(history / "new") << "entries";
    std::filesystem::last_write_time(history / "new",
                                     std::filesystem::file_time_type::clock::now() - std::chrono::hours(25));
    std::filesystem::rename(history / "new", expired);
    await([&] { return !std::filesystem::exists(expired); });
  }
  CHECK(std::filesystem::exists(recent));
  const auto reply = redis_client(static_cast<std::uint16_t>(std::stoul(port.text()))).call("TROUPE TRACE 1");
  CHECK_MESSAGE(!reply.starts_with('-'), reply);
}

} // namespace troupe::test::data_directory_test
