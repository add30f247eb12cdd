// What troupe-server and troupe-admin make of passwords, typing errors and the habits of Redis users.

#include "server/test/app/process_cluster.hpp"
#include "server/test/app/server_support.hpp"

namespace troupe::test::command_line_test {

/// Checks that the program exits with a single line that contains `expected`, and returns it.
std::string check_rejected(const std::string& arguments, const std::string& expected,
                           const std::string& variables = "",
                           decltype(&run_server_command) run = run_server_command) {
  const auto result = run(arguments, variables + " timeout 60");
  INFO(arguments, " printed ", result.output);
  CHECK(result.status == 2);
  CHECK(result.contains(expected));
  CHECK(std::ranges::count(result.output, '\n') == 1);
  return result.output;
}

bool has_logged(const server_process& node, std::string_view text) {
  return std::ranges::any_of(node.lines, [text](const auto& line) { return line.find(text) != line.npos; });
}

/// A node listens before it has caught up, and `status` calls it degraded until then.
void await_healthy(const server_process& node, const std::string& password) {
  await([&] {
    return run_admin_command("status " + join_address(node), "TROUPE_PASSWORD=" + password).status == 0;
  });
}

TEST_CASE("command line: the server and every subcommand take the password from the same variables") {
  const temp_directory home;
  std::ofstream(home / "password") << "secret\n";
  std::string variable = "TROUPE_PASSWORD=secret";
  SUBCASE("the password itself") {}
  SUBCASE("a file") { variable = "TROUPE_PASSWORD_FILE=" + home / "password"; }
  server_process source, node;
  source.start({}, {"/usr/bin/env", "TROUPE_PASSWORD=other"});
  node.start({}, {"/usr/bin/env", variable});
  CHECK(redis_client(node.port()).call("SET k v").starts_with("-NOAUTH"));
  await_healthy(node, "secret");
  const auto from = join_address(source), to = join_address(node);
  for (const auto& arguments :
       {"status " + to, std::string("status"), fmt::format("backup {} {}", to, home / "backup"),
        fmt::format("import {} --to {}", from, to), fmt::format("compare {} {}", from, to)}) {
    const auto result = run_admin_command(
        arguments, fmt::format("{} TROUPE_FROM_PASSWORD=other TROUPE_PORT={}", variable, node.port()));
    CHECK_MESSAGE(result.status == 0, arguments, " printed ", result.output);
  }
  // The source may belong to somebody else, so it is not sent the target's password.
  CHECK(run_admin_command(fmt::format("compare {0} {0}", to), variable).contains("No password was given"));
}

TEST_CASE("command line: --password-file overrides the variables, which exclude each other") {
  const temp_directory home;
  const auto file = home / "password";
  std::ofstream(file) << "secret\n";
  server_process node;
  node.start({"--password-file", file}, {"/usr/bin/env", "TROUPE_PASSWORD=wrong"});
  await_healthy(node, "secret");
  const auto status = "status " + join_address(node);
  CHECK(run_admin_command(status + " --password-file " + file, "TROUPE_PASSWORD=wrong").status == 0);
  const auto both = "TROUPE_PASSWORD=secret TROUPE_PASSWORD_FILE=" + file;
  check_rejected("--port 0", "unset one of them", both);
  check_rejected(status, "unset one of them", both, run_admin_command);
}

TEST_CASE("command line: a node that refuses remote clients says how to set a password") {
  server_process node;
  node.start({"--bind", "0.0.0.0"});
  node.await_log("docker run -e TROUPE_PASSWORD)");
  REQUIRE(redis_client(node.port()).call("CONFIG SET requirepass secret") == "+OK");
  node.signal(SIGTERM);
  node.wait();
  node.start({"--bind", "0.0.0.0"});
  REQUIRE(redis_client(node.port()).call("AUTH secret") == "+OK");
  node.signal(SIGTERM);
  node.wait();
  CHECK_FALSE(has_logged(node, "no password"));
}

TEST_CASE("command line: a typing error or a habit from Redis gets the cause and the remedy") {
  for (const auto& [arguments, expected] :
       {std::pair("--in-memory --appendonly yes", "--appendonly yes: remove --in-memory"),
        {"--in-memory --save 60 1", "--save 60 1: remove --in-memory"},
        {"--in-memory --appendfsync always", "--appendfsync always: remove --in-memory"},
        {"--in-memory --data d", "--data excludes --in-memory"},
        {"--appendfsync everysec", "remove the setting"},
        {"--dir data", "unknown option --dir: the data directory is --data"},
        {"--replicaof host 6379", "--initial-cluster"},
        {"--cluster-announce-ip 10.0.0.1", "--advertise"},
        {"--prot 1", "did you mean --port?"},
        {"--password_file=x", "did you mean --password-file?"},
        {"--port 70000", "70000 is not a port"},
        {"--bind localhost", "expected an IP address"},
        {"--bind -192.0.2.1", "an IP address that this machine has"},
        {"--in-memory --port 0 --bind 127.0.0.1 192.0.2.1", "cannot listen on 192.0.2.1"},
        {"--peer-port 1", "--peer-port requires --initial-cluster"},
        {"--advertise-peer host", "--advertise-peer requires --initial-cluster"},
        {"--data d --name a --initial-cluster a=a:6379,b=b:6379", "lists a with its client port 6379"},
        {"redis-server --port 0", "leave it out"},
        {"stauts", "did you mean `troupe-admin status`?"},
        {"--port 0 status", "did you mean `troupe-admin status`?"}})
    check_rejected(arguments, expected);
  for (const auto& [arguments, expected] : {std::pair("stauts", "expected one of: status, backup"),
                                            {"status --jsno", "did you mean --json?"},
                                            {"status -p 7001", "HOST:PORT"},
                                            {"status a:1 b:1", "unexpected argument b:1"}})
    check_rejected(arguments, expected, "", run_admin_command);
}

TEST_CASE("command line: an error does not repeat a password") {
  const temp_directory home;
  std::ofstream(home / "server.conf") << "port = 0\nrequirepass hunter2\n";
  for (const auto& [run, arguments] : {std::pair(&run_server_command, "--requirepass hunter2"),
                                       {run_server_command, "--password=hunter2"},
                                       {run_admin_command, "status -a hunter2"},
                                       {run_admin_command, "status redis://:hunter2@host:1"}})
    CHECK(check_rejected(arguments, "TROUPE_PASSWORD", "", run).find("hunter2") == std::string::npos);
  CHECK(check_rejected("--config " + home / "server.conf", ":2: ").find("hunter2") == std::string::npos);
}

TEST_CASE("command line: an error names the line or the variable that caused it") {
  const temp_directory home;
  const auto file = home / "server.conf";
  for (const auto& [line, expected] :
       {std::pair("prot = 1", "unknown setting prot: did you mean port?"),
        {"dir = data", "unknown setting dir: the data directory is data"},
        {"port 7000", "expected `port = VALUE`"},
        {"port: 7000", "expected `port = VALUE`"},
        {"data = my data", "--data takes one value: put it in quotes"},
        {"config = other", "unknown setting config: see"},
        {"[server]", "there are no sections"},
        {"timeout = 2", "timeout is already set in line 2"},
        {"data = \"my data", "a quote is not closed in the value of data"},
        {"data = 'my data # comment", "a quote is not closed"},
        {"data = data\"", "a quote is not closed"},
        {"bind = [127.0.0.3,\nport = 0", "a [ is not closed in the value of bind"},
        {"port = x", "--port: x is not a port"},
        {"appendonly = no", "--appendonly no: a node always keeps a log"},
        {"password-file = /no/such", "--password-file: /no/such: No such file"},
        {"heartbeat-interval = 900", "--election-timeout (900 ms) must be"}}) {
    std::ofstream(file) << "# comment\ntimeout = 1\n\nbind = [127.0.0.1,\n  127.0.0.2]\n" << line << '\n';
    check_rejected("--config " + file, fmt::format("{}:6: {}", file, expected));
  }
  std::ofstream(file) << "port = 0\n";
  check_rejected("--port x --config " + file, "troupe-server: --port: x is not");
  check_rejected("--config " + file, "troupe-server: TROUPE_HTTP_PORT: --http-port", "TROUPE_HTTP_PORT=x");
  check_rejected("--dir x", "troupe-server: unknown option", "TROUPE_DATA=" + home.path());
}

TEST_CASE("command line: a bracket in a value does not hide the errors of later lines") {
  const temp_directory home;
  const auto file = home / "server.conf";
  for (const std::string line : {"name = a[", "name = \"[a\"", "advertise = [::1]:6379",
                                 "initial-cluster = [a=[::1]:1, \"b=[::2]:1\"] # ["}) {
    std::ofstream(file) << line << "\nport = 0\nprot = 1\n";
    check_rejected("--config " + file, file + ":3: unknown setting prot");
  }
}

TEST_CASE("command line: quotes in the configuration file keep spaces, commas and number signs") {
  const temp_directory home;
  std::ofstream(home / "a #1, [b") << "secret\n";
  std::ofstream(home / "server.conf") << "password-file = \"" << home / "a #1, [b"
                                      << "\" # it's quoted\n";
  server_process node;
  node.start({"--config", home / "server.conf"});
  CHECK(redis_client(node.port()).call("AUTH secret") == "+OK");
}

TEST_CASE("command line: a misspelt variable gets one warning, and an unrelated one gets none") {
  server_process node;
  node.start({}, {"/usr/bin/env", "TROUPE_MAXMEMROY=1gb", "TROUPE_PROT=1", "TROUPE_DATA_DIR=d",
                  "TROUPE_PASSWD=hunter2", "TROUPE_TIMEOUT=300", "TROUPE_LOGLEVEL=notice", "TROUPE_BIN=bin",
                  "TROUPE_JOBS=2", "TROUPE_SEEDS=40", "TROUPE_SERVICE_HOST=10.0.0.1",
                  "TROUPE_PEERS_PORT=tcp://10.0.0.1:16379", "TROUPE_PORT_6379_TCP_PORT=6379"});
  CHECK(redis_client(node.port()).call("PING") == "+PONG");
  node.signal(SIGTERM);
  node.wait();
  CHECK(has_logged(node, "TROUPE_MAXMEMROY is unknown and has no effect: did you mean TROUPE_MAXMEMORY?"));
  CHECK(has_logged(node, "did you mean TROUPE_PORT?"));
  CHECK(has_logged(node, "did you mean TROUPE_DATA?"));
  CHECK(has_logged(node, "did you mean TROUPE_PASSWORD?"));
  CHECK_FALSE(has_logged(node, "hunter2"));
  const auto is_hint = [](const auto& line) { return line.find("did you mean") != line.npos; };
  CHECK(std::ranges::count_if(node.lines, is_hint) == 4);
}

TEST_CASE("command line: --bind takes overlapping addresses, and the notation of Redis") {
  const std::vector<std::string> ways[] = {{"--bind", "0.0.0.0", "::"},
                                           {"--bind", "* -::*"},
                                           {"--bind", "127.0.0.1,0.0.0.0,0.0.0.0"},
                                           {"--bind", "-192.0.2.1 127.0.0.1 -2001:db8::1"},
                                           {"--bind", "127.0.0.1", "-::1", "-192.0.2.1"}};
  for (const auto& options : ways) {
    server_process node;
    node.start(options);
    REQUIRE(node.port() != 0);
    CHECK(redis_client(node.port()).call("PING") == "+PONG");
  }
}

TEST_CASE("command line: the options of a typical redis-server work") {
  server_process node;
  node.start({"--save", "60", "1", "--appendonly", "yes", "--loglevel", "verbose"});
  CHECK(redis_client(node.port()).call("SET k v") == "+OK");
  const auto quiet =
      run_server_command("--in-memory --port 0 --bind 0.0.0.0 --loglevel warning", "timeout 1");
  CHECK_FALSE(quiet.contains("info:"));
}

TEST_CASE("command line: a converted redis.conf is durable, and says which guarantees it lacks") {
  const temp_directory home;
  const auto convert = [&home](const std::string& text) {
    std::ofstream(home / "redis.conf") << text;
    return run_server_command("redis.conf", "cd " + home.path() + " &&");
  };
  for (const auto* const text : {"appendonly yes\n", "save 60 1\n", "port 7000\n"})
    CHECK(convert(text).contains("data = ./troupe\n"));
  std::ofstream(home / "more.conf") << "dir \"/my data\"\nrequirepass #hunter2\ninclude more.conf\n";
  const auto included = convert("include more.conf\n");
  CHECK(included.contains("data = \"/my data/troupe\"\npassword-file = "));
  CHECK_FALSE(included.contains("hunter2"));
  for (const std::string line :
       {"rename-command CONFIG hunter2", "include absent.conf", "loadmodule json.so", "replicaof host 6379",
        "min-replicas-to-write 1", "user default on >hunter2", "aclfile users.acl", "databases 17",
        "maxmemory-policy allkeys-lru", "tls-key-file-pass hunter2\ntls-port 6380"}) {
    const auto result = convert(line + '\n');
    INFO(result.output);
    CHECK(result.contains(fmt::format("# WARNING: {} is not converted", line.substr(0, line.find(' ')))));
    CHECK_FALSE(result.contains("hunter2"));
  }
  const auto harmless = convert("min-replicas-to-write 0\ndatabases 16\ntls-cert-file a.pem\n");
  CHECK_FALSE(harmless.contains("WARNING"));
  CHECK_FALSE(harmless.contains("tls-cert")); // without tls-port, Redis uses no TLS
}

TEST_CASE("command line: --help names troupe-admin before the options") {
  const auto help = run_server_command("--help").output;
  CHECK(help.find("troupe-admin") < help.find("\n  --"));
}

TEST_CASE("command line: a subcommand of troupe-admin is refused with that name") {
  for (const std::string command :
       {"status", "backup", "verify", "restore", "recover", "import", "compare", "certificates"}) {
    const auto result = run_server_command(command + " --help");
    CHECK(result.status == 2);
    CHECK(result.contains("use `troupe-admin " + command));
  }
}

TEST_CASE("command line: the log names the leader") {
  server_process first, second;
  form_cluster({{first, "alpha"}, {second, "beta"}});
  second.await_log("the leader is alpha (id ");
}

} // namespace troupe::test::command_line_test
