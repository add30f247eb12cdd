// Compares the typed encoding with test/golden/typed.txt. Each line of that has a name, and strings in hex.

#include "protocol/typed/codec.hpp"
#include "test/protocol/typed_sample.hpp"

#include <doctest/doctest.h>

#include <cmath>
#include <fstream>
#include <sstream>

namespace typed_sample {

using namespace troupe;

struct golden_sample {
  golden_sample() {
    std::ifstream file(TROUPE_TEST_DIR "/golden/typed.txt");
    for (std::string line; std::getline(file, line);) {
      std::istringstream words(line);
      std::string name;
      words >> name;
      std::vector<std::string> strings;
      for (std::string hex; words >> hex;)
        for (strings.emplace_back(); strings.back().size() * 2 < hex.size();)
          strings.back() +=
              static_cast<char>(std::stoi(hex.substr(strings.back().size() * 2, 2), nullptr, 16));
      lines[name] = command(strings);
    }
  }

  std::string run(const command& cmd, std::uint32_t version) {
    const request_id id;
    return machine.apply(cmd, {{}, {}, {}, id, version});
  }

  std::map<std::string, command> lines;
  typed_machine<museum> machine;
};

TEST_CASE_FIXTURE(golden_sample, "golden: typed commands, replies and snapshots are read") {
  for (const std::uint32_t version : {1U, 2U}) {
    CAPTURE(version);
    const auto at = [&](const std::string& name) { return lines.at(name + std::to_string(version)); };
    CHECK(run(at("put_"), version) == lines.at("void_reply")[0]);
    CHECK((machine.state().value == exhibit(version)));

    everything reply;
    typed::handler_of<museum, get>().replies().decode(at("get_reply_")[0], &reply);
    CHECK((reply == exhibit(version)));

    typed_machine<museum> loaded;
    const auto reader = loaded.make_snapshot_reader();
    REQUIRE(!reader->read(at("snapshot_")[0], true));
    loaded.load_snapshot(*reader);
    CHECK((loaded.state().value == exhibit(version)));
  }
}

TEST_CASE_FIXTURE(golden_sample, "golden: typed commands, replies and snapshots keep their bytes") {
  const auto nan = encode_command<museum>(set_ratio{-std::nan("7")});
  std::map<std::string, command> today{{"get", encode_command<museum>(get{})},
                                       {"set_ratio", nan},
                                       {"set_ratio_reply", {run(nan, 1)}},
                                       {"refusal", {run({"unknown"}, 1)}},
                                       {"unwritable", {typed::unwritable}}};
  for (const std::uint32_t version : {1U, 2U}) {
    const auto at = [&](const std::string& name) -> command& {
      return today[name + std::to_string(version)];
    };
    at("put_") = encode_command<museum>(put{exhibit(version)});
    today["void_reply"] = {run(at("put_"), version)};
    at("get_reply_") = {machine.read(today["get"], {})};
    at("snapshot_") = {serialize(machine)};
  }
  CHECK(today.size() == lines.size());
  for (const auto& line : today) {
    CAPTURE(line.first);
    CHECK((line.second == lines[line.first]));
  }
}

} // namespace typed_sample
