// Runs three nodes of the journal in one process. It watches one of them, and lets each leader do a job.

#include "journal.hpp"

#include <troupe/node.hpp>

#include <cstdio>
#include <cstdlib>

void expect_ok(const troupe::reply& result) {
  if (result.outcome != troupe::outcome::ok)
    throw std::runtime_error(result.value);
}
template <class Reply>
Reply expect_ok(std::expected<Reply, troupe::failure> result) {
  if (!result)
    throw std::runtime_error(result.error().message);
  return *std::move(result);
}

/// No entry is applied while the function runs, so the watcher gets each line once.
void watch(troupe::typed_node<journal>& node) {
  const auto subscribe = [](const journal& state) {
    state.watcher->on_line = [](const std::string& line) { std::printf("new: %s\n", line.c_str()); };
    state.watcher->on_all = [](const auto& lines) { std::printf("lines so far: %zu\n", lines.size()); };
    state.watcher->on_all(state.lines);
  };
  expect_ok(node.with_state(subscribe).get());
}

void run(const std::filesystem::path& directory) {
  const auto options_of = [&](const std::string& name) {
    return troupe::node_options{
        .application = "journal",
        .name = name,
        .initial_cluster = {{"a", "127.0.0.1:7104"}, {"b", "127.0.0.1:7105"}, {"c", "127.0.0.1:7106"}},
        .data = directory / name};
  };
  troupe::typed_node<journal> a(options_of("a")), b(options_of("b")), c(options_of("c"));
  expect_ok(a.submit(add_line{"hello"}).get());
  watch(a);

  expect_ok(a.transfer_leadership("a").get());
  const auto job = job_of("a", a.status()).value();
  expect_ok(a.submit(job).get());

  expect_ok(b.transfer_leadership("b").get());
  expect_ok(b.submit(job_of("b", b.status()).value()).get());
  expect_ok(a.submit(count_lines{}).get()); // the watcher has then seen that line
  std::printf("a repeats its job: %s\n", troupe::show(a.submit(job).get()).c_str());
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
