// Sends awkward text through each destination, and through the programs. A shell and RapidJSON read it back.

#include "actors/json/writer.hpp"
#include "app/print.hpp"
#include "protocol/quote_syntax.hpp"
#include "test/app/sim_support.hpp"

#include <algorithm>
#include <doctest/doctest.h>
#include <random>
#include <regex>

namespace troupe::test::awkward_text_test {

namespace {

/// Random sequences of what is special in some destination. There is no NUL, which no argument can contain.
std::vector<std::string> awkward_texts(unsigned seed, std::size_t count) {
  const std::vector<std::string> pieces{"a",
                                        "n",
                                        "-",
                                        " ",
                                        "\n",
                                        "\r",
                                        "\t",
                                        "\x1B[2J",
                                        "\x1B[31m",
                                        "\x7F",
                                        "\x07",
                                        "'",
                                        "\"",
                                        "\\",
                                        "$HOME",
                                        "`",
                                        ";",
                                        "*",
                                        "~",
                                        "#",
                                        "!",
                                        "%s",
                                        "{}",
                                        ",",
                                        "\xFF",
                                        "\xC3",
                                        "\xC3\xBC",
                                        "\\033",
                                        "\xC2\x9B",
                                        "\xC2\x85",
                                        "\xE2\x80\xA8",
                                        "\xED\xA0\x80",
                                        "\xF0\x9F\x8E\xAD"};
  std::mt19937 random(seed);
  std::vector<std::string> texts(count);
  for (auto& text : texts)
    for (auto left = random() % 6; left > 0; --left)
      text += pieces[random() % pieces.size()];
  return texts;
}

bool is_valid_json(const std::string& text, rapidjson::Document& parsed) {
  return !parsed.Parse<rapidjson::kParseValidateEncodingFlag>(text).HasParseError();
}

/// True for UTF-8 that has none of the controls above, except for those in `allowed`.
bool is_harmless(const std::string& text, std::string_view allowed = "") {
  std::string plain = text;
  std::erase_if(plain, [&](char ch) { return ch == '"' || ch == '\\' || allowed.find(ch) != allowed.npos; });
  rapidjson::Document parsed;
  return is_valid_json('"' + plain + '"', parsed) && !contains(text, "\x7F") && !contains(text, "\xC2\x9B") &&
         !contains(text, "\xC2\x85") && !contains(text, "\xE2\x80\xA8");
}

constexpr auto hostile = "a\x1B[2J\xC2\x9B\nforged";

void check_output(const process_result& result) {
  const auto text = result.out + result.err;
  INFO(printable(text, 2'000));
  CHECK(contains(text, "\\x1b[2J"));
  CHECK(is_harmless(text, "\n"));
  CHECK_FALSE(contains(text, "\nforged"));
}

} // namespace

TEST_CASE("awkward text stays text in a terminal, a line of a log, JSON and a label") {
  const std::regex label(R"("([^"\\]|\\["\\])*")");
  for (const auto& text : awkward_texts(1, 3'000)) {
    INFO(quote_bytes(text));
    const auto line = app::shown(text);
    CHECK(is_harmless(line));
    CHECK((line == text) == is_harmless(text));

    const auto report = app::shown(app::lines{text});
    CHECK(is_harmless(report, "\n\t"));
    CHECK(std::ranges::count(report, '\n') == std::ranges::count(text, '\n'));
    const auto coloured = app::shown(app::lines{text, true});
    CHECK(contains(coloured, "\x1B[31m") == contains(text, "\x1B[31m"));
    CHECK_FALSE(contains(coloured, "\x1B[2J"));

    CHECK(is_harmless(label_value(text)));
    CHECK(std::regex_match(label_value(text), label));

    std::string json;
    json::json_writer(json).string(text);
    rapidjson::Document parsed;
    REQUIRE(is_valid_json(json, parsed));
    CHECK(parsed.GetStringLength() == text.size());
    if (is_harmless(text, "\n\r\t\a\x1B"))
      CHECK(parsed.GetString() == text);
  }
}

TEST_CASE("a shell reads awkward text back as one word") {
  const temp_directory dir;
  for (const std::string shell : {"sh", "bash"}) {
    std::string script;
    std::string expected;
    for (const auto& text : awkward_texts(2, 400)) {
      if (shell == "sh" && text.ends_with('\n'))
        continue;
      CHECK_MESSAGE(is_harmless(shell_word(text)), quote_bytes(text));
      script += fmt::format("printf '<%s>' {} end\n", shell_word(text));
      expected += fmt::format("<{}><end>", text);
    }
    CHECK(quote_bytes(run_process(dir, {"/usr/bin/env", shell, dir.write("script", script)}).out) ==
          quote_bytes(expected));
  }
  CHECK(shell_word("backups/monday-1.d") == "backups/monday-1.d");
  CHECK(shell_word("my backups/monday;x") == "'my backups/monday;x'");
}

TEST_CASE("no program prints the control characters in a file's name") {
  const temp_directory dir;
  const std::string name = hostile;
  check_output(run_process(dir, {TROUPE_CHECK, "history", name}));
  check_output(run_process(dir, {TROUPE_TRACE, "show", name}));
  check_output(run_process(dir, {TROUPE_SIM, name}));

  dir.write(name + ".txt", "# \x1B[2J\nstart 3 replicas\nput x=1\nexpect value x at leader: 2\n");
  check_output(run_process(dir, {TROUPE_SIM, "drill", name + ".txt"}));
  dir.write(name + ".json", R"({"lifetime": 5, "replicas": 3, "requests": 50, "mix": 0})");
  check_output(run_process(dir, {TROUPE_SIM, name + ".json", "--trace", name}));
  REQUIRE(run_process(dir, {TROUPE_TRACE, "export", "--to", "history", "-o", name + ".h", name}).status == 0);
  check_output(run_process(dir, {TROUPE_CHECK, "history", name + ".h"}));
  check_output(run_process(dir, {TROUPE_TRACE, "show", name}));
}

TEST_CASE("troupe-trace prints no control character from a trace") {
  const temp_directory dir;
  dir.write("short.json", R"({"lifetime": 5, "replicas": 3, "requests": 50, "mix": 0})");
  REQUIRE(run_process(dir, {TROUPE_SIM, "short.json", "--seed", "1", "--trace", "a.jsonl"}).status == 0);
  auto trace = file_contents(dir / "a.jsonl");
  const std::string type = R"("type":")";
  for (auto at = trace.find(type); at != trace.npos; at = trace.find(type, at + 1))
    trace.insert(at + type.size(), R"(\u001b[2J\u009b\nforged)");
  dir.write("b.jsonl", trace);
  check_output(run_process(dir, {TROUPE_TRACE, "stats", "b.jsonl"}));
  check_output(run_process(dir, {TROUPE_TRACE, "show", "b.jsonl"}));
  check_output(run_process(dir, {TROUPE_TRACE, "diff", "a.jsonl", "b.jsonl"}));
  check_output(run_process(dir, {TROUPE_TRACE, "explain", "--event", "20", "b.jsonl"}));
}

} // namespace troupe::test::awkward_text_test
