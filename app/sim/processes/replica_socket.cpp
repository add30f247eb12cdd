#include "app/sim/processes/replica_socket.hpp"

#include "actors/system/file_descriptor.hpp"
#include "app/sim/system/udp_socket.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fmt/format.h>
#include <optional>
#include <stdexcept>
#include <sys/socket.h>
#include <sys/un.h>
#include <system_error>

namespace troupe::sim {

namespace {

constexpr std::size_t max_partial_line_bytes = 16 << 20;

class datagram_socket : public replica_socket {
 public:
  std::vector<std::string> arguments() const override { return {std::to_string(socket_->port())}; }
  int listener() const override { return -1; }
  int connection() const override { return socket_ ? socket_->descriptor() : -1; }
  bool accept() override { return false; }
  bool receive(const message_sink& on_message) override {
    if (const auto datagram = socket_ ? socket_->receive() : std::nullopt) {
      last_port_ = datagram->port;
      on_message(datagram->bytes);
    }
    return true; // UDP has no EOF
  }
  std::string frame(std::string message) const override { return message; }
  send_result send(std::string_view& rest) override {
    if (!socket_)
      return send_result::closed;
    socket_->send(port_, rest);
    return send_result::done;
  }
  void learn_address() override { port_ = last_port_; }
  void close() override { socket_.reset(); }

