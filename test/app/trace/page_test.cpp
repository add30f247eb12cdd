#include "actors/trace/recorder.hpp"
#include "app/web/report/pack.hpp"
#include "app/web/report/page.hpp"
#include "protocol/base64.hpp"

#include <algorithm>
#include <doctest/doctest.h>
#include <fmt/format.h>
#include <map>
#include <rapidjson/document.h>
#include <sstream>
#include <zlib.h>

namespace troupe::test::page_test {

namespace {

using numbers = std::vector<std::int64_t>;

std::string zlib_decompress(std::string_view bytes) {
  std::string out(std::size_t{1} << 20U, '\0');
  auto size = static_cast<uLongf>(out.size());
  REQUIRE(uncompress(reinterpret_cast<Bytef*>(out.data()), &size,
                     reinterpret_cast<const Bytef*>(bytes.data()), bytes.size()) == Z_OK);
  out.resize(size);
  return out;
}

/// Mirrors the viewer's decoder in app/web/src/model.
numbers decode_column(std::string_view& bytes, std::size_t count) {
  numbers all;
  std::uint64_t value = 0;
  for (std::size_t i = 0; i < count; ++i) {
    std::uint64_t zigzag = 0;
    for (unsigned shift = 0;; shift += 7) {
      const auto byte = static_cast<unsigned char>(bytes.front());
      bytes.remove_prefix(1);
      zigzag |= static_cast<std::uint64_t>(byte & 0x7fU) << shift;
      if (byte < 0x80)
        break;
    }
    value += zigzag >> 1U ^ (~(zigzag & 1U) + 1);
    all.push_back(static_cast<std::int64_t>(value));
  }
  return all;
}

/// The data embedded in an HTML report.
struct parsed_report {
  explicit parsed_report(const std::string& html) : page(html) {
    const auto bytes = script("trace");
    std::string_view rest(bytes);
    std::size_t size = 0;
    for (std::size_t i = 0; i < 4; ++i)
      size |= static_cast<std::size_t>(static_cast<unsigned char>(rest[i])) << (8 * i);
    header.Parse(rest.data() + 4, size);
    REQUIRE_FALSE(header.HasParseError());
    rest.remove_prefix(4 + size);
    for (const auto& column : header["columns"].GetArray())
      columns[column["name"].GetString()] = decode_column(rest, column["count"].GetUint64());
    CHECK(rest.empty());
  }

  std::string script(const std::string& id) const {
    const auto mark = fmt::format("id=\"{}\">", id);
    const auto begin = page.find(mark) + mark.size();
    REQUIRE(begin >= mark.size());
    return zlib_decompress(
        parse_base64(std::string_view(page).substr(begin, page.find('<', begin) - begin)).value());
  }
  std::string text(std::int64_t number) const {
    return header["strings"][static_cast<rapidjson::SizeType>(number)].GetString();
  }
  std::vector<std::string> texts(const std::string& column) const {
    std::vector<std::string> all;
    for (const auto n : columns.at(column))
      all.push_back(text(n));
    return all;
  }

