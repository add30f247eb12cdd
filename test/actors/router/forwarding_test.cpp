// Optional state machine operations have default implementations, so the compiler cannot detect a wrapper
// that fails to forward one.

#include "actors/router/exactly_once.hpp"
#include "protocol/cluster/cluster_state.hpp"
#include "protocol/small_state_machine.hpp"

#include <doctest/doctest.h>

using namespace troupe;

namespace {

struct spy_machine : small_state_machine<spy_machine> {
  spy_machine() = default;
  bool is_read(const command&) const override { return false; }
  std::string apply(const command&, const apply_context&) override { return "ok"; }
  std::string read(const command&, wall_time) override { return "ok"; }
  void save(std::string&) const {}
  void load(snapshot_parser&) {}

  std::uint32_t supported_version() const override { return 7; }
  void use_version(std::uint32_t version) override { used_version = version; }

  std::uint32_t used_version = 0;
};

} // namespace

TEST_CASE("state machine wrappers forward versions and the time of a snapshot") {
  auto inner = std::make_unique<spy_machine>();
  const auto& spy = *inner;
  actors::exactly_once wrapper(
      std::make_unique<cluster::cluster_state>(std::move(inner), std::vector{replica_id{1}}));
  CHECK(wrapper.supported_version() == 7);
  wrapper.use_version(5);
  CHECK(spy.used_version == 5);

  wrapper.advance_time({42});
  std::string snapshot;
  wrapper.begin_snapshot();
  while (!wrapper.write_snapshot_chunk(snapshot, 1024)) {
  }
  const auto reader = wrapper.make_snapshot_reader();
  CHECK_FALSE(reader->read(snapshot, true).has_value());
  CHECK(reader->time().ms == 42);
}
