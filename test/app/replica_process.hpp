#pragma once
// Runs troupe-replica as a process, and fakes the simulator on each of the three transports.

#include <doctest/doctest.h>

#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <cstring>
#include <filesystem>
#include <fmt/format.h>
#include <fstream>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace troupe::test {

/// Only reached if a test hangs.
constexpr int process_timeout_ms = 60'000;

struct scratch_directory {
  std::string path = [] {
    std::string name = (std::filesystem::temp_directory_path() / "troupe-replica-XXXXXX").string();
    REQUIRE(::mkdtemp(name.data()) != nullptr);
    return name;
  }();
  scratch_directory() = default;
  scratch_directory(const scratch_directory&) = delete;
  scratch_directory& operator=(const scratch_directory&) = delete;
  ~scratch_directory() {
    std::error_code ignored;
    std::filesystem::remove_all(path, ignored);
  }
};

inline void await_readable(int descriptor) {
  pollfd readable{descriptor, POLLIN, 0};
  REQUIRE(::poll(&readable, 1, process_timeout_ms) == 1);
}

/// A child process with captured output.
class process {
 public:
  /// @param stderr_to  a descriptor that receives standard error instead of the capture pipe
  explicit process(const std::vector<std::string>& arguments, const std::string& working_dir = "/",
                   int stderr_to = -1, const char* program = TROUPE_REPLICA) {
    std::array<int, 2> out_pipe{}, err_pipe{};
    REQUIRE(::pipe2(out_pipe.data(), O_CLOEXEC) == 0);
    REQUIRE(::pipe2(err_pipe.data(), O_CLOEXEC) == 0);
    std::vector<char*> argv{const_cast<char*>(program)};
    for (const auto& arg : arguments)
      argv.push_back(const_cast<char*>(arg.c_str()));
    argv.push_back(nullptr);
    pid_ = ::fork();
    REQUIRE(pid_ >= 0);
    if (pid_ == 0) {
      ::prctl(PR_SET_PDEATHSIG, SIGKILL);
      ::dup2(out_pipe[1], STDOUT_FILENO);
      ::dup2(stderr_to < 0 ? err_pipe[1] : stderr_to, STDERR_FILENO);
      if (::chdir(working_dir.c_str()) == 0)
        ::execv(program, argv.data());
      ::_exit(127);
    }
    ::close(out_pipe[1]);
    ::close(err_pipe[1]);
    out_ = out_pipe[0];
    err_ = err_pipe[0];
  }
  ~process() {
    if (pid_ > 0) {
      ::kill(pid_, SIGKILL);
      ::waitpid(pid_, nullptr, 0);
    }
    close(out_);
    close(err_);
  }
  process(const process&) = delete;
  process& operator=(const process&) = delete;

  /// Reads all output and waits for exit. Returns the exit status, or 1000 + the signal number.
  int wait() {
    out = read_all(out_);
    err = read_all(err_);
    int status = 0;
    REQUIRE(::waitpid(pid_, &status, 0) == pid_);
    pid_ = -1;
    return WIFEXITED(status) ? WEXITSTATUS(status) : 1000 + WTERMSIG(status);
  }
  /// Waits for the first log line, by which time the signal handlers are installed.
  void await_output() const { await_readable(err_); }
  void signal(int number) const { REQUIRE(::kill(pid_, number) == 0); }
  /// Closes the read end of the standard error pipe.
  void close_err() { close(err_); }

  std::string out, err;

 private:
  static void close(int& descriptor) {
    if (descriptor >= 0)
      ::close(std::exchange(descriptor, -1));
  }
  static std::string read_all(int descriptor) {
    std::string text;
    std::array<char, 4096> buffer{};
    while (descriptor >= 0) {
      await_readable(descriptor);
      const auto bytes_read = ::read(descriptor, buffer.data(), buffer.size());
      if (bytes_read <= 0)
        break;
      text.append(buffer.data(), static_cast<std::size_t>(bytes_read));
    }
    return text;
  }

  pid_t pid_ = -1;
  int out_ = -1, err_ = -1;
};

/// The simulator's end of a transport.
class simulator {
 public:
  virtual ~simulator() {
    for (const int descriptor : {connection_, listener_})
      if (descriptor >= 0)
        ::close(descriptor);
  }
  std::vector<std::string> arguments;
  std::string working_dir = "/";

  std::string receive() {
    accept();
    await_readable(connection_);
    std::string bytes(1 << 17, '\0');
    length_ = sizeof from_;
    const auto bytes_read =
        ::recvfrom(connection_, bytes.data(), bytes.size(), 0, reinterpret_cast<sockaddr*>(&from_), &length_);
    REQUIRE(bytes_read >= 0);
    bytes.resize(static_cast<std::size_t>(bytes_read));
    return bytes;
  }
  void send(const std::string& bytes) {
    REQUIRE(::sendto(connection_, bytes.data(), bytes.size(), MSG_NOSIGNAL,
                     datagrams_ ? reinterpret_cast<sockaddr*>(&from_) : nullptr,
                     datagrams_ ? length_ : 0) == static_cast<ssize_t>(bytes.size()));
  }
  void disconnect() {
    accept();
    ::close(std::exchange(connection_, -1));
  }
  /// Waits until the replica has connected.
  void accept() {
    if (connection_ >= 0)
      return;
    await_readable(listener_);
    connection_ = ::accept4(listener_, nullptr, nullptr, SOCK_CLOEXEC);
    REQUIRE(connection_ >= 0);
  }

 protected:
  int listener_ = -1, connection_ = -1;
  bool datagrams_ = false;
  sockaddr_in from_{};
  socklen_t length_ = 0;
};

struct udp_simulator : simulator {
  udp_simulator() {
    datagrams_ = true;
    connection_ = ::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t length = sizeof address;
    REQUIRE(::bind(connection_, reinterpret_cast<sockaddr*>(&address), length) == 0);
    REQUIRE(::getsockname(connection_, reinterpret_cast<sockaddr*>(&address), &length) == 0);
    arguments = {std::to_string(ntohs(address.sin_port)), "0000", "0001", "0002"};
  }
};

struct unix_simulator : simulator {
  explicit unix_simulator(int type) {
    working_dir = files.path;
    const auto path = files.path + "/0000";
    listener_ = ::socket(AF_UNIX, type | SOCK_CLOEXEC, 0);
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    std::memcpy(address.sun_path, path.data(), path.size());
    REQUIRE(::bind(listener_, reinterpret_cast<sockaddr*>(&address), sizeof address) == 0);
    REQUIRE(::listen(listener_, 1) == 0);
    arguments = {"0000", "0001", "0002"};
  }
  scratch_directory files;
};

inline bool is_hello(const std::string& text) {
  return text.starts_with(R"({"src":"0000","dst":"FFFF","leader":"FFFF","type":"hello"})");
}

} // namespace troupe::test
