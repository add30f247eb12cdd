#include "protocol/small_state_machine.hpp"

#include <doctest/doctest.h>

using namespace troupe;

namespace {

/// Stores the last argument of the last command.
class keeper : public small_state_machine<keeper> {
 public:
  bool is_read(const command&) const override { return false; }
  std::string apply(const command& c, const occasion&) override { return word_ = c[c.size() - 1]; }
  std::string read(const command&, wall_time) override { return word_; }
  void save(std::string& out) const { write_text(out, word_); }
  void load(snapshot_text& in) { word_ = in.text(); }

 private:
  std::string word_;
};

std::string saved(keeper& k) {
  std::string text;
  k.begin_saving();
  k.apply({"later"}, {{}, {}, {}, {}}); // not in the snapshot
  CHECK(k.save_some(text, 1));
  return text;
}

} // namespace

TEST_CASE("a small state machine round-trips through a chunked snapshot") {
  keeper original, copy;
  original.apply({"SAY", "hello"}, {{}, {}, {}, {}});
  const auto digest = original.digest();
  const auto text = saved(original);
  const auto reader = copy.make_reader();
  for (std::size_t bytes = 0; bytes <= text.size(); ++bytes)
    CHECK(reader->read(text.substr(0, bytes), bytes == text.size()) == std::nullopt);
  copy.install(*reader);
  CHECK(copy.read({}, {}) == "hello");
  CHECK(copy.digest() == digest);
  CHECK(original.digest() != digest);
}

TEST_CASE("a small state machine rejects truncated snapshots and trailing data") {
  keeper k;
  const auto text = saved(k);
  CHECK(k.make_reader()->read(text.substr(0, text.size() - 1), true));
  CHECK(k.make_reader()->read(text + "x", true));
}
