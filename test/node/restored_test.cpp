// When the writes of a restored cluster wait, and when they do not. See also operations_test.cpp.

#include "actors/disk/disk_log.hpp"
#include "actors/disk/metadata_file.hpp"
#include "actors/disk/posix_file_system.hpp"
#include "actors/node/directory/founding.hpp"
#include "test/node/node_fixture.hpp"

namespace troupe::test::restored_test {

using namespace std::chrono_literals;

namespace {

struct restored : node_fixture {
  node& start_with(std::size_t n, std::initializer_list<std::size_t> listed,
                   std::chrono::milliseconds timeout = 10s) {
    auto options = options_of(n, 0);
    options.timeout = timeout;
    for (const auto member : listed)
      options.initial_cluster[name_of(member)] = address_of(member);
    nodes.at(n).reset();
    return nodes.at(n).emplace(options);
  }
  /// As the commit 56567c8f has left it: only the file `node` tells of the restore.
  void write_early_restore() const {
    disk::posix_file_system files(directory / "a", disk::posix_file_system::access::exclusive);
    const cluster::initial_member self{{0}, "a", address_of(0), 0};
    const disk::disk_log log(files, {self.id, {self.id}, "early"});
    disk::write_metadata(
        files, actors::node_file{.version = 2,
                                 .application = "test",
                                 .name = "a",
                                 .bootstrap = {1, {}, cluster::bootstrap_outcome{"early", self.id, {self}}},
                                 .has_log = true,
                                 .is_restored = {true}});
  }
  outcome write(std::size_t n) { return nodes.at(n)->submit({"SET", "k", "v"}).get().outcome; }
  void remove(std::size_t n) {
    REQUIRE(text_of(nodes[0]->remove_member(name_of(n)).get()).contains("has left"));
    nodes.at(n).reset();
  }
};

} // namespace

TEST_CASE_FIXTURE(restored, "restored: the directory of an earlier version holds its writes too") {
  write_early_restore();
  REQUIRE(start_with(0, {0, 1, 2}, 1s).wait_until_ready());
  CHECK(write(0) == outcome::no_effect);
  REQUIRE(start(1).wait_until_ready());
  CHECK(write(0) == outcome::no_effect);
  start(0);
  start_all();
  CHECK(write(0) == outcome::ok);
  REQUIRE(eventually([this] { return nodes[0]->status().members.at("c").role == node_role::voter; }));
  remove(1);
  remove(2);
  CHECK(write(0) == outcome::ok);
}

TEST_CASE_FIXTURE(restored, "restored: a pair can replace a dead member under a new name") {
  restore(options_of(0), {make_state()});
  start_with(0, {0, 1});
  REQUIRE(start_with(1, {0, 1}).wait_until_ready());
  nodes[1].reset();
  SUBCASE("it is removed first") {
    remove(1);
    CHECK(write(0) == outcome::ok);
    REQUIRE(start_with(2, {0, 2}).wait_until_ready());
  }
  SUBCASE("its successor joins first") {
    REQUIRE(start_with(2, {0, 1, 2}).wait_until_ready());
    remove(1);
  }
  CHECK(write(0) == outcome::ok);
  CHECK(write(2) == outcome::ok);
  start_with(0, {0, 1});
  CHECK(write(0) == outcome::ok);
}

} // namespace troupe::test::restored_test
