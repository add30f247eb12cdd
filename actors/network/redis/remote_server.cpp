#include "actors/network/redis/remote_server.hpp"

#include "store/reply.hpp"

#include <boost/asio/connect.hpp>
#include <fmt/format.h>

#include <stdexcept>

namespace troupe::net {

namespace {

constexpr std::size_t input_piece = 64 << 10;

void add_command(std::string& out, const remote_server::words& command) {
  fmt::format_to(std::back_inserter(out), "*{}\r\n", command.size());
  for (const auto& w : command) {
    fmt::format_to(std::back_inserter(out), "${}\r\n", w.size());
    out += w;
    out += "\r\n";
  }
}

/// Consumes one reply from the front of `text`. Precondition: the reply is complete.
answer read_answer(std::string_view& text) {
  const auto piece = *kv::next_piece(text);
  if (piece.is_null())
    return {};
  answer a{piece.kind, std::string(piece.kind == '*' ? "" : piece.text), {}};
  for (auto left = piece.elements(); left > 0; --left)
    a.elements.push_back(read_answer(text));
  return a;
}

} // namespace

remote_server::remote_server(asio::io_context& io, std::string address, const login& l,
                             client_timeouts timeouts)
    : address_(std::move(address)), timeouts_(timeouts), io_(io), work_(io.get_executor()) {
  connect(l.tls);
  words greeting{"AUTH", l.password};
  if (!l.user.empty())
    greeting.insert(greeting.begin() + 1, l.user);
  // Without a password, PING detects whether the server requires one.
  if (const auto heard = ask(l.password.empty() ? words{"PING"} : greeting); heard.is_error())
    fail(heard.text);
}

void remote_server::fail(std::string_view why) const {
  throw std::runtime_error(fmt::format("{}: {}", address_, why));
}

void remote_server::check(const boost::system::error_code& error) const {
  if (error)
    fail(error.message());
}

void remote_server::connect(asio::ssl::context* tls) {
  const std::string_view address = address_;
  const auto colon = address.rfind(':');
  if (colon == std::string_view::npos)
    fail("missing port: expected HOST:PORT");
  auto host = address.substr(0, colon);
  if (host.starts_with('[') && host.ends_with(']'))
    host = host.substr(1, host.size() - 2);
  boost::system::error_code error;
  const auto found = asio::ip::tcp::resolver(io_).resolve(host, address.substr(colon + 1), error);
  check(error);
  asio::ip::tcp::socket socket(io_);
  error = asio::error::would_block;
  asio::async_connect(socket, found, [&error](boost::system::error_code e, const auto&) { error = e; });
  while (error == asio::error::would_block)
    if (io_.run_one_for(timeouts_.connect) == 0)
      fail("connection timed out");
  check(error);
  socket.set_option(asio::ip::tcp::no_delay(true));
  if (tls == nullptr) {
    stream_ = in_the_clear(std::move(socket));
    return;
  }
  connect_tls_to_host(std::move(socket), *tls, std::string(host),
                      [this, &error](std::unique_ptr<stream> s, boost::system::error_code e) {
                        stream_ = std::move(s);
                        error = e;
                      });
  while (!stream_ && !error)
    wait();
  if (error)
    fail(fmt::format("TLS: {}", error.message()));
}

void remote_server::ask(const std::vector<words>& commands, std::function<void(answers)> then) {
  for (const auto& c : commands)
    add_command(unsent_, c);
  waiting_.push_back({commands.size(), std::move(then), {}});
  write();
  read();
}

answer remote_server::ask(const words& command) {
  answers heard;
  ask(std::vector<words>{command}, [&heard](answers a) { heard = std::move(a); });
  while (heard.empty())
    wait();
  return std::move(heard.front());
}

void remote_server::wait() {
  if (io_.run_one_for(timeouts_.reply) == 0)
    fail(fmt::format("no reply within {} seconds", timeouts_.reply.count()));
}

void remote_server::write() {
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

void remote_server::read() {
  if (is_reading_ || waiting_.empty())
    return;
  is_reading_ = true;
  const auto kept = input_.size();
  input_.resize(kept + input_piece);
  stream_->read_some(asio::buffer(input_.data() + kept, input_piece),
                     [this, kept](boost::system::error_code error, std::size_t bytes) {
                       if (error == asio::error::eof)
                         fail("connection closed by the server");
                       check(error);
                       input_.resize(kept + bytes);
                       hear();
                       is_reading_ = false; // cleared last: a callback may send another command
                       read();
                     });
}

void remote_server::hear() {
  std::string_view rest = input_;
  if (std::string_view("+-:$*").find(rest.front()) == std::string_view::npos)
    fail("protocol error: the reply is not valid RESP");
  while (!waiting_.empty()) {
    auto whole = kv::next_answer(rest);
    if (whole.empty())
      break;
    auto& first = waiting_.front();
    first.heard.push_back(read_answer(whole));
    if (first.heard.size() < first.commands)
      continue;
    auto done = std::move(first);
    waiting_.pop_front();
    done.then(std::move(done.heard));
  }
  input_.erase(0, input_.size() - rest.size());
}

} // namespace troupe::net
