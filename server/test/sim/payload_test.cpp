// A server's requests and log entries in traces.

#include "actors/trace/content.hpp"
#include "server/actors/traced_payload.hpp"
#include "server/sim/trace_replay.hpp"

#include <doctest/doctest.h>

namespace troupe::test::traced_payloads {

namespace {

std::string data_json(const raft::entry_data& data) {
  trace::packer packed(trace::pack_log_payload);
  encoding::serializer<raft::entry_data>::write(packed, data);
  std::string text;
  trace::json_writer writer(text);
  trace::unpacker in(packed.bytes());
  trace::printer<raft::entry_data>::print(in, writer);
  CHECK(in.rest().empty());
  return text;
}

std::string entry_json(const cluster::operation& op) {
  return data_json(cluster::encode_payload({{"s", 2, 4, 7}, 3, op}));
}

trace::trace_record make_record(std::string_view type, std::string_view content) {
  trace::trace_record record;
  record.kind = trace::event_kind::message;
  record.type = record.keep(type);
  record.content = record.keep(content);
  return record;
}

} // namespace

TEST_CASE("trace: a server's log entry shows its command, session and database") {
  CHECK(entry_json(cluster::run_command{{"SET", "k", "v"}}) ==
        R"({"id":{"client":"s/4","MID":"7"},"command":["SET","k","v"],)"
        R"("write":{"session":"s","sequence":2,"database":3}})");
  CHECK(entry_json(cluster::by_node(cluster::remove_member{"beta"}))
            .ends_with(R"("command":["remove_member"],"write":{"session":"s","sequence":2,"database":3,)"
                       R"("operation":{"type":"remove_member","name":"beta",)"
                       R"("origin":{"type":"node_origin"}}}})"));
  CHECK(entry_json(cluster::run_command{{"SET", "k", std::string(9'000, 'v')}}).size() < 1'000);
}

TEST_CASE("trace: a batch shows each write as an entry of its own would") {
  const cluster::run_command incr{{"INCR", "n"}};
  const cluster::log_payload writes[] = {{{"s", 1, 5, 1}, 0, incr}, {{"s", 2, 4, 7}, 3, incr}};
  const auto payload = trace::parse(data_json(cluster::encode_writes(writes)));
  const auto requests = trace::logged_requests(payload);
  REQUIRE(requests.size() == 2);
  CHECK(requests[0]["id"]["client"].text == "s/5");
  CHECK(requests[1].print() == trace::parse(entry_json(incr)).print());
}

TEST_CASE("trace: an operation can be read back") {
  const cluster::operation operations[] = {
      cluster::run_command{{"BLPOP", "l", "0"}, cluster::blocking_phase::retry},
      cluster::run_transaction{{{15, "k", UINT64_MAX}}, {{1, {"SET", "k", ""}}}},
      cluster::add_member{"beta", "host:2", 3, {0xA4}, 5, "session"}, cluster::set_clock_offset{-5},
      cluster::remove_member{"beta", cluster::client_origin{{4, 5}, "TROUPE REMOVE", 6}}};
  for (const auto& op : operations) {
    const auto parsed = trace::read_operation(trace::parse(entry_json(op))["write"]["operation"]);
    REQUIRE(parsed.has_value());
    CHECK(cluster::encode_payload({{}, 0, *parsed}) == cluster::encode_payload({{}, 0, op}));
  }
  CHECK_FALSE(trace::read_operation(trace::parse(R"({"type":"other"})")).has_value());
}

TEST_CASE("trace: a server's requests and replies have the id of their log entry") {
  const auto requests = trace::requests_in(make_record("request_batch", R"({"session":"s","requests":[
    {"type":"status_request","client":4},
    {"type":"store_request","key":{"client":4,"ticket":7},"database":3,
     "operation":{"type":"watch_keys","keys":["k"],"assigns_versions":false}}]})"));
  REQUIRE(requests.size() == 1);
  CHECK(trace::read_command(requests[0]["command"]) == command{"WATCH", "k"});
  const auto replies = trace::replies_in(make_record("response_batch", R"({"session":"s","responses":[
    {"type":"store_reply","key":{"client":4,"ticket":7},"bytes":":1\r\n"},
    {"type":"request_blocked","key":{"client":5,"ticket":1}},
    {"type":"store_reply","key":{"client":4,"ticket":8},"bytes":"-TIMEOUT No quorum\r\n"}]})"));
  REQUIRE(replies.size() == 2);
  CHECK(replies[0]["result"].text == "1");
  CHECK(replies[0]["bytes"].text == ":1\r\n");
  CHECK(replies[1]["type"].text == "client_fail");
  const auto label = trace::parse(entry_json(cluster::get_settings{}))["id"].print();
  CHECK(requests[0]["id"].print() == label);
  CHECK(replies[0]["id"].print() == label);
}

} // namespace troupe::test::traced_payloads
