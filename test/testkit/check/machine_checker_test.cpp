// The checker of a state machine's contract stays cheap in long runs, and still finds faults there.

#include "protocol/request_entry.hpp"
#include "protocol/small_state_machine.hpp"
#include "testkit/check/replay/machine_checker.hpp"

#include <doctest/doctest.h>

namespace troupe::test::machine_checker_test {

namespace {

/// ADD appends a byte. LOCK sets a flag that snapshots lack, and UNLOCK returns and clears it.
struct growing_text : small_state_machine<growing_text> {
  explicit growing_text(std::size_t* counter) : saved_bytes(counter) {}
  bool is_read(const command&) const override { return false; }
  std::string read(const command&, wall_time) override { return ""; }
  std::string apply(const command& cmd, const apply_context&) override {
    if (cmd[0] != "ADD")
      return std::exchange(is_locked, cmd[0] == "LOCK") ? "was locked" : "";
    text += 'x';
    return "";
  }
  void save(std::string& out) const {
    write_text(out, text);
    *saved_bytes += text.size();
  }
  void load(snapshot_parser& in) { text = in.text(); }

  std::size_t* saved_bytes;
  std::string text;
  bool is_locked = false;
};

struct long_log {
  void append(const char* name, std::size_t count = 1) {
    for (; count > 0; --count)
      log.push_back(std::make_shared<const raft::entry>(
          raft::entry{{1},
                      {log.size() + 1},
                      encode_request({{"client", std::to_string(log.size())}, command{name}}),
                      {}}));
  }
  std::string violation() {
    saved_bytes = 0;
    const auto found =
        replay::check_machine({{}, log, [this] { return std::make_unique<growing_text>(&saved_bytes); }});
    return found ? found->text : "";
  }

  std::vector<raft::entry_ptr> log;
  std::size_t saved_bytes = 0;
};

} // namespace

TEST_CASE_FIXTURE(long_log, "machine checker: a write late in a long run costs few bytes of snapshots") {
  append("ADD", 20'000);
  CHECK(violation() == "");
  const auto first_half = saved_bytes;
  append("ADD", 20'000);
  CHECK(violation() == "");
  CHECK(saved_bytes - first_half < 20'000 * 1'000);
}

TEST_CASE_FIXTURE(long_log, "machine checker: a rare command is checked, however long the run before it") {
  SUBCASE("a short run") { append("ADD", 10); }
  SUBCASE("a long run") { append("ADD", 40'000); }
  append("LOCK");
  append("UNLOCK");
  append("ADD", 10);
  CHECK(violation().starts_with("complete snapshots: UNLOCK returns"));
}

} // namespace troupe::test::machine_checker_test