  std::string page;
  rapidjson::Document header;
  std::map<std::string, numbers> columns;
};

std::string line(int id, int cause, const std::string& replica, const std::string& from,
                 const std::string& to, const std::string& type, const std::string& content,
                 const std::string& raft = "") {
  const auto at = 1'000'000'000 + id * 1000;
  return fmt::format(
      R"({{"event":"message","id":{},"cause":{},"lamport":{},"replica":"{}","from":"{}","to":"{}","sent":{},"begin":{},"depth":0,"type":"{}","content":{}{},"end":{}}})"
      "\n",
      id, cause, id, replica, from, to, at - 10, at, type, content,
      raft.empty() ? "" : fmt::format(",\"raft\":{}", raft), at + 5);
}

std::string request_json(const std::string& mid, const std::string& operation) {
  return fmt::format(R"({{"id":{{"client":"C000","MID":"{}"}},"command":{}}})", mid, operation);
}

std::string reply_json(const std::string& mid, const std::string& type, const std::string& extra) {
  return fmt::format(R"({{"reply":{{"type":"{}","id":{{"client":"C000","MID":"{}"}}{}}}}})", type, mid,
                     extra);
}

/// The leader commits a SET. A GET is redirected by the follower and then served by the leader.
std::string sample_trace(const std::string& read) {
  const std::string put = R"(["SET","k","v"])";
  const std::string entry =
      R"({"term":2,"index":1,"payload":{"type":"data","id":{"client":"C000","MID":"A"},"command":["SET","k","v"]}})";
  const std::string get = R"(["GET","k"])";
  return line(
             1, 0, "0001", "outside", "raft", "start", "{}",
             R"({"role":"leader","term":2,"voted_for":"0001","leader":"0001","last_index":0,"last_term":0,"commit":0,"lease_until":1500000000})") +
         line(2, 0, "0001", "network", "router", "client_request", request_json("A", put)) +
         line(3, 2, "0001", "raft", "log_store", "write",
              fmt::format(R"({{"number":1,"update":{{"entries":[{}]}}}})", entry)) +
         line(4, 3, "0001", "raft", "router", "committed", fmt::format(R"({{"entries":[{}]}})", entry),
              R"({"last_index":1,"commit":1})") +
         line(5, 4, "0001", "router", "network", "send_reply",
              reply_json("A", "client_ok", R"(,"result":"")")) +
         line(6, 0, "0002", "network", "router", "client_request", request_json("B", get)) +
         line(7, 6, "0002", "router", "network", "send_reply",
              reply_json("B", "client_redirect", R"(,"leader":"0001")")) +
         line(8, 0, "0001", "network", "router", "client_request", request_json("C", get)) +
         line(9, 8, "0001", "router", "network", "send_reply",
              reply_json("C", "client_ok", fmt::format(R"(,"result":"{}")", read))) +
         "{\"event\":\"fault\",\"id\":10,\"at\":1000020000,\"text\":\"</script><b>\"}\n";
}

const trace::header cluster_header{
    "0", "virtual", "small", UINT64_MAX, "troupe-sim small", "", 2, instant{std::chrono::seconds(1)}};

parsed_report report_of(const std::string& text, const trace::header& header = cluster_header) {
  std::vector<trace::recording> files;
  files.push_back(trace::read(format(header) + text, "a.jsonl"));
  REQUIRE(files.back().parse_error == "");
  std::ostringstream html;
  web::write(trace::timeline(std::move(files)), html);
  return parsed_report(html.str());
}

} // namespace

TEST_CASE("report: columns round-trip extreme values and deltas") {
  const numbers all{0, 1, -1, 63, 64, -64, -65, INT64_MAX, INT64_MIN, 5};
  web::column column("c", true);
  for (const auto n : all)
    column.add(n);
  std::string_view bytes(column.bytes());
  CHECK(decode_column(bytes, column.count()) == all);
  CHECK(bytes.empty());
}

TEST_CASE("report: has one row and one content line per record") {
  const auto report = report_of(sample_trace("v"));
  CHECK(report.header["replicas"].Size() == 2);
  CHECK(report.columns.at("id") == numbers{1, 2, 3, 4, 5, 6, 7, 8, 9, 10});
  CHECK(report.columns.at("begin").front() == 1000);
  CHECK(report.columns.at("queued").front() == 10);
  CHECK(report.columns.at("elapsed").front() == 5);
  CHECK(report.columns.at("cause") == numbers{0, 0, 1, 1, 1, 0, 1, 0, 1, 0});
  CHECK(report.texts("inner")[1] == "SET");
  CHECK(report.texts("inner")[6] == "client_redirect");
  CHECK(report.texts("note_text") == std::vector<std::string>{"</script><b>"});
  const auto texts = report.script("contents-0");
  CHECK(std::count(texts.begin(), texts.end(), '\n') == 10);
  CHECK(texts.substr(0, texts.find('\n')).starts_with("{}\t{\"role\":\"leader\""));
}

TEST_CASE("report: trace content cannot close its script element") {
  const auto rendered = report_of(sample_trace("</script><b>")).page;
  const std::string page_template(web::viewer());
  CHECK(rendered.find("</script><b>") == page_template.find("</script><b>"));
}

TEST_CASE("report: seeds are strings to preserve 64 bits in JavaScript") {
  CHECK(report_of(sample_trace("v")).header["files"][0]["seed"].GetString() == fmt::format("{}", UINT64_MAX));
}

TEST_CASE("report: full Raft states are reconstructed from deltas") {
  const auto report = report_of(sample_trace("v"));
  CHECK(report.columns.at("state_row") == numbers{0, 3});
  CHECK(report.columns.at("state_term") == numbers{2, 2});
  CHECK(report.columns.at("state_commit") == numbers{0, 1});
  CHECK(report.columns.at("state_lease") == numbers{500'000'000, 500'000'000});
  CHECK(report.texts("state_role") == std::vector<std::string>{"leader", "leader"});
  CHECK(report.columns.at("log_index") == numbers{1});
  CHECK(report.columns.at("log_term") == numbers{2});
  CHECK(report.columns.at("applied_index") == numbers{1});
}

TEST_CASE("report: retries with different MIDs form one operation") {
  const auto report = report_of(sample_trace("v") + R"({"event":"end","id":11,"at":1000030000})"
                                                    "\n");
  CHECK(report.texts("op_kind") == std::vector<std::string>{"SET", "GET"});
  CHECK(report.texts("mid_text") == std::vector<std::string>{"A", "B", "C"});
  CHECK(report.columns.at("mid_operation") == numbers{0, 1, 1});
  CHECK(report.columns.at("op_linearization_row") == numbers{3, 7}); // the commit and the read
  CHECK(report.columns.at("op_index") == numbers{1, 0});
  CHECK(report.columns.at("op_highlight") == numbers{0, 0});
  CHECK(report.header["verdict"]["state"].GetString() == std::string("ok"));
}

TEST_CASE("report: a violation that was found later is shown at the reply that caused it") {
  const auto report = report_of(
      line(1, 0, "0000", "router", "network", "send_reply", reply_json("A", "client_ok", "")) +
      R"({"event":"network","id":2,"cause":1,"at":1000002000,"from":"0000","to":"C000","type":"ok","MID":"A"})"
      "\n"
      R"({"event":"violation","id":3,"cause":2,"at":21000000000,"text":"custom invariant: broken"})"
      "\n");
  const auto rows = report.header["verdict"]["rows"].GetArray();
  REQUIRE(rows.Size() == 1);
  CHECK(rows[0].GetInt() == 1);
}

TEST_CASE("report: without replica traces, shows network events and checks no invariants") {
  auto network_line = [n = 0](const std::string& from, const std::string& to, const std::string& type,
                              const std::string& mid, const std::string& key = "") mutable {
    ++n;
    return fmt::format(
        R"({{"event":"network","id":{},"at":{},"from":"{}","to":"{}","outcome":"sent","type":"{}"{}{}}})"
        "\n",
        n, 1'000'000'000 + n * 1000, from, to, type, mid.empty() ? "" : fmt::format(R"(,"MID":"{}")", mid),
        key.empty() ? "" : fmt::format(R"(,"key":"{}")", key));
  };
  std::string trace_text = network_line("C000", "0001", "put", "A", "k");
  trace_text += network_line("0001", "C000", "redirect", "A");
  trace_text += network_line("C000", "0002", "put", "B", "k"); // never answered
  trace_text += network_line("0002", "0000", "append", "B");
  trace_text += network_line("C000", "0002", "put", "C", "other");
  trace_text += network_line("0002", "C000", "ok", "C");
  const auto report = report_of(trace_text);
  CHECK(report.header["replicas"].Size() == 3);
  CHECK(report.header["verdict"]["state"].GetString() == std::string("unknown"));
  CHECK(std::string(report.header["verdict"]["summary"].GetString()).find("recorded nothing") !=
        std::string::npos);
  CHECK(report.texts("op_key") == std::vector<std::string>{"k", "other"});
  CHECK(report.columns.at("op_outcome") == numbers{0, 1}); // the retry is unanswered
  CHECK(report.columns.at("op_sendings") == numbers{2, 1});
}

TEST_CASE("report: an empty command has an empty operation kind") {
  const auto report =
      report_of(line(1, 0, "0001", "network", "router", "client_request", request_json("A", "[]")));
  CHECK(report.texts("op_kind") == std::vector<std::string>{""});
}

TEST_CASE("report: a non-linearizable reply is highlighted") {
  const auto report = report_of(sample_trace("w"));
  CHECK(report.columns.at("op_highlight") == numbers{0, 2});
  CHECK(report.header["verdict"]["state"].GetString() == std::string("violation"));
  CHECK(std::string(report.header["verdict"]["summary"].GetString()).starts_with("not linearizable"));
}

TEST_CASE("report: replies are not checked if the trace is incomplete") {
  auto partial_header = cluster_header;
  partial_header.mode = "real";
  partial_header.replica = "0001";
  partial_header.members = {{1}, {2}};
  const auto snapshot_line =
      line(12, 0, "0002", "raft", "router", "install_snapshot", R"({"snapshot":{"last_index":7}})");
  for (const auto& report : {report_of(sample_trace("w"), partial_header),
                             report_of(sample_trace("w") + snapshot_line), report_of(sample_trace("v"))}) {
    CHECK(report.columns.at("op_highlight") == numbers{0, 0});
    CHECK(report.header["verdict"]["state"].GetString() == std::string("unknown"));
    CHECK(std::string(report.header["verdict"]["summary"].GetString()).find("replies not checked") !=
          std::string::npos);
  }
}

TEST_CASE("report: a violation lists the rows that demonstrate it") {
  const auto report = report_of(sample_trace("v") + line(11, 0, "0002", "x", "raft", "raft_tick", "{}",
                                                         R"({"role":"leader","term":2})"));
  CHECK(std::string(report.header["verdict"]["summary"].GetString()).starts_with("election safety"));
  const auto rows = report.header["verdict"]["rows"].GetArray();
  REQUIRE(rows.Size() == 2);
  CHECK(rows[0].GetInt() == 0);
  CHECK(rows[1].GetInt() == 10);
}

} // namespace troupe::test::page_test
