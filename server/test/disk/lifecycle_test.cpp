// What a node does with its directory at startup. The simulator covers the messages between nodes.

#include "server/disk/backup_manifest.hpp"
#include "server/disk/lifecycle.hpp"
#include "test/actors/disk/disk_support.hpp"

namespace troupe::disk::lifecycle_test {
namespace {

using namespace std::chrono_literals;
using phase = lifecycle::phase;
using names = std::vector<std::string>;

const std::vector<cluster::listed_member> three{{"a", "a:1"}, {"b", "b:1"}, {"c", "c:1"}};

struct directory {
  lifecycle start(std::vector<cluster::listed_member> list = {}, const std::string& name = "a") {
    return {files,
            {.name = name, .list = std::move(list), .founding_delay = 2s, .log = {.segment_bytes = 4 << 10}},
            {},
            [](lifecycle::severity, const std::string&) {}};
  }
  /// Also opens the log, as a driver does.
  serving_node serve(std::vector<cluster::listed_member> list = {}) {
    auto node = start(std::move(list)).node();
    const disk_log log(files, node.identity(), {.segment_bytes = 4 << 10});
    return node;
  }

  testkit::virtual_disk files{{1, 1}};
};

} // namespace

TEST_CASE_FIXTURE(directory, "lifecycle: a lone node creates its directory once, and then reopens it") {
  const auto first = serve();
  files.lose_power();
  const auto second = serve();
  CHECK(first.is_new());
  CHECK_FALSE(second.is_new());
  CHECK(second.identity().cluster_name == first.identity().cluster_name);
  CHECK(second.gate().unseen.empty());
}

TEST_CASE_FIXTURE(directory, "lifecycle: the advice on damage is a restart only for a node with peers") {
  const auto node = serve();
  const auto advice = [&] { return describe_damage(files, log_damaged("log: is damaged")); };
  SUBCASE("alone") {
    CHECK(advice().starts_with("log: is damaged. This node knows no peer to recover from: restore a backup"));
  }
  SUBCASE("with a peer") {
    node.on_members_changed(files, {{node.identity().self, "a", "a:1"}, {replica_id{9}, "b", "b:1"}});
    CHECK(advice().starts_with("log: is damaged. Start this node again"));
    CHECK(advice().find("backup") == std::string::npos);
  }
  SUBCASE("without an identity") {
    files.write(identity_name, 0, "damage");
    CHECK_THROWS_WITH_AS(start(three), doctest::Contains("start this node with an empty directory"),
                         start_refused);
  }
}

TEST_CASE("lifecycle: a lone node starts after a power loss at any step of its creation") {
  bool was_interrupted = true;
  for (std::size_t step = 1; was_interrupted; ++step) {
    CAPTURE(step);
    directory node;
    node.files.fail_at(step, "power failure");
    try {
      node.serve();
      was_interrupted = false;
    } catch (const disk_error&) {
      was_interrupted = true;
    }
    node.files.lose_power();
    node.files.clear_faults();
    CHECK(node.serve().identity().self == cluster::first_member_id);
    CHECK(node.serve(three).gate().unseen == names{"b", "c"});
  }
}

TEST_CASE_FIXTURE(directory,
                  "lifecycle: a lone node with a list waits for the others until its gate has opened") {
  serve();
  CHECK(serve(three).gate().unseen == names{"b", "c"});
  auto node = serve(three);
  CHECK_FALSE(node.must_record_open_gate(true, true));
  CHECK_FALSE(node.must_record_open_gate(false, false));
  REQUIRE(node.must_record_open_gate(true, false));
  node.record_open_gate(files);
  files.lose_power();
  CHECK(serve(three).gate().unseen.empty());
  serve();
  CHECK(serve(three).gate().unseen == names{"b", "c"});
}

TEST_CASE_FIXTURE(directory, "lifecycle: a lone node does not grow into a list that lacks it") {
  serve();
  CHECK_THROWS_WITH_AS(start(three, "d"), doctest::Contains("add its name, d,"), start_refused);
}

TEST_CASE_FIXTURE(directory, "lifecycle: without a list, the directory of a node with peers is refused") {
  const auto node = serve();
  node.on_members_changed(files, {{{1}, "a", "a:1"}, {{2}, "b", "b:1"}});
  SUBCASE("intact") {}
  SUBCASE("it has lost data") { node.on_data_loss(files, {1}, "evidence"); }
  SUBCASE("its identity is missing") { files.remove(identity_name); }
  CHECK_THROWS_WITH_AS(start(), doctest::Contains("give --initial-cluster"), start_refused);
}

TEST_CASE_FIXTURE(directory, "lifecycle: a node may be renamed, but not to the name of a peer") {
  const auto node = serve();
  node.on_members_changed(files, {{{1}, "a", "a:1"}, {{2}, "b", "b:1"}});
  SUBCASE("intact") {}
  SUBCASE("it has lost data") { node.on_data_loss(files, {1}, "evidence"); }
  CHECK_THROWS_WITH_AS(start(three, "b"), doctest::Contains("belongs to another member"), start_refused);
  CHECK_NOTHROW(start(three, "c"));
}

TEST_CASE_FIXTURE(directory, "lifecycle: the last member of a cluster may run alone") {
  const auto node = serve();
  node.on_members_changed(files, {{{1}, "a", "a:1"}, {{2}, "b", "b:1"}});
  node.on_members_changed(files, {{{1}, "a", "a:1"}});
  CHECK(start().current() == phase::serving);
}

TEST_CASE_FIXTURE(directory, "lifecycle: a node that has waited for its list never becomes a lone node") {
  CHECK(start(three).current() == phase::bootstrapping);
  CHECK_THROWS_WITH_AS(start(), doctest::Contains("give that option again"), start_refused);
}

TEST_CASE_FIXTURE(directory, "lifecycle: only a restored backup becomes a new cluster, and has a gate") {
  { const disk_log log(files, {{5}, {{5}}, "old"}, {.segment_bytes = 4 << 10}); }
  write_metadata(files, backup_manifest{.is_complete = true});
  CHECK_THROWS_WITH_AS(start(three), doctest::Contains("troupe-admin restore"), start_refused);
  mark_restored(files);
  const auto first = serve(three);
  files.lose_power();
  const auto second = serve(three);
  CHECK(first.identity().cluster_name != "old");
  CHECK(second.identity().cluster_name == first.identity().cluster_name);
  CHECK(second.gate().is_restored);
  CHECK(second.gate().unseen.empty());
}

} // namespace troupe::disk::lifecycle_test
