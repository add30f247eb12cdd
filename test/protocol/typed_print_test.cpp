#include "protocol/format.hpp"
#include "protocol/typed/machine.hpp"
#include "protocol/typed/print.hpp"

#include <doctest/doctest.h>

namespace typed_prints {

using namespace troupe;
using strings = std::vector<std::string>;

struct upload {
  std::string data;
  std::vector<std::uint32_t> marks;
  std::string name;
  TROUPE_FIELDS("upload", data, marks, name);
};
struct narrow {
  TROUPE_FIELDS("narrow");
};
struct wide {
  TROUPE_FIELDS("wide");
};
struct files {
  using commands = troupe::commands<upload, narrow, wide>;
  TROUPE_FIELDS("files");
  void apply(const upload&) {}
  std::uint8_t read(const narrow&) const { return 1; }
  std::uint32_t read(const wide&) const { return 1; }
};

std::string document_of(const upload& cmd) { return std::string(encode_command<files>(cmd)[1]); }
typed::printed_document printed(const upload& cmd) {
  return typed::print_with_values(document_of(cmd)).value();
}

TEST_CASE("typed print: a short value is whole, and its text cannot forge a line") {
  const auto small = printed({"a\n\"\x1b", {7}, "tea"});
  CHECK(small.line == R"({data: "a\n\"\x1b", marks: [7], name: "tea"})");
  CHECK(small.values == strings{"a\n\"\x1b", "7", "tea"});
  CHECK(!small.is_abridged);
}

TEST_CASE("typed print: a long string or container does not hide the fields after it") {
  const auto text = printed({std::string(100'000, 'x') + "secret", {}, "tea"});
  CHECK(text.line == "{data: \"" + std::string(64, 'x') + R"("... (100006 bytes), marks: [], name: "tea"})");
  CHECK(text.values == strings{"tea"});
  CHECK(text.is_abridged);

  const auto list = printed({"", std::vector<std::uint32_t>(500, 7), "tea"});
  CHECK_MESSAGE(list.line.ends_with(R"(7, 7, ... (500 items)], name: "tea"})"), list.line);
  CHECK(list.values.back() == "tea");
  CHECK(list.is_abridged);
}

TEST_CASE("typed print: the end of a huge container is not even read") {
  auto document = document_of({"", std::vector<std::uint32_t>(100'000, 7), "tea"});
  document.resize(2'000); // whatever read beyond this would fail
  const auto line = typed::print(document).value();
  CHECK_MESSAGE(line.ends_with("7, ... (100000 items)]..."), line);
  CHECK(line.size() < typed::max_printed_bytes);
}

TEST_CASE("typed print: a report says how two replies differ that print alike") {
  const auto machine = make_typed_machine<files>();
  const auto byte = machine->read(encode_command<files>(narrow{}), {});
  const auto word = machine->read(encode_command<files>(wide{}), {});
  CHECK(typed::describe_reply(byte) == "1");
  CHECK(typed::describe_hidden_difference(byte, word) ==
        R"( ("reply" is stored as uint8, but is now uint32))");

  const auto first = document_of({std::string(1'000, 'x'), {}, ""});
  auto second = first;
  second[900] = 'y';
  CHECK(typed::describe_hidden_difference(first, second) == " (they first differ at byte 900)");
  CHECK(typed::describe_hidden_difference(byte, first).empty());
  CHECK(typed::describe_hidden_difference("a", "b").empty());
  CHECK(typed::describe_reply("a") == R"("a")");
}

TEST_CASE("format: the types that a state machine sees work with std::format") {
  CHECK(std::format("{}", encode_command<files>(upload{"d", {1}, "n"})) ==
        R"(upload{data: "d", marks: [1], name: "n"})");
  CHECK(std::format("{:>10}|", command{"SET", "k", ""}) == R"(  SET k ""|)");
  CHECK(std::format("{} {:04} {} {} {}", replica_id{10}, log_index{7}, term_number{2}, wall_time{1'500},
                    request_id{"C001", "M7"}) == "000A 0007 2 1500ms C001/M7");
  CHECK(std::format("{}", std::vector<replica_id>{{0}, {1}}) == R"(["0000", "0001"])");
}

} // namespace typed_prints
