#include "app/sim/system/child_process.hpp"
#include "protocol/quote.hpp"

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <fcntl.h>
#include <fmt/format.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <system_error>

namespace troupe::sim {

namespace {

constexpr std::size_t max_line_bytes = 2000;

/// Runs between fork and exec. Only async-signal-safe calls are allowed, because the simulator is
/// multithreaded. Writes errno to `error_pipe` if exec fails.
[[noreturn]] void exec_replica(char* const* arguments, char* const* environment, const watchdog& guard,
                               const child_options& options, int out, int err, int error_pipe) {
  setpgid(0, 0);
  guard.add(getpid());
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  for (int signal_number = 1; signal_number < 32; ++signal_number)
    signal(signal_number, SIG_DFL);
  sigset_t none;
  sigemptyset(&none);
  sigprocmask(SIG_SETMASK, &none, nullptr);
  if (options.prepare)
    options.prepare();
  const int in = options.input >= 0 ? options.input : open("/dev/null", O_RDONLY | O_CLOEXEC);
  if (in >= 0 && dup2(in, STDIN_FILENO) >= 0 && dup2(out, STDOUT_FILENO) >= 0 &&
      dup2(err, STDERR_FILENO) >= 0)
    execve(arguments[0], arguments, environment);
  const int error_number = errno;
  [[maybe_unused]] const auto written = write(error_pipe, &error_number, sizeof error_number);
  _exit(127);
}

std::vector<char*> pointers_to(const std::vector<std::string>& args) {
  std::vector<char*> pointers;
  for (const auto& arg : args)
    pointers.push_back(const_cast<char*>(arg.c_str()));
  return pointers;
}

/// Whether `environment` sets or unsets `variable`.
bool overrides(const std::vector<std::string>& environment, std::string_view variable) {
  const auto name = [](std::string_view entry) { return entry.substr(0, entry.find('=')); };
  return std::any_of(environment.begin(), environment.end(),
                     [&](const auto& setting) { return name(setting) == name(variable); });
}

/// Blocks until the child has called exec. Returns its errno, or 0 on success.
int wait_for_exec(int fd) {
  int error_number = 0;
  ssize_t bytes_read = 0;
  do
    bytes_read = read(fd, &error_number, sizeof error_number);
  while (bytes_read < 0 && errno == EINTR);
  return bytes_read == sizeof error_number ? error_number : 0;
}

} // namespace

child_process::child_process(const std::vector<std::string>& arguments, const watchdog& guard,
                             const std::vector<std::string>& environment, const child_options& options)
    : watchdog_(guard) {
  auto argv = pointers_to(arguments);
  argv.push_back(nullptr);
  std::vector<char*> variables;
  for (const auto& setting : environment)
    if (setting.find('=') != setting.npos)
      variables.push_back(const_cast<char*>(setting.c_str()));
  for (char** inherited = environ; *inherited; ++inherited)
    if (!overrides(environment, *inherited))
      variables.push_back(*inherited);
  variables.push_back(nullptr);
  auto out = make_pipe();
  auto err = make_pipe();
  auto error_pipe = make_pipe();
  pid_ = fork();
  if (pid_ < 0)
    throw std::system_error(errno, std::generic_category(), "fork");
  if (pid_ == 0)
    exec_replica(argv.data(), variables.data(), watchdog_, options,
                 options.output >= 0 ? options.output : out.write.get(), err.write.get(),
                 error_pipe.write.get());
  error_pipe.write.close();
  if (const int error_number = wait_for_exec(error_pipe.read.get()); error_number != 0) {
    waitpid(pid_, nullptr, 0);
    watchdog_.remove(pid_);
    throw std::system_error(error_number, std::generic_category(), arguments.front());
  }
  if (options.output < 0)
    output_[0].pipe = std::move(out.read);
  output_[1].pipe = std::move(err.read);
  for (const auto& stream : output_)
    if (stream.pipe.is_open())
      set_nonblocking(stream.pipe);
}

child_process::child_process(child_process&& other) noexcept
    : pid_(std::exchange(other.pid_, -1)), watchdog_(other.watchdog_), output_(std::move(other.output_)) {}

child_process::~child_process() {
  if (pid_ < 0)
    return;
  // Kill the group before reaping the child: afterwards, its ID could be reused.
  kill(-pid_, SIGKILL);
  while (waitpid(pid_, nullptr, 0) < 0 && errno == EINTR) {
  }
  watchdog_.remove(pid_);
}

void child_process::signal(int signal_number) const { kill(-pid_, signal_number); }

std::optional<std::string> child_process::exit_description() const {
  siginfo_t info{};
  if (waitid(P_PID, static_cast<id_t>(pid_), &info, WEXITED | WNOHANG | WNOWAIT) != 0 || info.si_pid == 0)
    return std::nullopt;
  if (info.si_code == CLD_EXITED)
    return fmt::format("exited with status {}", info.si_status);
  return fmt::format("killed by signal {} ({})", info.si_status, strsignal(info.si_status));
}

void child_process::read_output(const line_sink& sink, std::size_t max_bytes) {
  for (auto& stream : output_)
    if (stream.pipe.is_open())
      read_stream(stream, sink, max_bytes);
}

void child_process::read_stream(output& stream, const line_sink& sink, std::size_t max_bytes) {
  std::array<char, max_read_bytes> buffer;
  const auto bytes_read = read(stream.pipe.get(), buffer.data(), std::min(buffer.size(), max_bytes));
  if (bytes_read < 0 && (errno == EAGAIN || errno == EINTR))
    return;
  if (bytes_read <= 0) {
    stream.pipe.close();
    return stream.lines.flush(sink);
  }
  stream.lines.append({buffer.data(), static_cast<std::size_t>(bytes_read)}, sink);
}

void output_lines::append(std::string_view text, const line_sink& sink) {
  for (auto end = text.find('\n'); end != text.npos; end = text.find('\n')) {
    partial_line_.append(text.substr(0, end));
    sink(stream_, printable(std::exchange(partial_line_, {}), max_line_bytes));
    text.remove_prefix(end + 1);
  }
  if (partial_line_.size() < max_line_bytes)
    partial_line_.append(text);
}

void output_lines::flush(const line_sink& sink) {
  if (!partial_line_.empty())
    sink(stream_, printable(std::exchange(partial_line_, {}), max_line_bytes));
}

} // namespace troupe::sim
