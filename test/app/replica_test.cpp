// End-to-end tests of troupe-replica: command line, transports and shutdown.

#include "test/app/replica_process.hpp"

using namespace troupe::test;

// ---- the command line

TEST_CASE("troupe-replica: prints --help and --version to standard output") {
  replica_process help({"--help"});
  CHECK(help.wait() == 0);
  CHECK(help.out().find("<port> <id> <peer>") != std::string::npos);
  CHECK(help.err().empty());
  replica_process version({"--version"});
  CHECK(version.wait() == 0);
  CHECK(version.out().starts_with("troupe-replica "));
  CHECK(version.err().empty());
}

TEST_CASE("troupe-replica: rejects invalid arguments with a one-line error and status 2") {
  const temp_directory empty;
  const std::vector<std::vector<std::string>> table{
      {},
      {"0000"},                                          // no such socket
      {"0000", "0001", "0002", "--transport", "stream"}, // no such socket
      {"0000", "0001", "--transport", "seqpacket"},      // no such socket
      {"0000", "0001"},                                  // port 0
      {"0001", "0002"},                                  // port with leading zeros
      {"12345", "0000", "0001", "--trace", ""},          // empty path
      {"12345", "0000", "0001", "--trace", "-"},         // not a file
      {"00A1", "0001"},                                  // neither a socket nor a port
      {"12345"},                                         // missing id
      {"--transport", "datagram", "12345"},              // missing id
      {"70000", "0000", "0001"},                         // invalid port
      {"12345x", "0000", "0001"},                        // invalid port
      {"-1", "0000", "0001"},                            // unknown option
      {"12345", "000", "0001"},                          // invalid id
      {"12345", "FFFF", "0001"},                         // reserved id
      {"12345", "0000", "0001", "0001"},                 // duplicate peer
      {"12345", "00a1", "00A1"},                         // itself as a peer
      {"12345", "0000", "0001", "--transport", "pigeon"},
      {"12345", "0000", "0001", "--transport"},
      {"12345", "0000", "0001", "--unknown"},
      {"12345", "0000", "0001", "--heartbeat", "-1"},
      {"12345", "0000", "0001", "--heartbeat", "many"},
      {"12345", "0000", "0001", "--heartbeat", "5000"}, // above the election timeout
      {"12345", "0000", "0001", "--lease", "5000"},     // above the election timeout
      {"12345", "0000", "0001", "--election-timeout-max", "1"},
      {"12345", "0000", "0001", "--window", "0"},
      {"12345", "0000", "0001", "--threads", "1000"},
      {"12345", "0000", "0001", "--log-level", "loud"},
      {"", "0000"},
      {"new\nline", "0000"},
  };
  for (const auto& arguments : table) {
    std::string command_line;
    for (const auto& arg : arguments)
      command_line += " '" + arg + "'";
    CAPTURE(command_line);
    replica_process replica(arguments, empty.path());
    CHECK(replica.wait() == 2);
    CHECK(replica.out().empty());
    CAPTURE(replica.err());
    CHECK(replica.err().starts_with("troupe-replica: "));
    CHECK(std::ranges::count(replica.err(), '\n') == 1);
    CHECK(replica.err().ends_with("\n"));
  }
}

TEST_CASE("troupe-replica: four digits are a port if an id follows and no socket has that name") {
  // No socket is named 1024, and 0000 is an id, so the replica uses UDP.
  const temp_directory empty;
  replica_process replica({"1024", "0000", "0001", "--log-level", "INFO"}, empty.path());
  replica.await_output("\n"); // the signal handlers are installed by then
  replica.signal(SIGTERM);
  CHECK(replica.wait() == 0);
  CHECK(replica.err().find("transport: datagram") != std::string::npos);
}

TEST_CASE("troupe-replica: four digits are an id if a socket has that name") {
  unix_simulator sim(SOCK_SEQPACKET);
  replica_process replica(sim.arguments, sim.working_dir);
  sim.accept();
}

// ---- transports and shutdown

