#include "testkit/cluster/trace_file.hpp"

#include "testkit/cluster/usage_checks.hpp"

#include <cerrno>
#include <filesystem>

namespace troupe::testkit {

trace_file::trace_file(const std::string& path, std::uint64_t seed, std::size_t replicas, instant start) try
    : file_(path, {.program = TROUPE_VERSION,
                   .mode = "virtual",
                   .scenario = std::filesystem::path(path).stem(),
                   .seed = seed,
                   .command = program_invocation_name,
                   .replica = {},
                   .replicas = replicas,
                   .start_time = start}) {
  flush();
} catch (const std::runtime_error& error) {
  throw_usage_error("option trace_file", error.what());
}

void trace_file::flush() {
  recorder_.flush();
  if (const auto error = file_.error(); !error.empty())
    throw std::runtime_error(error);
}

} // namespace troupe::testkit
