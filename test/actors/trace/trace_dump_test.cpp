// Tests how a replica process saves its trace after an invariant violation.

#include "actors/trace/context.hpp"
#include "app/replica/tracing.hpp"
#include "testkit/trace/reader.hpp"

#include <doctest/doctest.h>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <unistd.h>

namespace troupe::test::trace_dump_test {

namespace {

app::replica_arguments arguments() {
  return {.simulator = app::datagram_port{1},
          .directory = json::directory("0000", {"0001", "0002"}),
          .raft = {},
          .router = {},
          .data_dir = "",
          .trace = "",
          .command = "troupe-replica 1 0000 0001 0002"};
}

trace::recording recording_at(const std::string& path) {
  std::ifstream file(path);
  return trace::read(std::string{std::istreambuf_iterator<char>(file), {}});
}

} // namespace

TEST_CASE("tracing: a violation dumps the ring buffer to a file") {
  auto args = arguments();
  args.trace_memory_mib = 1;
  app::tracing tracing(args);
  for (int i = 0; i < 100'000; ++i) // overflows the ring buffer
    tracing.recorder()->record_event("fault", "0000", "event " + std::to_string(i),
                                     {std::chrono::seconds(2)});
  tracing.record_violation("committed entry 7 would be removed");
  const auto status = tracing.dump();
  const std::string prefix = "trace buffer dumped to ";
  REQUIRE(status.starts_with(prefix));
  const auto path = status.substr(prefix.size());
  const auto recording = recording_at(path);
  std::filesystem::remove(path);
  CHECK(recording.parse_error == "");
  CHECK(recording.complete);
  CHECK(recording.replica == "0000");
  CHECK(recording.command == "troupe-replica 1 0000 0001 0002");
  CHECK(recording.records.size() > 1'000);
  CHECK(recording.records.size() < 50'000);
  const auto& violation = recording.records[recording.records.size() - 2]; // the last one is the end record
  CHECK(violation.event == "violation");
  CHECK(violation.text == "committed entry 7 would be removed");
  CHECK(recording.records[recording.records.size() - 3].text == "event 99999");
}

TEST_CASE("tracing: the message being handled is recorded as the cause of a violation") {
  auto args = arguments();
  args.trace =
      (std::filesystem::temp_directory_path() / ("last_message_test_" + std::to_string(::getpid()))).string();
  app::tracing tracing(args);
  trace::packer record;
  trace::message_header head;
  head.id = 41;
  head.from = "transport";
  head.to = "raft";
  head.print_content = [](trace::unpacker&, trace::json_writer& writer) {
    writer.member("type", "raft_tick");
  };
  record.raw(trace::record_header{});
  record.raw(head);
  {
    const trace::context_scope handling({41, 7, "raft"});
    trace::unfinished = {&record, &head};
    tracing.record_violation("an invariant");
    trace::unfinished = {};
  }
  tracing.dump();
  const auto recording = recording_at(args.trace);
  std::filesystem::remove(args.trace);
  REQUIRE(recording.records.size() == 3);
  CHECK(recording.records[1].id == 41);
  CHECK(recording.records[1].type == "raft_tick");
  CHECK(recording.records[2].event == "violation");
  CHECK(recording.records[2].cause == 41);
}

TEST_CASE("tracing: the trace file contains all records up to a violation") {
  auto args = arguments();
  args.trace =
      (std::filesystem::temp_directory_path() / ("trace_dump_test_" + std::to_string(::getpid()))).string();
  app::tracing tracing(args);
  tracing.record_violation("an invariant");
  CHECK(tracing.dump() == "trace written to " + args.trace);
  const auto recording = recording_at(args.trace);
  std::filesystem::remove(args.trace);
  REQUIRE(recording.records.size() == 2);
  CHECK(recording.records[0].event == "start");
  CHECK(recording.records[1].text == "an invariant");
}

TEST_CASE("tracing: a dump reports a disabled ring buffer or a full disk") {
  auto args = arguments();
  app::tracing none(args);
  CHECK(none.recorder() == nullptr);
  CHECK(none.dump() == "trace buffer is disabled (--trace-memory 0)");
  args.trace = "/dev/full";
  app::tracing full(args);
  CHECK(full.dump() == "cannot write the trace: /dev/full: No space left on device");
  CHECK(full.finish() == "/dev/full: No space left on device");
}

} // namespace troupe::test::trace_dump_test
