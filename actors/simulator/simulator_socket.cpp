#include "actors/simulator/simulator_socket.hpp"

#include <boost/asio/generic/seq_packet_protocol.hpp>
#include <boost/asio/generic/stream_protocol.hpp>
#include <boost/asio/local/stream_protocol.hpp>
#include <boost/asio/post.hpp>
#include <fmt/format.h>
#include <poll.h>
#include <sys/ioctl.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <system_error>
#include <utility>

namespace troupe::actors {

namespace {

constexpr std::size_t max_backlog_bytes = 8 << 20;
constexpr std::size_t buffer_bytes = 1 << 17;
/// A large batch is cheap, because untouched buffer pages are never faulted in.
constexpr std::size_t receive_batch_size = 64;

template <class Protocol>
int connect(asio::io_context& io, const std::string& path) {
  typename Protocol::socket socket(io, Protocol(AF_UNIX, 0));
  socket.connect(asio::local::stream_protocol::endpoint(path));
  return socket.release();
}

} // namespace

// ---- opening

simulator_socket::simulator_socket(asio::io_context& io, int descriptor, json::transport_kind kind)
    : socket_(io, descriptor), kind_(kind) {
  socket_.non_blocking(true);
  const std::size_t count = kind == json::transport_kind::stream ? 1 : receive_batch_size;
  input_ = std::make_unique_for_overwrite<char[]>(count * buffer_bytes);
  packets_.resize(count);
  iovecs_.resize(count);
  senders_.resize(count);
  for (std::size_t i = 0; i < count; ++i) {
    iovecs_[i] = {&input_[i * buffer_bytes], buffer_bytes};
    packets_[i].msg_hdr.msg_iov = &iovecs_[i];
    packets_[i].msg_hdr.msg_iovlen = 1;
    if (kind != json::transport_kind::datagram)
      continue;
    packets_[i].msg_hdr.msg_name = senders_[i].data();
    packets_[i].msg_hdr.msg_namelen = static_cast<socklen_t>(senders_[i].capacity());
  }
}

std::unique_ptr<simulator_socket> simulator_socket::datagram(asio::io_context& io, std::uint16_t port) {
  const auto loopback = asio::ip::address_v4::loopback();
  asio::ip::udp::socket socket(io, {loopback, 0});
  // Best effort: a large buffer absorbs bursts while the process is descheduled
  boost::system::error_code ignored;
  socket.set_option(asio::socket_base::receive_buffer_size(4 << 20), ignored);
  std::unique_ptr<simulator_socket> result(
      new simulator_socket(io, socket.release(), json::transport_kind::datagram));
  result->simulator_ = {loopback, port};
  return result;
}

std::unique_ptr<simulator_socket> simulator_socket::unix_socket(asio::io_context& io, const std::string& path,
                                                                json::transport_kind kind) {
  try {
    const int descriptor = kind == json::transport_kind::stream
                               ? connect<asio::generic::stream_protocol>(io, path)
                               : connect<asio::generic::seq_packet_protocol>(io, path);
    return std::unique_ptr<simulator_socket>(new simulator_socket(io, descriptor, kind));
  } catch (const boost::system::system_error& error) {
    throw std::system_error(error.code().value(), std::system_category(),
                            fmt::format("cannot connect to the socket \"{}\"", path));
  }
}

std::unique_ptr<simulator_socket> simulator_socket::unix_socket(asio::io_context& io,
                                                                const std::string& path) {
  try {
    return unix_socket(io, path, json::transport_kind::seqpacket);
  } catch (const std::system_error& error) {
    if (error.code().value() == EPROTOTYPE)
      return unix_socket(io, path, json::transport_kind::stream);
    throw;
  }
}

// ---- sending

/// Returns false if the write would block, and true if the message was sent or dropped.
bool simulator_socket::try_write(std::string_view message, std::size_t& written) {
  const bool addressed = kind_ == json::transport_kind::datagram;
  while (written < message.size()) {
    const auto bytes = ::sendto(descriptor(), message.data() + written, message.size() - written,
                                MSG_NOSIGNAL, addressed ? simulator_.data() : nullptr,
                                addressed ? static_cast<socklen_t>(simulator_.size()) : 0);
    if (bytes >= 0)
      written += static_cast<std::size_t>(bytes);
    else if (errno == EAGAIN || errno == EWOULDBLOCK || errno == ENOBUFS)
      return false;
    else if (errno != EINTR)
      return true; // treat as message loss; the read path detects a closed connection
  }
  return true;
}

void simulator_socket::send(std::string_view message) {
  if (message.size() > json::max_message_bytes(kind_)) {
    const std::lock_guard lock(mutex_);
    ++counters_.oversized;
    return;
  }
  std::string line;
  if (kind_ == json::transport_kind::stream) {
    line.reserve(message.size() + 1);
    line.append(message).push_back('\n');
    message = line;
  }
  const std::lock_guard lock(mutex_);
  std::size_t written = 0;
  if (backlog_.empty() && try_write(message, written))
    return;
  enqueue(std::string(message.substr(written)));
}

/// Never drops a partially written line: the backlog is empty in that case, and one message always fits.
void simulator_socket::enqueue(std::string message) {
  if (backlog_bytes_ + message.size() > max_backlog_bytes) {
    ++counters_.overflow;
    return;
  }
  backlog_bytes_ += message.size();
  backlog_.push_back(std::move(message));
  if (backlog_.size() == 1)
    asio::post(socket_.get_executor(), [this] { await_writable(); });
}

void simulator_socket::await_writable() {
  socket_.async_wait(asio::posix::descriptor_base::wait_write, [this](boost::system::error_code cancelled) {
    if (!cancelled && !send_backlog())
      await_writable();
  });
}

/// Returns true if the backlog was drained.
bool simulator_socket::send_backlog() {
  const std::lock_guard lock(mutex_);
  for (; !backlog_.empty(); backlog_.pop_front()) {
    std::size_t written = 0;
    const bool done = try_write(backlog_.front(), written);
    backlog_bytes_ -= done ? backlog_.front().size() : written;
    if (!done) {
      backlog_.front().erase(0, written);
      return false;
    }
  }
  return true;
}

// ---- receiving

bool simulator_socket::receive(std::size_t limit, const std::function<void(std::string_view)>& on_message) {
  return kind_ == json::transport_kind::stream ? receive_stream(on_message)
                                               : receive_packets(limit, on_message);
}

/// Distinguishes EOF from an empty packet, which both read as zero bytes. A half-close counts as EOF once all
/// pending data has been read.
bool simulator_socket::peer_closed() {
  pollfd poll_fd{descriptor(), POLLRDHUP, 0};
  int pending_bytes = 0;
  return ::poll(&poll_fd, 1, 0) == 1 &&
         (::ioctl(descriptor(), FIONREAD, &pending_bytes) < 0 || pending_bytes == 0);
}

bool simulator_socket::receive_packets(std::size_t limit,
                                       const std::function<void(std::string_view)>& on_message) {
  const auto max_packets = static_cast<unsigned>(std::min(limit, packets_.size()));
  const int count = ::recvmmsg(descriptor(), packets_.data(), max_packets, 0, nullptr);
  if (count < 0) // UDP is connectionless, so its errors are never fatal
    return kind_ == json::transport_kind::datagram || errno == EAGAIN || errno == EINTR;
  bool maybe_eof = false;
  for (std::size_t i = 0; i < static_cast<std::size_t>(count); ++i) {
    const auto length = packets_[i].msg_len;
    if (kind_ == json::transport_kind::seqpacket && length == 0)
      maybe_eof = true;
    else if (kind_ == json::transport_kind::datagram && senders_[i] != simulator_)
      ++counters_.wrong_sender;
    else
      on_message({&input_[i * buffer_bytes], length});
  }
  return !maybe_eof || !peer_closed();
}

/// Messages are newline-delimited. An oversized line is discarded.
bool simulator_socket::receive_stream(const std::function<void(std::string_view)>& on_message) {
  const auto bytes = ::recv(descriptor(), &input_[input_size_], buffer_bytes - input_size_, 0);
  if (bytes == 0)
    return false;
  if (bytes < 0)
    return errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR;
  input_size_ += static_cast<std::size_t>(bytes);
  std::string_view rest(input_.get(), input_size_);
  for (auto end = rest.find('\n'); end != std::string_view::npos; end = rest.find('\n')) {
    if (!std::exchange(skipping_, false) && end > 0)
      on_message(rest.substr(0, end));
    rest.remove_prefix(end + 1);
  }
  if (rest.size() == buffer_bytes) {
    const std::lock_guard lock(mutex_);
    ++counters_.oversized;
    skipping_ = true;
    rest.remove_prefix(rest.size());
  }
  std::memmove(input_.get(), rest.data(), rest.size());
  input_size_ = rest.size();
  return true;
}

} // namespace troupe::actors
