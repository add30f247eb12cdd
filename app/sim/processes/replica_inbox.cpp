#include "app/sim/processes/replica_inbox.hpp"

#include "app/sim/processes/clusters.hpp"

#include <cerrno>
#include <sys/socket.h>
#include <system_error>

namespace troupe::sim {

replica_inbox::replica_inbox(process_transport transport) : transport_(transport) {
  if (transport == process_transport::standard_io) {
    auto ends = make_pipe();
    input_ = std::move(ends.read);
    output_ = std::move(ends.write);
    set_nonblocking(output_);
    return;
  }
  // Binding to an empty name makes the kernel choose an unused abstract one.
  file_descriptor socket(::socket(AF_UNIX, socket_type() | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  address_.family = AF_UNIX;
  auto* address = reinterpret_cast<sockaddr*>(&address_);
  socklen_t size = preload::simulator_address_size;
  if (::bind(socket.get(), address, sizeof address_.family) != 0 ||
      ::getsockname(socket.get(), address, &size) != 0 ||
      (transport != process_transport::datagram && ::listen(socket.get(), 1) != 0))
    throw std::system_error(errno, std::generic_category(), "socket");
  (transport == process_transport::datagram ? output_ : listener_) = std::move(socket);
}

int replica_inbox::socket_type() const {
  switch (transport_) {
  case process_transport::datagram:
    return SOCK_DGRAM;
  case process_transport::stream:
    return SOCK_STREAM;
  case process_transport::seqpacket:
    return SOCK_SEQPACKET;
  case process_transport::standard_io:
    break;
  }
  return 0;
}

int replica_inbox::connection() const { return listener_.is_open() ? output_.get() : -1; }

void replica_inbox::accept() {
  output_ = file_descriptor(::accept4(listener_.get(), nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK));
}

bool replica_inbox::enqueue(std::string message, instant arrival, instant give_up) {
  if (waiting_bytes_ > max_backlog_bytes)
    return false;
  if (transport_ == process_transport::stream || transport_ == process_transport::standard_io)
    message += '\n';
  waiting_bytes_ += message.size() + sizeof(waiting_message);
  waiting_.push_back({std::move(message), arrival, give_up});
  return true;
}

bool replica_inbox::may_drop(const waiting_message& message) const {
  return transport_ == process_transport::stream && message.sent == 0;
}

instant replica_inbox::expiry_of(const waiting_message& message) const {
  if (transport_ == process_transport::standard_io)
    return never;
  return may_drop(message) ? message.arrival + stream_send_timeout : message.give_up;
}

instant replica_inbox::next_due() const {
  if (waiting_.empty())
    return never;
  return is_full_ ? expiry_of(waiting_.front()) : waiting_.front().arrival;
}

bool replica_inbox::write(waiting_message& message) {
  const auto rest = std::string_view(message.bytes).substr(message.sent);
  if (transport_ == process_transport::datagram) {
    // As with UDP, a datagram is lost if the replica's socket is full or closed.
    ::sendto(output_.get(), rest.data(), rest.size(), 0, reinterpret_cast<const sockaddr*>(&address_),
             sizeof address_);
    message.sent = message.bytes.size();
    return true;
  }
  const auto sent = transport_ == process_transport::standard_io
                        ? ::write(output_.get(), rest.data(), rest.size())
                        : ::send(output_.get(), rest.data(), rest.size(), MSG_NOSIGNAL);
  if (sent < 0 && errno == EAGAIN)
    return false;
  message.sent += sent < 0 ? rest.size() : static_cast<std::size_t>(sent);
  return true;
}

replica_inbox::delivery replica_inbox::deliver(instant now) {
  delivery result;
  while (!waiting_.empty() && waiting_.front().arrival <= now) {
    auto& message = waiting_.front();
    is_full_ = !write(message);
    if (!is_full_) {
      result.any = true;
      if (message.sent < message.bytes.size())
        continue;
    } else if (now < expiry_of(message)) {
      break;
    } else if (may_drop(message)) {
      ++result.dropped;
    } else {
      result.gave_up = true;
    }
    waiting_bytes_ -= message.bytes.size() + sizeof(waiting_message);
    waiting_.pop_front();
    is_full_ = false;
  }
  return result;
}

void replica_inbox::close() {
  // Closing is not enough while a child that another thread has just forked still shares the socket.
  ::shutdown(connection(), SHUT_RDWR);
  listener_.close();
  output_.close();
  waiting_.clear();
  waiting_bytes_ = 0;
}

} // namespace troupe::sim