 private:
  std::optional<udp_socket> socket_{std::in_place, 0};
  std::uint16_t last_port_ = 0;
  std::uint16_t port_ = 0; ///< the replica's port, known after its hello
};

file_descriptor open_unix_socket(int type) {
  file_descriptor socket(::socket(AF_UNIX, type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  if (!socket.is_open())
    throw std::system_error(errno, std::generic_category(), "socket");
  return socket;
}

sockaddr_un address_of(const std::string& name) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  std::memcpy(address.sun_path, name.data(), name.size());
  return address;
}

const sockaddr* as_sockaddr(const sockaddr_un& address) {
  return reinterpret_cast<const sockaddr*>(&address);
}

/// Removes a socket file left by a simulator that was killed. Throws if the path is in use.
void remove_stale_socket(const std::string& name) {
  std::error_code error;
  const auto status = std::filesystem::symlink_status(name, error);
  if (status.type() == std::filesystem::file_type::not_found)
    return;
  if (status.type() != std::filesystem::file_type::socket)
    throw std::runtime_error(
        fmt::format("{} already exists in the working directory: cannot create the replica's socket", name));
  // Connecting with the wrong socket type detects a listener without disturbing it.
  const auto address = address_of(name);
  if (::connect(open_unix_socket(SOCK_DGRAM).get(), as_sockaddr(address), sizeof address) == 0 ||
      errno != ECONNREFUSED)
    throw std::runtime_error(
        fmt::format("socket {} in the working directory is in use by another simulator", name));
  std::filesystem::remove(name, error);
}

/// @param sent  the result of `send` or `write`
replica_socket::send_result consume_sent(ssize_t sent, std::string_view& rest) {
  using enum replica_socket::send_result;
  if (sent < 0)
    return errno == EAGAIN || errno == EINTR ? would_block : closed;
  rest.remove_prefix(static_cast<std::size_t>(sent));
  return rest.empty() ? done : would_block;
}

class unix_socket : public replica_socket {
 public:
  unix_socket(int type, std::string name) : name_(std::move(name)) {
    remove_stale_socket(name_);
    listener_ = open_unix_socket(type);
    const auto address = address_of(name_);
    if (::bind(listener_.get(), as_sockaddr(address), sizeof address) != 0 ||
        ::listen(listener_.get(), 1) != 0)
      throw std::system_error(errno, std::generic_category(), fmt::format("socket {}", name_));
  }
  unix_socket(const unix_socket&) = delete;
  unix_socket& operator=(const unix_socket&) = delete;
  ~unix_socket() override {
    std::error_code ignored;
    std::filesystem::remove(name_, ignored);
  }

  std::vector<std::string> arguments() const override { return {}; }
  int listener() const override { return listener_.get(); }
  int connection() const override { return connection_.get(); }
  bool accept() override {
    file_descriptor next(::accept4(listener_.get(), nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK));
    if (!next.is_open())
      return false;
    connection_ = std::move(next);
    return true;
  }
  bool receive(const message_sink& on_message) override {
    const auto bytes_read = ::recv(connection_.get(), buffer_.data(), buffer_.size(), 0);
    if (bytes_read < 0)
      return errno == EAGAIN || errno == EINTR;
    if (bytes_read > 0)
      on_bytes({buffer_.data(), static_cast<std::size_t>(bytes_read)}, on_message);
    return bytes_read > 0;
  }
  send_result send(std::string_view& rest) override {
    return consume_sent(::send(connection_.get(), rest.data(), rest.size(), MSG_NOSIGNAL), rest);
  }
  void learn_address() override {}
  void close() override {
    listener_.close();
    connection_.close();
  }

 private:
  virtual void on_bytes(std::string_view bytes, const message_sink& on_message) = 0;

  std::string name_;
  file_descriptor listener_;
  file_descriptor connection_;
  std::array<char, socket_read_bytes> buffer_{};
};

class seqpacket_socket : public unix_socket {
 public:
  explicit seqpacket_socket(const std::string& name) : unix_socket(SOCK_SEQPACKET, name) {}
  std::string frame(std::string message) const override { return message; }

 private:
  void on_bytes(std::string_view bytes, const message_sink& on_message) override { on_message(bytes); }
};

class stream_socket : public unix_socket {
 public:
  explicit stream_socket(const std::string& name) : unix_socket(SOCK_STREAM, name) {}
  std::string frame(std::string message) const override { return std::move(message) + '\n'; }

 private:
  void on_bytes(std::string_view bytes, const message_sink& on_message) override {
    splitter_.append(bytes, on_message);
  }

  message_splitter splitter_{stream_terminator};
};

class standard_pipes : public replica_socket {
 public:
  standard_pipes() {
    set_nonblocking(input_.write);
    set_nonblocking(output_.read);
  }
  std::vector<std::string> arguments() const override { return {}; }
  int child_input() const override { return input_.read.get(); }
  file_descriptor take_child_output() override { return std::move(output_.write); }
  int send_descriptor() const override { return input_.write.get(); }
  int listener() const override { return -1; }
  int connection() const override { return output_.read.get(); }
  bool accept() override { return false; }
  bool receive(const message_sink& on_message) override {
    std::array<char, socket_read_bytes> buffer;
    const auto bytes_read = ::read(connection(), buffer.data(), buffer.size());
    if (bytes_read < 0)
      return errno == EAGAIN || errno == EINTR;
    splitter_.append({buffer.data(), static_cast<std::size_t>(bytes_read)}, on_message);
    return bytes_read > 0;
  }
  std::string frame(std::string message) const override { return std::move(message) + '\n'; }
  send_result send(std::string_view& rest) override {
    return consume_sent(::write(send_descriptor(), rest.data(), rest.size()), rest);
  }
  void learn_address() override {}
  void close() override {
    input_.write.close();
    output_.read.close();
  }

 private:
  pipe_ends input_ = make_pipe(); ///< the read end stays open here too, so that writing never raises SIGPIPE
  pipe_ends output_ = make_pipe();
  message_splitter splitter_{"\n"};
};

} // namespace

void message_splitter::append(std::string_view bytes,
                              const std::function<void(std::string_view)>& on_message) {
  const auto search_from = partial_.size() - std::min(partial_.size(), terminator_.size() - 1);
  partial_ += bytes;
  std::size_t begin = 0;
  for (auto end = partial_.find(terminator_, search_from); end != std::string::npos;
       end = partial_.find(terminator_, begin)) {
    end += terminator_.size();
    on_message(std::string_view(partial_).substr(begin, end - 1 - begin));
    begin = end;
  }
  partial_.erase(0, begin);
  if (partial_.size() > max_partial_line_bytes) {
    on_message(partial_);
    partial_.clear();
  }
}

std::unique_ptr<replica_socket> replica_socket::open_pipes() { return std::make_unique<standard_pipes>(); }

std::unique_ptr<replica_socket> replica_socket::open(json::transport_kind kind, replica_id id) {
  switch (kind) {
  case json::transport_kind::datagram:
    return std::make_unique<datagram_socket>();
  case json::transport_kind::stream:
    return std::make_unique<stream_socket>(to_string(id));
  case json::transport_kind::seqpacket:
    return std::make_unique<seqpacket_socket>(to_string(id));
  }
  return nullptr;
}

} // namespace troupe::sim
