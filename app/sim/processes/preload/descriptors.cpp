// Reading, writing and polling. Input from the simulator arrives through real sockets and pipes, so the
// kernel decides what is ready. Messages and output go to the outbox instead, which keeps their order and
// never blocks.

#include "app/sim/processes/preload/handlers.hpp"
#include "app/sim/processes/preload/scheduler.hpp"

#include <climits>
#include <cstring>
#include <fcntl.h>
#include <sys/epoll.h>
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

/// `execute` makes the call once it cannot block.
template <class Execute>
long receive(const system_call& call, int fd, const msghdr& message, int flags, Execute execute) {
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

long on_recvmsg(const system_call& call, int fd, msghdr* message, int flags) {
  auto room = message->msg_namelen;
  const long result =
      receive(call, fd, *message, flags, [&] { return kernel(SYS_recvmsg, fd, message, flags); });
  if (result >= 0 && message->msg_name && datagram_port(fd) != 0) {
    store_address(simulator_port, message->msg_name, &room);
    message->msg_namelen = room;
  }
  return result;
}

long on_readv(const system_call& call, int fd, iovec* parts, int count) {
  const auto message = message_of(parts, count);
  return size_of(message) == 0 ? call.forward()
                               : receive(call, fd, message, 0, [&] { return call.forward(); });
}

long on_read(const system_call& call, int fd, void* buffer, std::size_t size) {
  iovec part{buffer, size};
  return on_readv(call, fd, &part, 1);
}

/// MSG_WAITALL would block in the kernel, so this repeats the call instead.
long on_recvfrom(const system_call& call, int fd, char* buffer, std::size_t size, int flags, sockaddr* source,
                 socklen_t* source_size) {
  const bool wants_all =
      (flags & (MSG_WAITALL | MSG_PEEK)) == MSG_WAITALL && option_of(fd, SO_TYPE) == SOCK_STREAM;
  for (long total = 0;;) {
    iovec part{buffer + total, size - static_cast<std::size_t>(total)};
    auto message = message_of(&part, 1, source, source_size ? *source_size : 0);
    const long result = on_recvmsg(call, fd, &message, wants_all ? flags & ~MSG_WAITALL : flags);
    if (result < 0)
      return total > 0 ? total : result;
    if (source_size)
      *source_size = message.msg_namelen;
    total += result;
    if (!wants_all || result == 0 || std::cmp_equal(total, size))
      return total;
  }
}

long on_accept(const system_call& call, int fd) {
  const long error = await_ready(call, fd, POLLIN, 0);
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

/// A pipe or a stream that is ready has room for PIPE_BUF bytes. With more, the kernel could block.
long write_in_chunks(const system_call& call, int fd, role target, const msghdr& message, int flags) {
  long total = 0;
  for (const auto& part : parts_of(message))
    for (std::size_t done = 0; done < part.iov_len;) {
      long result = await_ready(call, fd, POLLOUT, flags);
      if (result == 0)
        result = kernel(target == role::pipe ? SYS_write : SYS_sendto, fd,
                        static_cast<char*>(part.iov_base) + done,
                        std::min<std::size_t>(part.iov_len - done, PIPE_BUF), flags);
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
long transmit(const system_call& call, int fd, const msghdr& message, int flags, Execute execute) {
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
    return write_in_chunks(call, fd, role::pipe, message, flags);
  case role::socket:
    if (message.msg_controllen == 0 && option_of(fd, SO_TYPE) == SOCK_STREAM)
      return write_in_chunks(call, fd, role::socket, message, flags);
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

long on_sendmsg(const system_call& call, int fd, msghdr* message, int flags) {
  return transmit(call, fd, *message, flags, [&] { return kernel(SYS_sendmsg, fd, message, flags); });
}

long on_writev(const system_call& call, int fd, iovec* parts, int count) {
  return transmit(call, fd, message_of(parts, count), 0, [&] { return call.forward(); });
}

long on_write(const system_call& call, int fd, void* buffer, std::size_t size) {
  iovec part{buffer, size};
  return on_writev(call, fd, &part, 1);
}

long on_sendto(const system_call& call, int fd, void* buffer, std::size_t size, int flags, sockaddr* target,
               socklen_t target_size) {
  iovec part{buffer, size};
  auto message = message_of(&part, 1, target, target_size);
  return on_sendmsg(call, fd, &message, flags);
}

/// `sendmmsg` and `recvmmsg`. Only the first message is worth waiting for.
template <auto OnMessage>
long on_messages(const system_call& call, int fd, mmsghdr* messages, int count, int flags) {
  flags &= ~MSG_WAITFORONE;
  for (int done = 0; done < count; ++done, flags |= MSG_DONTWAIT) {
    const long result = OnMessage(call, fd, &messages[done].msg_hdr, flags);
    if (result < 0)
      return done > 0 ? done : result;
    messages[done].msg_len = static_cast<unsigned>(result);
  }
  return count;
}

/// `poll_once` returns the number of ready descriptors.
template <class Poll>
long await_events(const system_call& call, wait_options options, Poll poll_once) {
  // A loop is also busy if its descriptors are always ready, as they are for writing.
  if (const long ready = poll_once()) {
    pace_polling();
    return ready;
  }
  options.awaits_io = true;
  bool is_first = true;
  const long result = wait_until(call, options, [&] {
    const long ready = std::exchange(is_first, false) ? 0 : poll_once();
    return ready == 0 ? -EAGAIN : ready;
  });
  return result == -ETIMEDOUT ? 0 : result;
}

long on_ppoll(const system_call& call, pollfd* entries, unsigned count, const timespec* timeout,
              const signal_set* mask) {
  return await_events(call, {.deadline = deadline_after(timeout), .mask = mask}, [&] {
    timespec zero{};
    return kernel(SYS_ppoll, entries, count, &zero, nullptr, 0);
  });
}

long on_epoll_pwait2(const system_call& call, int epoll, epoll_event* events, int capacity,
                     const timespec* timeout, const signal_set* mask) {
  return await_events(call, {.deadline = deadline_after(timeout), .mask = mask, .is_idle = true},
                      [&] { return kernel(SYS_epoll_pwait, epoll, events, capacity, 0, nullptr, 0); });
}

long on_epoll_pwait(const system_call& call, int epoll, epoll_event* events, int capacity, int timeout_ms,
                    const signal_set* mask) {
  const auto timeout = to_timespec(timeout_ms * millisecond);
  return on_epoll_pwait2(call, epoll, events, capacity, timeout_ms < 0 ? nullptr : &timeout, mask);
}

long on_pselect(const system_call& call, int count, fd_set* readable, fd_set* writable, fd_set* failed,
                timespec* timeout, const signal_set* const* mask) {
  if (timeout && (timeout->tv_sec < 0 || timeout->tv_nsec < 0))
    return -EINVAL;
  const auto bytes = static_cast<std::size_t>(std::clamp(count, 0, FD_SETSIZE) + 63) / 64 * 8;
  const std::array sets{readable, writable, failed};
  std::array<fd_set, sets.size()> wanted{};
  for (std::size_t i = 0; i < sets.size(); ++i)
    if (sets[i])
      std::memcpy(&wanted[i], sets[i], bytes);
  const auto deadline = deadline_after(timeout);
  const long result = await_events(call, {.deadline = deadline, .mask = mask ? *mask : nullptr}, [&] {
    for (std::size_t i = 0; i < sets.size(); ++i)
      if (sets[i])
        std::memcpy(sets[i], &wanted[i], bytes);
    timespec zero{};
    return kernel(SYS_pselect6, std::min(count, FD_SETSIZE), readable, writable, failed, &zero, nullptr);
  });
  if (timeout)
    *timeout = to_timespec(std::max<nanoseconds>(deadline - shared->now, 0));
  return result;
}

#ifdef SYS_poll
long on_poll(const system_call& call, pollfd* entries, unsigned count, int timeout_ms) {
  const auto timeout = to_timespec(timeout_ms * millisecond);
  return on_ppoll(call, entries, count, timeout_ms < 0 ? nullptr : &timeout, nullptr);
}

long on_epoll_wait(const system_call& call, int epoll, epoll_event* events, int capacity, int timeout_ms) {
  return on_epoll_pwait(call, epoll, events, capacity, timeout_ms, nullptr);
}

long on_select(const system_call& call, int count, fd_set* readable, fd_set* writable, fd_set* failed,
               timeval* timeout) {
  auto left = timeout ? to_timespec(to_nanoseconds(*timeout)) : timespec{};
  const long result = on_pselect(call, count, readable, writable, failed, timeout ? &left : nullptr, nullptr);
  if (timeout)
    *timeout = to_timeval(to_nanoseconds(left));
  return result;
}
#endif

/// A call that fails wakes nobody. Go tries to poll every file that it opens, such as a log.
long on_readiness_change(const system_call& call) {
  const long result = call.forward();
  if (result >= 0)
    shared->wake_io_waiters();
  return result;
}

/// Closing a log file must not wake a thread, or logging would change the run.
long on_close(const system_call& call, int fd) {
  forget_timer_of(fd);
  const auto closed = role_of(fd);
  return closed == role::pipe || closed == role::socket ? on_readiness_change(call) : call.forward();
}

long on_dup(const system_call& call, int /*fd*/, int replaced_fd) { return on_close(call, replaced_fd); }

constexpr rule descriptor_table[] = {
    {SYS_read, typed<on_read>},
    {SYS_readv, typed<on_readv>},
    {SYS_recvfrom, typed<on_recvfrom>},
    {SYS_recvmsg, typed<on_recvmsg>},
    {SYS_write, typed<on_write>},
    {SYS_writev, typed<on_writev>},
    {SYS_sendto, typed<on_sendto>},
    {SYS_sendmsg, typed<on_sendmsg>},
    {SYS_ppoll, typed<on_ppoll>},
    {SYS_epoll_pwait, typed<on_epoll_pwait>},
    {SYS_epoll_pwait2, typed<on_epoll_pwait2>},
    {SYS_close, typed<on_close>},
    {SYS_pselect6, typed<on_pselect>},
    {SYS_recvmmsg, typed<on_messages<on_recvmsg>>},
    {SYS_sendmmsg, typed<on_messages<on_sendmsg>>},
    {SYS_accept, typed<on_accept>},
    {SYS_accept4, typed<on_accept>},
    {SYS_dup3, typed<on_dup>},
    {SYS_close_range, typed<on_readiness_change>},
    {SYS_shutdown, typed<on_readiness_change>},
    {SYS_epoll_ctl, typed<on_readiness_change>},
    {SYS_splice, typed<not_implemented>},
    {SYS_io_uring_setup, typed<not_implemented>},
#ifdef SYS_poll
    {SYS_poll, typed<on_poll>},
    {SYS_epoll_wait, typed<on_epoll_wait>},
    {SYS_select, typed<on_select>},
    {SYS_dup2, typed<on_dup>},
#endif
};

} // namespace

std::span<const rule> descriptor_rules() { return descriptor_table; }

file_identity identity_of(int fd) {
  struct stat status {};
  kernel(SYS_fstat, fd, &status);
  return {status.st_dev, status.st_ino};
}

file_identity identity_of(const char* path) {
  struct stat status {};
  kernel(SYS_newfstatat, AT_FDCWD, path, &status, 0);
  return {status.st_dev, status.st_ino};
}

bool is_ready(int fd, short events) {
  pollfd entry{fd, events, 0};
  timespec zero{};
  return kernel(SYS_ppoll, &entry, 1, &zero, nullptr, 0) != 0;
}

} // namespace troupe::preload
