#include "app/program.hpp"

#include "actors/trace/system_calls.hpp"
#include "protocol/quote.hpp"

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <climits>
#include <csignal>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <fcntl.h>
#include <filesystem>
#include <fmt/format.h>
#include <new>
#include <set>
#include <sys/stat.h>
#include <system_error>
#include <unistd.h>

namespace troupe::app {

usage_error server_tools_error(std::string_view input, std::string_view subcommand) {
  return usage_error(fmt::format("{} needs the server's code: run `troupe-server-tools {}` with the same "
                                 "arguments. In a source tree, `scripts/run chaos --server --help` builds it",
                                 input, subcommand));
}

std::string one_line(std::string text) {
  while (!text.empty() && text.back() == '\n')
    text.pop_back();
  std::replace(text.begin(), text.end(), '\n', ' ');
  return text;
}

std::string pluralize(std::uint64_t number, std::string_view noun) {
  return fmt::format("{} {}{}", number, noun, number == 1 ? "" : noun.ends_with("ch") ? "es" : "s");
}

namespace {

/// Returns false if the file does not exist.
bool stat_path(const std::string& path, struct stat& info) {
  return (path == "-" ? ::fstat(STDIN_FILENO, &info) : ::stat(path.c_str(), &info)) == 0;
}

} // namespace

std::filesystem::path temp_directory_path() {
  std::error_code error;
  auto directory = std::filesystem::temp_directory_path(error);
  if (!error)
    return directory;
  for (const char* name : {"TMPDIR", "TMP", "TEMP", "TEMPDIR"}) // in order of precedence
    if (const char* value = std::getenv(name))
      throw usage_error(fmt::format("{}={}: {}", name, value, error.message()));
  throw usage_error(fmt::format("/tmp: {}", error.message()));
}

void reject_duplicate_inputs(const std::vector<std::string>& inputs) {
  std::set<std::pair<dev_t, ino_t>> seen;
  for (const auto& path : inputs) {
    struct stat in {};
    if (stat_path(path, in) && !seen.emplace(in.st_dev, in.st_ino).second)
      throw usage_error(fmt::format("{} is given twice", path));
  }
}

void reject_duplicate_outputs(const std::vector<std::string>& outputs) {
  std::set<std::string> seen;
  for (const auto& path : outputs) {
    std::error_code error;
    const auto canonical = path == "-" ? path : std::filesystem::weakly_canonical(path, error).string();
    if (!path.empty() && !seen.insert(canonical).second)
      throw usage_error(fmt::format("{} would be written twice", path));
  }
}

namespace {

/// Opens /dev/null on any closed standard descriptor. Otherwise output could go to the next file opened.
void reserve_standard_descriptors() {
  for (int descriptor = ::open("/dev/null", O_RDWR); descriptor >= 0; descriptor = ::dup(descriptor))
    if (descriptor > STDERR_FILENO) {
      ::close(descriptor);
      break;
    }
}

void finish_output() {
  errno = 0;
  if (std::fflush(stdout) != 0 || std::ferror(stdout) != 0 || !would_close(STDOUT_FILENO))
    throw usage_error(
        fmt::format("standard output: {}", errno != 0 ? std::strerror(errno) : "incomplete write"));
}

/// Formatted in advance, because the out-of-memory handler cannot allocate.
struct exit_message {
  std::string text;
  int status = 0;
};
exit_message out_of_memory;

/// Exits directly: std::bad_alloc would terminate a worker thread, or be swallowed by an actor.
[[noreturn]] void on_out_of_memory() {
  static std::atomic_flag is_exiting;
  while (is_exiting.test_and_set()) // another thread reports it, and ends the process
    ::pause();
  [[maybe_unused]] const auto ignored =
      ::write(STDERR_FILENO, out_of_memory.text.data(), out_of_memory.text.size());
  ::_exit(out_of_memory.status);
}

/// Adds context to the bare EAGAIN that std::thread throws.
std::string describe_system_error(const std::system_error& error) {
  const bool is_thread_error =
      error.code() == std::errc::resource_unavailable_try_again && error.what() == error.code().message();
  return is_thread_error
             ? fmt::format("cannot start a thread: {}. Allow more memory or more processes", error.what())
             : error.what();
}

} // namespace

namespace {
std::string running_program;
} // namespace

const std::string& program_name() { return running_program; }

void set_current_input(const std::string& path) {
  out_of_memory.text = fmt::format("{}: {}{}out of memory\n", running_program, printable(path, PATH_MAX),
                                   path.empty() ? "" : ": ");
}

/// Reports a lack of memory before `main`, where CAF 1.x allocates its table of message types.
[[gnu::constructor(500)]] static void report_early_out_of_memory() {
  std::set_new_handler([] {
    std::fprintf(stderr, "%s: out of memory\n", program_invocation_short_name);
    std::_Exit(2);
  });
}

int run_program(const std::string& name, int error_status, const std::function<int()>& run) {
  running_program = name;
  reserve_standard_descriptors();
  out_of_memory.status = error_status;
  set_current_input("");
  std::set_new_handler(on_out_of_memory);
  std::signal(SIGXFSZ, SIG_IGN); // fail with EFBIG instead
  std::string reason;
  try {
    const auto status = run();
    finish_output();
    return status;
  } catch (const std::system_error& error) { // also thrown by fmt, without naming the stream
    reason = std::ferror(stdout) != 0 ? fmt::format("standard output: {}", error.code().message())
                                      : describe_system_error(error);
  } catch (const std::exception& error) {
    reason = error.what();
  }
  std::fputs(fmt::format("{}: {}\n", name, printable(one_line(reason), std::string::npos)).c_str(), stderr);
  return error_status;
}

} // namespace troupe::app
