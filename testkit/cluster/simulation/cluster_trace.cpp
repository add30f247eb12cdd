#include "testkit/cluster/simulation/cluster_trace.hpp"

#include "protocol/quote_syntax.hpp"
#include "testkit/cluster/api/current_test.hpp"
#include "testkit/cluster/api/usage_checks.hpp"

#include <cctype>
#include <cerrno>
#include <fcntl.h>
#include <filesystem>
#include <fmt/format.h>
#include <unistd.h>

namespace troupe::testkit {

namespace {

thread_local std::string test_name;
thread_local std::string test_selector;

std::string test_command() {
  return shell_word(program_invocation_name) + (test_selector.empty() ? "" : ' ' + shell_word(test_selector));
}

std::string file_stem(std::string_view name) {
  constexpr std::size_t max_bytes = 100;
  std::string stem;
  for (const char letter : name.substr(0, max_bytes))
    if (std::isalnum(static_cast<unsigned char>(letter)) != 0 || letter == '_')
      stem += letter;
    else if (!stem.empty() && !stem.ends_with('-'))
      stem += '-';
  return stem.empty() || stem.ends_with('-') ? stem : stem + '-';
}

} // namespace

void set_current_test(std::string name, std::string selector) {
  test_name = std::move(name);
  test_selector = std::move(selector);
}

std::function<void()> share_current_test() {
  return [name = test_name, selector = test_selector] { set_current_test(name, selector); };
}

std::string create_trace_in_directory(std::uint64_t seed, std::string name) {
  const char* const directory = std::getenv("TROUPE_TRACE_DIR");
  if (directory == nullptr || *directory == '\0')
    return {};
  if (name.empty())
    name = test_name.empty() ? program_invocation_short_name : test_name;
  const auto stem =
      (std::filesystem::path(directory) / fmt::format("{}seed{}", file_stem(name), seed)).string();
  std::error_code error;
  std::filesystem::create_directories(directory, error);
  for (std::size_t number = 1; !error; ++number) {
    auto path = number == 1 ? stem + ".jsonl" : fmt::format("{}-{}.jsonl", stem, number);
    if (const int descriptor = ::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
        descriptor >= 0) {
      ::close(descriptor);
      return path;
    }
    if (errno != EEXIST)
      error.assign(errno, std::generic_category());
  }
  throw_usage_error("TROUPE_TRACE_DIR", fmt::format("{}: {}", directory, error.message()));
}

std::string describe_trace(const std::string& path) {
  return path.empty() ? "to trace it: TROUPE_TRACE_DIR=traces " + test_command()
                      : fmt::format("to see its trace: troupe-trace html {} -o run.html", shell_word(path));
}

void cluster_trace::open(const std::string& path, std::uint64_t seed, std::size_t replicas) try {
  file_.emplace(path, trace::header{.program = TROUPE_VERSION,
                                    .mode = "virtual",
                                    .scenario = std::filesystem::path(path).stem(),
                                    .seed = seed,
                                    .command = test_command(),
                                    .replica = {},
                                    .replicas = replicas,
                                    .start_time = now()});
  recorder_ = &file_recorder_.emplace(*file_);
  flush();
} catch (const std::runtime_error& error) {
  throw_usage_error("option trace_file", error.what());
}

void cluster_trace::flush() {
  if (!file_)
    return;
  recorder_->flush();
  if (const auto error = file_->error(); !error.empty())
    throw std::runtime_error(error);
}

void cluster_trace::close() {
  if (file_ && recorder_->recording() != 0)
    recorder_->end(now());
}

void cluster_trace::event(std::string_view kind, std::string_view node, std::string_view text) {
  if (recorder_)
    recorder_->record_event(kind, node, text, now());
}

void cluster_trace::condition(const std::string& subject, const std::string& state) {
  if (recorder_ && std::exchange(conditions_[subject], state) != state)
    note("fault", state.empty() ? subject + " ends" : fmt::format("{}: {}", subject, state));
}

void cluster_trace::violations(const std::vector<std::string>& found) {
  for (const auto& violation : found)
    if (recorder_ && violations_.insert(violation).second)
      recorder_->record_violation("", violation, now());
}

} // namespace troupe::testkit
