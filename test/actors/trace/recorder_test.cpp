#include "actors/messages.hpp"
#include "actors/trace/content.hpp"
#include "actors/trace/context.hpp"
#include "actors/trace/recorder.hpp"
#include "actors/trace/traced_request.hpp"
#include "protocol/request_entry.hpp"
#include "testkit/trace/reader.hpp"

#include <chrono>
#include <doctest/doctest.h>
#include <fcntl.h>
#include <filesystem>
#include <fmt/format.h>
#include <fstream>
#include <future>
#include <sys/stat.h>
#include <thread>
#include <unistd.h>

namespace troupe::test::recorder_test {

namespace {

template <class T>
std::string to_trace_json(const T& value) {
  trace::packer packed;
  encoding::serializer<T>::write(packed, value);
  std::string text;
  trace::json_writer writer(text);
  trace::unpacker in(packed.bytes());
  trace::printer<T>::print(in, writer);
  CHECK(in.rest().empty());
  return text;
}

/// Wraps a line in a binary record, as the recorder does.
std::string record_of(const std::string& line) {
  trace::packer out;
  out.raw(trace::record_header{trace::record_kind::line,
                               static_cast<std::uint32_t>(sizeof(trace::record_header) + line.size())});
  out.append(line);
  return std::string(out.bytes());
}

std::string read_text_file(const std::string& path) {
  std::ifstream file(path);
  return {std::istreambuf_iterator<char>(file), {}};
}

} // namespace

TEST_CASE("trace: content follows the field list and omits absent fields") {
  CHECK(to_trace_json(actors::write_done{3, {7}, {2}}) == R"({"number":3,"index":7,"term":2})");
  CHECK(to_trace_json(actors::start{}) == "{}");
  CHECK(to_trace_json(client_request{{"C001", "M1"}, command{"SET", "k", "v"}}) ==
        R"({"id":{"client":"C001","MID":"M1"},"command":["SET","k","v"]})");
  CHECK(to_trace_json(raft::storage_write{}) == R"({"entries":[]})");
  CHECK(to_trace_json(raft::storage_write{raft::hard_state{{3}, {1}}, nullptr, log_index{4}, {}}) ==
        R"({"hard_state":{"term":3,"voted_for":"0001"},"truncate_after":4,"entries":[]})");
  CHECK(to_trace_json(raft::read_ready{5, never}) == R"({"id":5})");
  CHECK(to_trace_json(raft::soft_state{raft::role_kind::leader, {2}, {1}}) ==
        R"({"role":"leader","term":2,"leader":"0001"})");
}

TEST_CASE("trace: an entry shows a replica's request, and other data as bytes") {
  const auto traced = [](const raft::payload& payload) {
    trace::packer packed(trace::pack_request);
    encoding::serializer<raft::payload>::write(packed, payload);
    std::string text;
    trace::json_writer writer(text);
    trace::unpacker in(packed.bytes());
    trace::printer<raft::payload>::print(in, writer);
    return text;
  };
  CHECK(traced(encode_request({{"C001", "M1"}, {"SET", "k", "v"}})) ==
        R"({"type":"data","id":{"client":"C001","MID":"M1"},"command":["SET","k","v"]})");
  CHECK(traced(raft::entry_data("a\xFF")) == R"({"type":"data","bytes":"a\\xff"})");
}

/// Increment `format_version` when any of these lines changes.
TEST_CASE("trace: the line format is stable") {
  static_assert(trace::format_version == 4);
  const instant at{std::chrono::seconds(2)};
  CHECK(format(trace::header{"0.1.0", "real", "", 7, "troupe-replica 1 0000", "0000", 2, at, {{0}, {1}}}) ==
        R"({"event":"header","format":4,"program":"0.1.0","mode":"real","replica":"0000","replicas":2,)"
        R"("members":["0000","0001"],"seed":7,"began":2000000000,"command":"troupe-replica 1 0000"})"
        "\n");

  trace::packer record;
  record.skip(sizeof(trace::record_header) + sizeof(trace::message_header));
  encoding::serializer<client_request>::write(record, {{"C001", "M1"}, {"SET", "k", "v"}});
  const auto print_content = [](trace::unpacker& in, trace::json_writer& writer) {
    writer.member("type", client_request::type_name);
    writer.key("content");
    trace::printer<client_request>::print(in, writer);
  };
  const auto print_changes = [](trace::unpacker&, trace::json_writer&) {};
  finish_record(record, {9, 8, 7, at, at, at, "network", "router", print_content, print_changes, 1, {0xA1}});
  trace::ring_sink ring(10'000);
  trace::recorder recorder(ring);
  const trace::context_scope empty_context(trace::context{});
  recorder.write(record.bytes());
  recorder.record_event({"0000", "C001", "lost", "ok", "M1", 10}, at);
  recorder.record_event("pause", "0001", "", at);
  CHECK(trace::print(ring.records()) ==
        R"({"event":"message","id":9,"cause":8,"lamport":7,"replica":"00A1","from":"network","to":"router",)"
        R"("sent":2000000000,"begin":2000000000,"depth":1,"type":"client_request",)"
        R"("content":{"id":{"client":"C001","MID":"M1"},"command":["SET","k","v"]},"end":2000000000})"
        "\n"
        R"({"event":"network","id":1,"lamport":1,"at":2000000000,"from":"0000","to":"C001","outcome":"lost",)"
        R"("type":"ok","MID":"M1","bytes":10})"
        "\n"
        R"({"event":"pause","id":2,"at":2000000000,"replica":"0001","text":""})"
        "\n");
}

TEST_CASE("trace: long strings are truncated but remain distinguishable") {
  const std::string long_text(2000, 'x');
  const auto truncated = to_trace_json(long_text);
  CHECK(truncated.size() < trace::max_text_bytes + 60);
  CHECK(truncated.find("...(2000 bytes, ") != truncated.npos);
  CHECK(to_trace_json(long_text.substr(0, 1999) + "y") != truncated);
  // Very long strings are sampled. The hash covers both ends and detects widespread changes.
  std::string state((3 << 20) + 5, 'x');
  const auto state_json = to_trace_json(state);
  CHECK(state_json.find("...(3145733 bytes, ") != state_json.npos);
  CHECK(to_trace_json(state.substr(1)) != state_json);
  for (const std::size_t position : {std::size_t{1'000}, state.size() - 1}) {
    auto other = state;
    other[position] = 'y';
    CHECK(to_trace_json(other) != state_json);
  }
  auto other = state;
  for (std::size_t i = 1'000'000; i < other.size() - 1'000'000; i += 1'000)
    other[i] = 'y';
  CHECK(to_trace_json(other) != state_json);
  // Truncation does not split a character.
  std::string umlauts = "a";
  for (int i = 0; i < 600; ++i)
    umlauts += "\xC3\xA4";
  CHECK(trace::parse(to_trace_json(umlauts)).text.substr(0, 3) == "a\xC3\xA4");
}

TEST_CASE("trace: arbitrary bytes produce valid JSON") {
  CHECK(trace::parse(to_trace_json(std::string("\xFF{\"a\":1}"))).text == "\\xff{\"a\":1}");
  // Try every byte value at every position.
  for (int byte = 0; byte < 256; ++byte)
    for (std::size_t position = 0; position < 11; ++position) {
      std::string text = "abcdefghijk";
      text[position] = static_cast<char>(byte);
      CHECK(trace::parse(to_trace_json(text)).bytes() == text);
    }
}

TEST_CASE("ring_sink: keeps the newest records of an oversized batch") {
  trace::ring_sink ring(100);
  std::string batch;
  for (int i = 0; i < 50; ++i)
    batch += record_of(fmt::format("{}\n", i));
  ring.write(record_of("before\n"));
  ring.write(batch);
  CHECK(batch.ends_with(ring.records()));
  CHECK(trace::print(ring.records()).ends_with("48\n49\n"));
  CHECK(ring.records().size() > 100 - record_of("48\n").size());
  CHECK(ring.dropped() + ring.records().size() / record_of("48\n").size() == 51);
}

TEST_CASE("recorder: a batch_scope buffers records in order until it ends, fills up or is flushed") {
  struct counting_sink : trace::sink {
    void write(std::string_view records) override {
      ++calls;
      text += trace::print(records);
    }
    int calls = 0;
    std::string text;
  } first, second;
  trace::recorder recorder_a(first);
  trace::recorder recorder_b(second);
  {
    trace::batch buffer;
    const trace::batch_scope batch(buffer);
    recorder_a.write(record_of("1\n"));
    {
      trace::batch unused;
      const trace::batch_scope inner(unused);
      recorder_a.write(record_of("2\n"));
    }
    CHECK(first.calls == 0);
    recorder_a.flush();
    CHECK(first.text == "1\n2\n");
    recorder_a.write(record_of("3\n"));
    recorder_a.with_sink_locked([&] { CHECK(first.text == "1\n2\n3\n"); });
    recorder_a.write(record_of("4\n"));
    recorder_b.write(record_of("5\n")); // a second recorder on the same thread
    CHECK(first.text == "1\n2\n3\n4\n");
    recorder_a.write(record_of("6\n"));
    CHECK(second.text == "5\n");
  }
  CHECK(first.text == "1\n2\n3\n4\n6\n");
  CHECK(first.calls == 4);
  recorder_a.write(record_of("7\n"));
  CHECK(first.calls == 5);
  trace::batch buffer;
  const trace::batch_scope batch(buffer);
  for (int i = 0; i < 1000; ++i) // full batches are flushed early
    recorder_a.write(record_of(std::string(1000, '.') + '\n'));
  CHECK(first.calls > 10);
}

TEST_CASE("ring_sink: keeps the newest whole records within its capacity") {
  constexpr std::size_t capacity = 300;
  trace::ring_sink ring(capacity);
  std::string all;
  for (int i = 0; i < 1000; ++i) {
    const auto record =
        record_of(fmt::format("{}{}\n", i, std::string(static_cast<std::size_t>(i % 17), '.')));
    all += record;
    ring.write(record);
    const auto retained = ring.records();
    CHECK(retained.size() <= capacity);
    CHECK((retained.size() == all.size() || retained.size() > capacity - 50)); // records are under 50 bytes
    CHECK(all.ends_with(retained));
    CHECK(trace::print(all).ends_with(trace::print(retained))); // no partial records
  }
  CHECK(ring.dropped() > 900);
  const auto before = ring.records();
  ring.write(record_of(std::string(capacity, 'x'))); // never fits
  CHECK(ring.records() == before);
}

TEST_CASE("file_sink: flush and destruction write all records in order") {
  const auto path =
      (std::filesystem::temp_directory_path() / fmt::format("recorder_test_{}", ::getpid())).string();
  std::string expected = format(trace::header{});
  {
    trace::file_sink file(path, {});
    for (int i = 0; i < 20'000; ++i) {
      const auto line = fmt::format("line {} {}\n", i, std::string(100, '.'));
      expected += line;
      file.write(record_of(line));
      if (i % 7'000 == 6'999) {
        file.flush();
        CHECK(read_text_file(path) == expected);
      }
    }
  }
  CHECK(read_text_file(path) == expected);
  std::filesystem::remove(path);
}

TEST_CASE("file_sink: fails on a FIFO without a reader, and on an existing path in exclusive mode") {
  const auto path =
      (std::filesystem::temp_directory_path() / fmt::format("recorder_pipe_{}", ::getpid())).string();
  REQUIRE(::mkfifo(path.c_str(), 0600) == 0);
  CHECK_THROWS_WITH(trace::file_sink(path, {}), (path + ": No such device or address").c_str());
  CHECK_THROWS_WITH(trace::file_sink(path, {}, trace::file_sink::open_mode::exclusive),
                    (path + ": File exists").c_str());
  std::filesystem::remove(path);
  std::filesystem::create_symlink("/dev/null", path);
  CHECK_THROWS_WITH(trace::file_sink(path, {}, trace::file_sink::open_mode::exclusive),
                    (path + ": File exists").c_str());
  std::filesystem::remove(path);
}

TEST_CASE("file_sink: a stalled reader does not block recording") {
  const auto path =
      (std::filesystem::temp_directory_path() / fmt::format("recorder_slow_{}", ::getpid())).string();
  REQUIRE(::mkfifo(path.c_str(), 0600) == 0);
  const int reader = ::open(path.c_str(), O_RDONLY | O_NONBLOCK);
  const auto read_some = [reader] {
    std::string buffer(1 << 12, ' ');
    return ::read(reader, buffer.data(), buffer.size());
  };
  std::jthread drain_thread; // joined after the sink has closed the pipe
  trace::file_sink file_sink(path, {});
  std::filesystem::remove(path);
  ::fcntl(reader, F_SETFL, 0);
  const auto large_record = record_of(std::string(200'000, '.') + "\n");
  file_sink.write(large_record);
  // Reading past the header proves that the writer has started on the record, which overfills the pipe.
  for (ssize_t bytes = 0; bytes < 1 << 12;)
    bytes += read_some();
  auto second = std::async(std::launch::async, [&] { file_sink.write(large_record); });
  CHECK(second.wait_for(std::chrono::seconds(10)) == std::future_status::ready);
  drain_thread = std::jthread([reader, read_some] {
    while (read_some() > 0) {
    }
    ::close(reader);
  });
}

TEST_CASE("file_sink: reports write and open errors") {
  trace::file_sink file("/dev/full", {});
  file.write(record_of("lost\n"));
  file.flush();
  CHECK(file.error() == "/dev/full: No space left on device");
  CHECK_THROWS_WITH(trace::file_sink("/nowhere/at/all", {}), "/nowhere/at/all: No such file or directory");
}

TEST_CASE("peek_member: matches keys but not values") {
  const std::string_view json_text = R"({"src":"0001","dst":"MID","type":"put","MID":"M7"})";
  CHECK(trace::peek_member(json_text, "MID") == "M7");
  CHECK(trace::peek_member(json_text, "type") == "put");
  CHECK(trace::peek_member(json_text, "key") == "");
  CHECK(trace::peek_member("", "type") == "");
  CHECK(trace::peek_member(R"({"type":"pu)", "type") == "pu");
}

TEST_CASE("trace: a network event is the current cause only within its scope") {
  trace::ring_sink ring(10'000);
  trace::recorder recorder(ring);
  {
    const trace::context_scope handling({41, 7, "network"});
    {
      const trace::context_scope sending(trace::current);
      recorder.record_event({"0000", "0001", "sent", "heartbeat", "", 10}, {std::chrono::seconds(2)});
      CHECK(trace::current.cause == 1);
    }
    CHECK(trace::current.cause == 41);
  }
  CHECK(trace::current.cause == 0);
  const auto record = trace::read_line(trace::print(ring.records()));
  CHECK(record.cause == 41);
  CHECK(record.lamport == 8);
  CHECK(record.begin == 2'000'000'000);
  CHECK(record.outcome == "sent");
}

TEST_CASE("trace: a violation has the current message as its cause, and other notes have none") {
  trace::ring_sink ring_sink(10'000);
  trace::recorder recorder(ring_sink);
  const auto last = [&] {
    const auto lines = trace::print(ring_sink.records());
    return trace::read_line(lines.substr(lines.rfind('\n', lines.size() - 2) + 1));
  };
  {
    const trace::context_scope handling({41, 7, "raft"});
    recorder.record_violation("0000", "an invariant", {std::chrono::seconds(2)});
    CHECK(last().event == "violation");
    CHECK(last().cause == 41);
    CHECK(last().lamport == 8);
    recorder.record_event("crash", "0000", "", {std::chrono::seconds(2)});
    CHECK(last().cause == 0);
  }
  recorder.record_violation("", "found in the end", {std::chrono::seconds(3)});
  CHECK(last().text == "found in the end");
  CHECK(last().cause == 0);
}

TEST_CASE("memory_sink: keeps the oldest records and calls on_full once") {
  int calls = 0;
  trace::memory_sink sink(3 << 20, [&] { ++calls; });
  trace::recorder recorder;
  const instant at{std::chrono::seconds(2)};
  recorder.record_event("pause", "0000", "before", at); // dropped: not recording yet
  recorder.begin(sink, "0000", at);
  CHECK(recorder.recording() == 1);
  const std::string text(400, 'x');
  for (int n = 0; n < 10'000; ++n)
    recorder.record_event("pause", "0000", text, at);
  recorder.stop();
  CHECK(recorder.recording() == 0);
  recorder.record_event("pause", "0000", "after", at);
  CHECK(calls == 1);
  CHECK(sink.is_full());
  std::string lines;
  for (const auto& chunk : sink.chunks())
    lines += trace::print(chunk);
  const auto records = trace::read(format(trace::header{}) + lines);
  CHECK(records.parse_error == "");
  CHECK(records.records.front().event == "begin");
  CHECK(records.records.size() > 5'000);
  CHECK(records.records.size() < 10'000);
  CHECK(lines.find("before") == lines.npos);
  CHECK(lines.find("after") == lines.npos);
}

TEST_CASE("trace content: any bytes can be read back") {
  const std::vector<std::string> parts{"",   "\\",   "x",    "80",   "5c",
                                       "5C", "\x80", "\xC3", "\xA4", std::string(1, '\0')};
  for (std::size_t choice = 0; choice < 10'000; ++choice) {
    std::string bytes;
    for (auto rest = choice; rest > 0; rest /= parts.size())
      bytes += parts[rest % parts.size()];
    REQUIRE(trace::parse(to_trace_json(bytes)).bytes() == bytes);
  }
}

TEST_CASE("trace content: a floating-point number keeps its value") {
  CHECK(to_trace_json(-0.25) == "-0.25");
  CHECK(to_trace_json(std::numeric_limits<double>::infinity()) == R"("inf")");
}

} // namespace troupe::test::recorder_test
