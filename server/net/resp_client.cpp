#include "server/net/resp_client.hpp"

#include "actors/net/connection_race.hpp"
#include "protocol/cluster/host_port.hpp"
#include "server/resp/wire/command_encoder.hpp"

#include <fmt/format.h>

#include <stdexcept>
#include <utility>

namespace troupe::net {

namespace {

constexpr std::size_t read_chunk_bytes = 64 << 10;

/// Blocks until one of the host's addresses accepts a connection. Throws with the last error if none does.
asio::ip::tcp::socket connect_to_any(const resp_client& client, asio::io_context& io,
                                     const host_port& address, std::chrono::milliseconds timeout) {
  boost::system::error_code error;
  const auto found = asio::ip::tcp::resolver(io).resolve(address.host, std::to_string(address.port),
                                                         asio::ip::tcp::resolver::numeric_service, error);
  if (found.empty())
    client.fail(error.message());
  // The handler outlives this call if another client of the io_context throws.
  const auto outcome = std::make_shared<std::optional<connection_race::result>>();
  std::make_shared<connection_race>(io, std::vector<connection_race::endpoint>(found.begin(), found.end()),
                                    timeout)
      ->start([outcome](connection_race::result result) { outcome->emplace(std::move(result)); });
  while (!*outcome)
    if (io.run_one() == 0)
      client.fail("the event loop has stopped");
  auto& result = **outcome;
  if (result.socket)
    return std::move(*result.socket);
  error = result.failures.back().second;
  client.fail(error == asio::error::timed_out ? "connection timed out" : error.message());
}

} // namespace

resp_client::resp_client(std::string address, const credentials& login, client_timeouts timeouts,
                         asio::io_context* shared_io)
    : address_(std::move(address)), timeouts_(timeouts), io_(shared_io ? *shared_io : own_io_.emplace()),
      work_(io_.get_executor()) {
  connect(login.tls);
  may_be_wrong_port_ = login.tls == nullptr;
  arg_list auth{"AUTH", login.password};
  if (!login.user.empty())
    auth.insert(auth.begin() + 1, login.user);
  // Without a password, PING detects whether the server requires one.
  if (const auto reply = call(login.password.empty() ? arg_list{"PING"} : auth); reply.is_error())
    fail(reply.text.starts_with("NOAUTH") ? reply.text + " No password was given for this server: see --help"
                                          : reply.text);
  may_be_wrong_port_ = false;
}

void resp_client::fail(std::string_view reason) const {
  throw std::runtime_error(fmt::format("{}: {}", address_, reason));
}

void resp_client::check(const boost::system::error_code& error) const {
  if (error)
    fail(error.message());
}

void resp_client::connect(asio::ssl::context* tls) {
  const auto address = parse_host_port(address_);
  if (!address)
    fail(fmt::format("expected {}", host_port_syntax));
  if (address->port == 0)
    fail("missing port: expected HOST:PORT");
  auto socket = connect_to_any(*this, io_, *address, timeouts_.connect);
  socket.set_option(asio::ip::tcp::no_delay(true));
  if (tls == nullptr) {
    stream_ = make_plain_stream(std::move(socket));
    return;
  }
  boost::system::error_code error;
  connect_tls_to_host(std::move(socket), *tls, address->host,
                      [this, &error](std::unique_ptr<stream> established, boost::system::error_code result) {
                        stream_ = std::move(established);
                        error = result;
                      });
  while (!stream_ && !error)
    wait();
  if (error)
    fail(fmt::format("TLS: {}", error.message()));
}

void resp_client::call(const std::vector<arg_list>& commands, std::function<void(reply_list)> on_done,
                       std::size_t max_reply_bytes) {
  for (const auto& command : commands)
    resp::append_command(unsent_, command);
  pending_.push_back({commands.size(), max_reply_bytes, std::move(on_done), {}});
  write();
  read();
}

resp_client::reply_list resp_client::call_all(const std::vector<arg_list>& commands,
                                              std::size_t max_reply_bytes) {
  reply_list replies;
  if (!commands.empty())
    call(
        commands, [&replies](reply_list received) { replies = std::move(received); }, max_reply_bytes);
  while (has_pending())
    wait();
  return replies;
}

void resp_client::wait() {
  if (io_.run_one_for(timeouts_.reply) == 0)
    fail(fmt::format("no reply within {} seconds", timeouts_.reply.count()));
}

void resp_client::send(const arg_list& command) {
  resp::append_command(unsent_, command);
  write();
}

std::string resp_client::receive(std::chrono::milliseconds timeout) {
  if (!is_reading_ && input_.empty())
    start_read();
  const auto deadline = std::chrono::steady_clock::now() + timeout;
  while (is_reading_ && io_.run_one_until(deadline) > 0) {
  }
  return is_reading_ ? std::string() : std::exchange(input_, {});
}

void resp_client::write() {
  if (is_writing_ || unsent_.empty())
    return;
  is_writing_ = true;
  sending_.clear();
  std::swap(sending_, unsent_);
  stream_->write_all(asio::buffer(sending_), [this](boost::system::error_code error, std::size_t) {
    check(error);
    is_writing_ = false;
    write();
  });
}

void resp_client::read() {
  if (!is_reading_ && !pending_.empty())
    start_read();
}

void resp_client::start_read() {
  is_reading_ = true;
  const auto buffered = input_.size();
  input_.resize(buffered + read_chunk_bytes);
  stream_->read_some(
      asio::buffer(input_.data() + buffered, read_chunk_bytes),
      [this, buffered](boost::system::error_code error, std::size_t bytes) {
        if (error == asio::error::eof && may_be_wrong_port_)
          fail("connection closed by the server: it may require TLS, or this is not a client port");
        if (error == asio::error::eof)
          fail("connection closed by the server");
        check(error);
        input_.resize(buffered + bytes);
        parse_replies();
        is_reading_ = false; // cleared last: a callback may send another command
        read();
      });
}

void resp_client::parse_replies() try {
  std::string_view rest = input_;
  while (!pending_.empty()) {
    auto& first = pending_.front();
    auto reply = parser_.parse(rest, first.max_reply_bytes);
    if (!reply)
      break;
    first.replies.push_back(std::move(*reply));
    if (first.replies.size() < first.commands)
      continue;
    auto done = std::move(first);
    pending_.pop_front();
    done.on_done(std::move(done.replies));
  }
  input_.erase(0, input_.size() - rest.size());
} catch (const malformed_reply& error) {
  fail(fmt::format("protocol error: {}", error.what()));
}

} // namespace troupe::net
