// Opens the directories and backups that earlier versions of the node have written.

#include "actors/system/file_descriptor.hpp"
#include "test/node/node_fixture.hpp"
#include "test/node/tally.hpp"
#include "test/support/golden.hpp"

#include <fcntl.h>
#include <sys/file.h>

#include <algorithm>

namespace troupe::test::golden_test {

namespace {

std::unique_ptr<state_machine> make_tally() { return std::make_unique<tally>(); }

std::string report_of(const loaded_state& loaded) { return loaded.state->read({"REPORT"}, loaded.time); }

/// A directory keeps its address, so only one process at a time can start the samples.
class address_lock {
 public:
  address_lock() { REQUIRE(::flock(descriptor_.get(), LOCK_EX) == 0); }

 private:
  file_descriptor descriptor_{::open(TROUPE_TEST_DIR "/golden", O_RDONLY | O_DIRECTORY | O_CLOEXEC)};
};

struct golden_cluster : node_fixture {
  explicit golden_cluster(const temp_directory& files) {
    make_state = make_tally;
    adjust = [&files](node_options& options) {
      options.application = "tally";
      options.data = files / options.name;
      for (std::size_t n = 0; n < size; ++n)
        options.initial_cluster[name_of(n)] = fmt::format("127.0.44.1:{}", port_of(n));
    };
  }

  bool has_three_voters(std::size_t n) const {
    const auto members = nodes.at(n)->status().members;
    return members.size() == size && std::ranges::all_of(members, [](const auto& member) {
             return member.second.role == node_role::voter;
           });
  }
  void check_members(const std::string& report) {
    for (std::size_t n = 0; n < size; ++n) {
      CAPTURE(n);
      CHECK(execute(n, {"REPORT"}) == report);
      const bool is_complete = eventually([&] { return has_three_voters(n); });
      REQUIRE_MESSAGE(is_complete, log());
    }
    CHECK(nodes[0]->compare_states().get().all_agree());
  }
};

} // namespace

TEST_CASE("golden: load_directory reads the directories of earlier nodes") {
  for_each_golden("node", [](const temp_directory& files) {
    const auto marker = file_contents(files / "b/node");
    CHECK(report_of(load_directory(files / "b", "tally", make_tally)) == file_contents(files / "node.txt"));
    CHECK(file_contents(files / "b/node") == marker);
  });
}

TEST_CASE("golden: nodes start on the directories of earlier nodes, and pass their data on") {
  const address_lock lock;
  for_each_golden("node", [](const temp_directory& files) {
    auto report = file_contents(files / "node.txt");
    files.write("a/node.new", "torn"); // as after a kill during the first start
    golden_cluster cluster(files);
    cluster.start_all(); // c gets the end of the log
    cluster.check_members(report);

    cluster.nodes[2].reset();
    std::filesystem::remove_all(files / "c");
    cluster.start_all(); // c joins, and gets the snapshot and the log
    cluster.check_members(report);

    CHECK(cluster.nodes[2]->submit({"ADD", "upgraded", "1"}).get().outcome == outcome::ok);
    report += "upgraded 1 0\n";
    for (auto& member : cluster.nodes)
      member.reset();
    cluster.start_all();
    cluster.check_members(report);
    cluster.nodes[2].reset();
    CHECK(report_of(load_directory(files / "c", "tally", make_tally)) == report);
  });
}

TEST_CASE("golden: the backups of earlier nodes are restored") {
  for_each_golden("backup", [](const temp_directory& files) {
    node_fixture cluster;
    cluster.make_state = make_tally;
    auto options = cluster.options_of(0, 1);
    options.application = "tally";
    restore(options, load_backup(files / "node.backup", "tally", make_tally));
    cluster.nodes[0].emplace(options);
    CHECK(cluster.execute(0, {"REPORT"}) == file_contents(files / "backup.txt"));
  });
}

} // namespace troupe::test::golden_test