TEST_CASE("troupe-replica: sends hello over UDP only, replies on every transport, and exits on a signal") {
  for (const int transport : {0, 1, 2})
    for (const int signal : {SIGTERM, SIGINT})
      for (const std::string threads : {"0", "2"}) {
        CAPTURE(transport);
        CAPTURE(signal);
        CAPTURE(threads);
        std::unique_ptr<fake_simulator> sim;
        if (transport == 0)
          sim = std::make_unique<udp_simulator>();
        else
          sim = std::make_unique<unix_simulator>(transport == 1 ? SOCK_STREAM : SOCK_SEQPACKET);
        sim->arguments.insert(sim->arguments.end(), {"--threads", threads});
        replica_process replica(sim->arguments, sim->working_dir);
        if (transport == 0)
          CHECK(is_hello(sim->receive()));
        sim->accept();
        sim->send("{\"src\":\"00F1\",\"dst\":\"0000\",\"leader\":\"FFFF\",\"type\":\"put\",\"MID\":\"m\"}\n");
        CHECK(sim->receive().find("\"type\":\"fail\",\"MID\":\"m\"") != std::string::npos);
        replica.signal(signal);
        CHECK(replica.wait() == 0);
      }
}

TEST_CASE("troupe-replica: exits when the simulator closes the connection") {
  for (const int type : {SOCK_STREAM, SOCK_SEQPACKET}) {
    unix_simulator sim(type);
    replica_process replica(sim.arguments, sim.working_dir);
    sim.disconnect();
    CHECK(replica.wait() == 0);
    CHECK(replica.err().find("the simulator has closed the connection") != std::string::npos);
  }
}

TEST_CASE("troupe-replica: keeps running when standard error is closed") {
  udp_simulator sim;
  std::array<int, 2> err{};
  REQUIRE(::pipe2(err.data(), O_CLOEXEC) == 0);
  replica_process replica(sim.arguments, sim.working_dir, {.err = err[1]});
  sim.receive();
  ::close(err[0]);
  ::close(err[1]);
  sim.send("{");  // logs a warning
  sim.send("[]"); // logs another
  sim.send("{\"src\":\"00F1\",\"dst\":\"0000\",\"leader\":\"FFFF\",\"type\":\"put\",\"MID\":\"m\"}");
  CHECK(sim.receive().find("\"type\":\"fail\"") != std::string::npos);
  replica.signal(SIGTERM);
  CHECK(replica.wait() == 0);
}

TEST_CASE("troupe-replica: does not block when standard error is full") {
  udp_simulator sim;
  // The pipe is filled before the replica starts, and is never read.
  std::array<int, 2> full{};
  REQUIRE(::pipe2(full.data(), O_CLOEXEC) == 0);
  REQUIRE(::fcntl(full[1], F_SETFL, O_NONBLOCK) == 0);
  const std::string block(4096, 'x');
  while (::write(full[1], block.data(), block.size()) > 0) {
  }
  REQUIRE(::fcntl(full[1], F_SETFL, 0) == 0); // the replica inherits a blocking descriptor
  replica_process replica(sim.arguments, sim.working_dir, {.err = full[1]});
  CHECK(is_hello(sim.receive()));
  sim.send("{");
  sim.send("{\"src\":\"00F1\",\"dst\":\"0000\",\"leader\":\"FFFF\",\"type\":\"put\",\"MID\":\"m\"}");
  CHECK(sim.receive().find("\"type\":\"fail\"") != std::string::npos);
  replica.signal(SIGTERM);
  CHECK(replica.wait() == 0);
  ::close(full[0]);
  ::close(full[1]);
}

TEST_CASE("troupe-replica: resumes after SIGSTOP and SIGCONT") {
  udp_simulator sim;
  replica_process replica(sim.arguments, sim.working_dir);
  CHECK(is_hello(sim.receive()));
  for (int i = 0; i < 3; ++i) {
    pause_process(replica.id());
    sim.send("{\"src\":\"00F1\",\"dst\":\"0000\",\"leader\":\"FFFF\",\"type\":\"put\",\"MID\":\"m\"}");
    replica.signal(SIGCONT);
    CHECK(sim.receive().find("\"type\":\"fail\"") != std::string::npos);
  }
  replica.signal(SIGTERM);
  CHECK(replica.wait() == 0);
}
