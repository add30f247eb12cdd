#include "test/support/process.hpp"

#include <chrono>
#include <csignal>
#include <doctest/doctest.h>
#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

namespace troupe::test {

namespace {

bool redirect(int descriptor, const std::string& path, int flags) {
  return ::dup2(::open(path.c_str(), flags | O_CLOEXEC, 0600), descriptor) == descriptor;
}

} // namespace

bool eventually(const std::function<bool()>& condition) {
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::milliseconds(hang_timeout_ms);
  while (!condition()) {
    if (std::chrono::steady_clock::now() > deadline)
      return false;
    ::usleep(10'000);
  }
  return true;
}

void pause_process(pid_t child) {
  REQUIRE(::kill(child, SIGSTOP) == 0);
  siginfo_t info{};
  REQUIRE(eventually([&] {
    return ::waitid(P_PID, static_cast<id_t>(child), &info, WSTOPPED | WEXITED | WNOHANG | WNOWAIT) != 0 ||
           info.si_pid != 0;
  }));
  REQUIRE(info.si_code == CLD_STOPPED);
}

process::process(const std::vector<std::string>& args, const std::string& working_directory,
                 const redirections& redirects) {
  std::vector<char*> argv;
  for (const auto& arg : args)
    argv.push_back(const_cast<char*>(arg.c_str()));
  argv.push_back(nullptr);
  const auto out_path = redirects.out.empty() ? output_ / "out" : redirects.out;
  const auto err_path = output_ / "err";
  pid_ = ::fork();
  if (pid_ == 0) {
    constexpr int writing = O_CREAT | O_TRUNC | O_WRONLY;
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (::chdir(working_directory.c_str()) == 0 && redirect(STDIN_FILENO, redirects.in, O_RDONLY) &&
        redirect(STDOUT_FILENO, out_path, writing) &&
        (redirects.err < 0 ? redirect(STDERR_FILENO, err_path, writing)
                           : ::dup2(redirects.err, STDERR_FILENO) >= 0))
      ::execv(argv[0], argv.data());
    ::_exit(127);
  }
  REQUIRE(pid_ > 0);
}

process::~process() {
  if (!status_)
    ::kill(pid_, SIGKILL);
  reap(0);
}

void process::signal(int number) const {
  REQUIRE(!status_); // the id may belong to another process by now
  REQUIRE(::kill(pid_, number) == 0);
}

void process::reap(int options) {
  if (int status = 0; !status_ && ::waitpid(pid_, &status, options) == pid_)
    status_ = WIFEXITED(status) ? WEXITSTATUS(status) : 1000 + WTERMSIG(status);
}

bool process::has_exited() {
  reap(WNOHANG);
  return status_.has_value();
}

int process::wait() {
  reap(0);
  return status_.value();
}

void process::await_output(std::string_view text) {
  const auto has_printed = [&] { return (out() + err()).find(text) != std::string::npos; };
  eventually([&] { return has_printed() || has_exited(); });
  REQUIRE_MESSAGE(has_printed(), out(), err());
}

std::vector<std::string> command_line_of(const std::string& program, std::vector<std::string> arguments) {
  arguments.insert(arguments.begin(), program);
  return arguments;
}

process_result run_process(const temp_directory& directory, const std::vector<std::string>& args,
                           const redirections& redirects) {
  return process(args, directory.path(), redirects).finish();
}

} // namespace troupe::test
