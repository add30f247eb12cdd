#include "protocol/small_state_machine.hpp"

#include <doctest/doctest.h>

namespace troupe::test::small_state_machine_test {

namespace {

/// Stores the last argument of the last command.
class register_machine : public small_state_machine<register_machine> {
 public:
  bool is_read(const command&) const override { return false; }
  std::string apply(const command& cmd, const apply_context&) override {
    return value_ = cmd[cmd.size() - 1];
  }
  std::string read(const command&, wall_time) override { return value_; }
  void save(std::string& out) const { write_text(out, value_); }
  void load(snapshot_parser& in) { value_ = in.text(); }

 private:
  std::string value_;
};

std::string take_snapshot(register_machine& machine) {
  std::string text;
  const auto snapshot = machine.take_snapshot();
  machine.apply({"later"}, {{}, {}, {}, {}}); // not in the snapshot
  for (std::size_t chunks = 1; !snapshot->write_chunk(text, 1); ++chunks)
    REQUIRE(text.size() == chunks);
  return text;
}

} // namespace

TEST_CASE("a small state machine round-trips through a chunked snapshot") {
  register_machine original, copy;
  original.apply({"SAY", "hello"}, {{}, {}, {}, {}});
  const auto expected = checksum(original);
  const auto text = take_snapshot(original);
  const auto reader = copy.make_snapshot_reader();
  for (std::size_t bytes = 0; bytes <= text.size(); ++bytes)
    CHECK(reader->read(text.substr(bytes, 1), bytes == text.size()) == std::nullopt);
  copy.load_snapshot(*reader);
  CHECK(copy.read({}, {}) == "hello");
  CHECK(checksum(copy) == expected);
  CHECK(checksum(original) != expected);
}

TEST_CASE("a small state machine needs neither a default constructor nor a copy constructor") {
  struct constant : small_state_machine<constant> {
    explicit constant(const char* text) : value(std::make_unique<std::string>(text)) {}
    bool is_read(const command&) const override { return true; }
    std::string apply(const command&, const apply_context&) override { return ""; }
    std::string read(const command&, wall_time) override { return *value; }
    void save(std::string&) const {}
    void load(snapshot_parser&) {}
    std::unique_ptr<std::string> value;
  };
  constant live("live");
  const auto reader = live.make_snapshot_reader_with([] { return std::make_unique<constant>("new"); });
  CHECK_FALSE(reader->read("", true));
  live.load_snapshot(*reader);
  CHECK(live.read({}, {}) == "new");
  CHECK_THROWS_AS(live.make_snapshot_reader(), std::logic_error);
}

TEST_CASE("a small state machine rejects truncated snapshots and trailing data") {
  register_machine machine;
  const auto text = take_snapshot(machine);
  CHECK(machine.make_snapshot_reader()->read(text.substr(0, text.size() - 1), true));
  CHECK(machine.make_snapshot_reader()->read(text + "x", true));
}

} // namespace troupe::test::small_state_machine_test
