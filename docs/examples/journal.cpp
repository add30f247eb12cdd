// Runs three nodes of the journal in one process. It watches one of them, and lets each leader do a job.

#include "journal.hpp"

#include <actors/node/node.hpp>

#include <cstdio>
#include <cstdlib>

void expect_ok(const troupe::reply& result) {
  if (result.outcome != troupe::outcome::ok)
    throw std::runtime_error(result.value);
}

/// No entry is applied while the function runs, so the watcher gets each line once.
void watch(troupe::node& node, journal_watcher& watcher) {
  const auto subscribe = [&](const troupe::state_machine& state, troupe::log_index) {
    watcher.on_line = [](const std::string& line) { std::printf("new: %s\n", line.c_str()); };
    watcher.on_all = [](const auto& lines) { std::printf("lines so far: %zu\n", lines.size()); };
    watcher.on_all(dynamic_cast<const journal&>(state).lines());
  };
  expect_ok(node.with_state(subscribe).get());
}

void run(const std::filesystem::path& directory) {
  const std::map<std::string, std::string> members{
      {"a", "127.0.0.1:7104"}, {"b", "127.0.0.1:7105"}, {"c", "127.0.0.1:7106"}};
  std::map<std::string, std::shared_ptr<journal_watcher>> watchers;
  std::map<std::string, troupe::node> nodes;
  for (const auto& [name, address] : members) {
    const auto watcher = watchers[name] = std::make_shared<journal_watcher>();
    nodes.try_emplace(
        name, troupe::node_options{.application = "journal",
                                   .make_state = [watcher] { return std::make_unique<journal>(watcher); },
                                   .name = name,
                                   .initial_cluster = members,
                                   .data = directory / name});
  }
  auto &a = nodes.at("a"), &b = nodes.at("b");
  expect_ok(a.submit({"ADD", "hello"}).get());
  watch(a, *watchers["a"]);

  expect_ok(a.transfer_leadership("a").get());
  const auto job = job_of("a", a.status()).value();
  expect_ok(a.submit(job).get());

  expect_ok(b.transfer_leadership("b").get());
  expect_ok(b.submit(job_of("b", b.status()).value()).get());
  expect_ok(a.submit({"COUNT"}).get()); // the watcher has then seen that line
  std::printf("a repeats its job: %s\n", a.submit(job).get().value.c_str());
}

int main() try {
  auto directory = (std::filesystem::temp_directory_path() / "troupe-example-XXXXXX").string();
  if (!mkdtemp(directory.data()))
    throw std::runtime_error("cannot create " + directory);
  run(directory);
  std::filesystem::remove_all(directory);
} catch (const std::exception& error) {
  std::fprintf(stderr, "%s\n", error.what());
  return 2;
}
