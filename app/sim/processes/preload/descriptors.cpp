// Reading, writing and polling. Input from the simulator arrives through real sockets and pipes, so the
// kernel decides what is ready. Messages and output go to the outbox instead, which keeps their order and
// never blocks.

#include "app/sim/processes/preload/handlers.hpp"
#include "app/sim/processes/preload/scheduler.hpp"

#include <climits>
#include <cstring>
#include <fcntl.h>
#include <sys/select.h>
#include <sys/stat.h>
#include <utility>

namespace troupe::preload {

namespace {

constexpr std::size_t max_datagram_bytes = 65'507;
constexpr std::size_t max_record_bytes = 64 << 10;

enum class role {
  file, ///< never blocks
  random_device,
  pipe,      ///< between the replica's own threads and processes
  socket,    ///< likewise
  event,     ///< an eventfd or the like
  datagram,  ///< an emulated UDP socket
  transport, ///< any other connection with the simulator
  standard_output,
  standard_error,
};

role role_of(int fd) {
  struct stat status {};
  if (kernel(SYS_fstat, fd, &status) != 0)
    return role::file;
  const file_identity identity{status.st_dev, status.st_ino};
  if (identity == shared->connection || identity == shared->standard_input)
    return role::transport;
  if (identity == shared->standard_output)
    return shared->socket_type == 0 ? role::transport : role::standard_output;
  if (identity == shared->standard_error)
    return role::standard_error;
  switch (status.st_mode & S_IFMT) {
  case S_IFSOCK:
    return datagram_port(fd) != 0 ? role::datagram : role::socket;
  case S_IFIFO:
    return role::pipe;
  case S_IFCHR: // /dev/random is device 1:8, and /dev/urandom 1:9
    return status.st_rdev == 0x108 || status.st_rdev == 0x109 ? role::random_device : role::file;
  case 0:
    return role::event;
  default:
    return role::file;
  }
}

/// Waits as a blocking call on the descriptor would. Returns 0 if it is ready, or the call's error.
long await_ready(const system_call& call, int fd, short events, int flags) {
  if (is_ready(fd, events))
    return 0;
  wait_options options{.awaits_io = true, .restarts = true};
  timeval timeout{};
  socklen_t size = sizeof timeout;
  if ((flags & MSG_DONTWAIT) || (kernel(SYS_fcntl, fd, F_GETFL) & O_NONBLOCK))
    options.deadline = shared->now;
  else if (kernel(SYS_getsockopt, fd, SOL_SOCKET, events == POLLIN ? SO_RCVTIMEO : SO_SNDTIMEO, &timeout,
                  &size) == 0 &&
           to_nanoseconds(timeout) != 0)
    options = {.deadline = shared->now + to_nanoseconds(timeout), .awaits_io = true};
  const long result = wait_until(call, options, [&] { return is_ready(fd, events) ? 0 : -EAGAIN; });
  return result == -ETIMEDOUT ? -EAGAIN : result;
}

std::span<const iovec> parts_of(const msghdr& message) { return {message.msg_iov, message.msg_iovlen}; }

std::size_t size_of(const msghdr& message) {
  std::size_t size = 0;
  for (const auto& part : parts_of(message))
    size += part.iov_len;
  return size;
}

msghdr message_of(iovec* parts, long count, void* address = nullptr, socklen_t address_size = 0) {
  msghdr message{};
  message.msg_name = address;
  message.msg_namelen = address_size;
  message.msg_iov = parts;
  message.msg_iovlen = static_cast<std::size_t>(count);
  return message;
}

iovec buffer_of(const system_call& call) {
  return {call.pointer<void>(1), static_cast<std::size_t>(call.args[2])};
}

/// `execute` makes the call once it cannot block.
template <class Execute>
long receive(const system_call& call, const msghdr& message, int flags, Execute execute) {
  const int fd = call.integer(0);
  const auto source = role_of(fd);
  if (source == role::file)
    return execute();
  if (source == role::random_device) {
    for (const auto& part : parts_of(message))
      fill_randomly(part.iov_base, part.iov_len);
    return static_cast<long>(size_of(message));
  }
  if (const long error = await_ready(call, fd, POLLIN, flags))
    return error;
  const long result = execute();
  if (result <= 0 || (flags & MSG_PEEK))
    pace_polling();
  else if (source == role::datagram || source == role::transport)
    shared->note_progress();
  else if (source != role::event)
    shared->wake_io_waiters(); // a writer may wait for room
  return result;
}

long receive_message(const system_call& call, msghdr& message, int flags) {
  const int fd = call.integer(0);
  auto room = message.msg_namelen;
  const long result = receive(call, message, flags, [&] { return kernel(SYS_recvmsg, fd, &message, flags); });
  if (result >= 0 && message.msg_name && datagram_port(fd) != 0) {
    store_address(simulator_port, message.msg_name, &room);
    message.msg_namelen = room;
  }
  return result;
}

long on_read(const system_call& call) {
  auto buffer = buffer_of(call);
  return receive(call, message_of(&buffer, 1), 0, [&] { return call.forward(); });
}

long on_readv(const system_call& call) {
  return receive(call, message_of(call.pointer<iovec>(1), call.args[2]), 0, [&] { return call.forward(); });
}

long on_recvfrom(const system_call& call) {
  auto buffer = buffer_of(call);
  auto* size = call.pointer<socklen_t>(5);
  auto message = message_of(&buffer, 1, call.pointer<void>(4), size ? *size : 0);
  const long result = receive_message(call, message, call.integer(3));
  if (result >= 0 && size)
    *size = message.msg_namelen;
  return result;
}

long on_accept(const system_call& call) {
  const long error = await_ready(call, call.integer(0), POLLIN, 0);
  return error != 0 ? error : call.forward();
}

long post_stream(record_kind kind, const msghdr& message) {
  const auto size = size_of(message);
  for (std::size_t offset = 0; offset < size; offset += max_record_bytes)
    post(kind, parts_of(message), offset, std::min(size - offset, max_record_bytes));
  return static_cast<long>(size);
}

long send_packet(const msghdr& message, std::uint16_t port = 0) {
  const auto size = size_of(message);
  post(record_kind::message, parts_of(message), 0, std::min(size, max_record_bytes), port);
  pace_sending(1);
  return static_cast<long>(size);
}

/// A message costs the same however many writes it takes.
long send_lines(const msghdr& message) {
  const long size = post_stream(record_kind::message, message);
  long lines = 0;
  for (const auto& part : parts_of(message))
    lines += std::ranges::count(std::span(static_cast<const char*>(part.iov_base), part.iov_len), '\n');
  if (lines > 0)
    pace_sending(static_cast<std::uint32_t>(lines));
  return size;
}

long send_datagram(int fd, const msghdr& message) {
  if (size_of(message) > max_datagram_bytes)
    return -EMSGSIZE;
  if (shared->socket_type != SOCK_DGRAM) { // the user has chosen the wrong transport
    pace_polling();
    return static_cast<long>(size_of(message));
  }
  if (!leads_to_simulator(fd, message.msg_name))
    refuse("it sends a datagram to an address other than the simulator's");
  return send_packet(message, datagram_port(fd));
}

/// A pipe that is ready has room for PIPE_BUF bytes. With more, the kernel could block.
long write_in_chunks(const system_call& call, const msghdr& message) {
  long total = 0;
  for (const auto& part : parts_of(message))
    for (std::size_t done = 0; done < part.iov_len;) {
      long result = await_ready(call, call.integer(0), POLLOUT, 0);
      if (result == 0)
        result = kernel(SYS_write, call.integer(0), static_cast<char*>(part.iov_base) + done,
                        std::min<std::size_t>(part.iov_len - done, PIPE_BUF));
      if (result < 0)
        return total > 0 ? total : result;
      shared->wake_io_waiters();
      done += static_cast<std::size_t>(result);
      total += result;
    }
  return total;
}

/// `execute` makes the call, unless it is emulated.
template <class Execute>
long transmit(const system_call& call, const msghdr& message, int flags, Execute execute) {
  const int fd = call.integer(0);
  switch (role_of(fd)) {
  case role::standard_output:
    return post_stream(record_kind::standard_output, message);
  case role::standard_error:
    return post_stream(record_kind::standard_error, message);
  case role::datagram:
    return send_datagram(fd, message);
  case role::transport:
    return shared->socket_type == SOCK_SEQPACKET ? send_packet(message) : send_lines(message);
  case role::pipe:
    return write_in_chunks(call, message);
  case role::socket:
    if (const long error = await_ready(call, fd, POLLOUT, flags))
      return error;
    [[fallthrough]];
  case role::event:
    shared->wake_io_waiters();
    [[fallthrough]];
  default:
    return execute();
  }
}

long send_message(const system_call& call, msghdr& message, int flags) {
  return transmit(call, message, flags,
                  [&] { return kernel(SYS_sendmsg, call.integer(0), &message, flags); });
}

long on_write(const system_call& call) {
  auto buffer = buffer_of(call);
  return transmit(call, message_of(&buffer, 1), 0, [&] { return call.forward(); });
}

long on_writev(const system_call& call) {
  return transmit(call, message_of(call.pointer<iovec>(1), call.args[2]), 0, [&] { return call.forward(); });
}

long on_sendto(const system_call& call) {
  auto buffer = buffer_of(call);
  auto message = message_of(&buffer, 1, call.pointer<void>(4), static_cast<socklen_t>(call.args[5]));
  return send_message(call, message, call.integer(3));
}

using message_handler = long (*)(const system_call&, msghdr&, int);

template <message_handler Handler>
long on_message(const system_call& call) {
  return Handler(call, *call.pointer<msghdr>(1), call.integer(2));
}

/// `sendmmsg` and `recvmmsg`. Only the first message is worth waiting for.
template <message_handler Handler>
long on_messages(const system_call& call) {
  int count = 0;
  for (int flags = call.integer(3) & ~MSG_WAITFORONE; count < call.integer(2);
       ++count, flags |= MSG_DONTWAIT) {
    auto& entry = call.pointer<mmsghdr>(1)[count];
    const long result = Handler(call, entry.msg_hdr, flags);
    if (result < 0)
      return count > 0 ? count : result;
    entry.msg_len = static_cast<unsigned>(result);
  }
  return count;
}

/// `poll_once` returns the number of ready descriptors.
template <class Poll>
long await_events(const system_call& call, nanoseconds deadline, const signal_set* mask, Poll poll_once) {
  // A loop is also busy if its descriptors are always ready, as they are for writing.
  if (const long ready = poll_once()) {
    pace_polling();
    return ready;
  }
  bool is_first = true;
  const long result = wait_until(call, {.deadline = deadline, .awaits_io = true, .mask = mask}, [&] {
    const long ready = std::exchange(is_first, false) ? 0 : poll_once();
    return ready == 0 ? -EAGAIN : ready;
  });
  return result == -ETIMEDOUT ? 0 : result;
}

nanoseconds deadline_after_ms(int timeout) {
  return timeout < 0 ? forever : shared->now + timeout * millisecond;
}

long poll_until(const system_call& call, nanoseconds deadline, const signal_set* mask) {
  return await_events(call, deadline, mask, [&] {
    timespec zero{};
    return kernel(SYS_ppoll, call.args[0], call.args[1], &zero, nullptr, 0);
  });
}

long epoll_until(const system_call& call, nanoseconds deadline, const signal_set* mask) {
  return await_events(call, deadline, mask, [&] {
    return kernel(SYS_epoll_pwait, call.args[0], call.args[1], call.args[2], 0, nullptr, 0);
  });
}

long select_until(const system_call& call, nanoseconds deadline, const signal_set* mask) {
  const auto count = static_cast<std::size_t>(std::clamp(call.integer(0), 0, FD_SETSIZE));
  const auto bytes = (count + 63) / 64 * 8;
  std::array<fd_set, 3> wanted{};
  for (std::size_t i = 0; i < wanted.size(); ++i)
    if (call.args[1 + i])
      std::memcpy(&wanted[i], call.pointer<void>(1 + i), bytes);
  return await_events(call, deadline, mask, [&] {
    for (std::size_t i = 0; i < wanted.size(); ++i)
      if (call.args[1 + i])
        std::memcpy(call.pointer<void>(1 + i), &wanted[i], bytes);
    timespec zero{};
    return kernel(SYS_pselect6, count, call.args[1], call.args[2], call.args[3], &zero, nullptr);
  });
}

nanoseconds time_left(nanoseconds deadline) { return std::max<nanoseconds>(deadline - shared->now, 0); }

long on_pselect(const system_call& call) {
  auto* timeout = call.pointer<timespec>(4);
  const auto deadline = deadline_after(timeout);
  const long result =
      select_until(call, deadline, call.args[5] ? *call.pointer<const signal_set*>(5) : nullptr);
  if (timeout)
    *timeout = to_timespec(time_left(deadline));
  return result;
}

[[maybe_unused]] long on_select(const system_call& call) {
  auto* timeout = call.pointer<timeval>(4);
  const auto deadline = timeout ? shared->now + to_nanoseconds(*timeout) : forever;
  const long result = select_until(call, deadline, nullptr);
  if (timeout)
    *timeout = to_timeval(time_left(deadline));
  return result;
}

long on_readiness_change(const system_call& call) {
  shared->wake_io_waiters();
  return call.forward();
}

/// Closing a log file must not wake a thread, or logging would change the run.
template <std::size_t Index>
long on_close(const system_call& call) {
  const int fd = call.integer(Index);
  forget_timer_of(fd);
  forget_listing_of(fd);
  const auto closed = role_of(fd);
  return closed == role::pipe || closed == role::socket ? on_readiness_change(call) : call.forward();
}

constexpr rule descriptor_table[] = {
    {SYS_read, on_read},
    {SYS_write, on_write},
    {SYS_recvfrom, on_recvfrom},
    {SYS_sendto, on_sendto},
    {SYS_pselect6, on_pselect},
    {SYS_ppoll,
     [](const system_call& call) {
       return poll_until(call, deadline_after(call.pointer<timespec>(2)), call.pointer<signal_set>(3));
     }},
    {SYS_epoll_pwait,
     [](const system_call& call) {
       return epoll_until(call, deadline_after_ms(call.integer(3)), call.pointer<signal_set>(4));
     }},
#ifdef SYS_poll
    {SYS_poll,
     [](const system_call& call) { return poll_until(call, deadline_after_ms(call.integer(2)), nullptr); }},
    {SYS_epoll_wait,
     [](const system_call& call) { return epoll_until(call, deadline_after_ms(call.integer(3)), nullptr); }},
    {SYS_select, on_select},
    {SYS_dup2, on_close<1>},
#endif
    {SYS_epoll_pwait2,
     [](const system_call& call) {
       return epoll_until(call, deadline_after(call.pointer<timespec>(3)), call.pointer<signal_set>(4));
     }},
    {SYS_readv, on_readv},
    {SYS_writev, on_writev},
    {SYS_recvmsg, on_message<receive_message>},
    {SYS_sendmsg, on_message<send_message>},
    {SYS_recvmmsg, on_messages<receive_message>},
    {SYS_sendmmsg, on_messages<send_message>},
    {SYS_accept, on_accept},
    {SYS_accept4, on_accept},
    {SYS_close, on_close<0>},
    {SYS_dup3, on_close<1>},
    {SYS_close_range, on_readiness_change},
    {SYS_shutdown, on_readiness_change},
    {SYS_epoll_ctl, on_readiness_change},
    {SYS_splice, not_implemented},
    {SYS_io_uring_setup, not_implemented},
};

} // namespace

std::span<const rule> descriptor_rules() { return descriptor_table; }

file_identity identity_of(int fd) {
  struct stat status {};
  kernel(SYS_fstat, fd, &status);
  return {status.st_dev, status.st_ino};
}

bool is_ready(int fd, short events) {
  pollfd entry{fd, events, 0};
  timespec zero{};
  return kernel(SYS_ppoll, &entry, 1, &zero, nullptr, 0) != 0;
}

} // namespace troupe::preload
