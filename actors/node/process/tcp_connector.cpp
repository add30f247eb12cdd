#include "actors/node/process/tcp_connector.hpp"

#include "actors/net/descriptors.hpp"
#include "actors/net/framed_connection.hpp"

#include <fmt/format.h>

namespace troupe::actors {

namespace {

/// The buffers keep room for a full append, because allocating one of that size costs more than sending it.
constexpr net::framing_options peer_framing{
    .kept_read_buffer_bytes = 2 << 20, .write_buffer_bytes = 4 << 20, .writes_inline = true};

} // namespace

class tcp_connector::tcp_connection final : public connection, public net::framed_connection<tcp_connection> {
 public:
  tcp_connection(tcp_connector& owner, std::unique_ptr<net::stream> established)
      : framed_connection(std::move(established), peer_framing), owner_(owner) {
    boost::system::error_code ignored; // the first read reports it
    remote_host_ = stream_->socket().remote_endpoint(ignored).address().to_string();
  }
  using framed_connection::flush;
  using framed_connection::read;

  std::size_t send(const frames::frame& message) override {
    if (std::exchange(is_delayed_, false) || send_queue_.empty())
      owner_.unflushed_.push_back(shared_from_this());
    return queue(message);
  }
  std::size_t send_with_next(const frames::frame& message) override {
    if (send_queue_.empty()) {
      is_delayed_ = true;
      owner_.flush_later(shared_from_this());
    }
    return queue(message);
  }
  std::size_t queued_bytes() const override { return framed_connection::queued_bytes(); }
  void close() override {
    is_closed_ = true;
    std::string().swap(send_queue_);
    stream_->close();
  }
  void abort() override {
    reset_socket();
    close();
  }
  std::string remote_host() const override { return remote_host_; }
  std::optional<std::string> certificate_name() const override { return stream_->peer_common_name(); }

 private:
  friend framed_connection;

  std::size_t queue(const frames::frame& message) {
    const auto before = send_queue_.size();
    frames::encode(send_queue_, message);
    return send_queue_.size() - before;
  }

  bool on_read(boost::system::error_code error, std::size_t bytes) {
    if (is_closed_)
      return false;
    std::vector<frames::frame> received;
    while (auto next = frames_.next(max_frame_bytes, frames::decode))
      received.push_back(std::move(*next));
    owner_.peers_->on_read(*this, std::move(received), bytes, frames_.unread_bytes());
    if (!is_closed_ && (error || !frames_.error().empty()))
      owner_.peers_->on_closed(*this, frames_.error());
    return !is_closed_;
  }
  void on_written(boost::system::error_code error, std::size_t) {
    if (error)
      stream_->close(); // the pending read fails too, and reports it
    else
      flush();
  }

  tcp_connector& owner_;
  std::string remote_host_;
  bool is_closed_ = false;
  bool is_delayed_ = false; ///< the queued frames wait for the next one
};

tcp_connector::tcp_connector(asio::io_context& io, const std::vector<host_port>& listen_at,
                             asio::ssl::context* tls, callbacks notify)
    : io_(io), tls_(tls), resolver_(io), delay_(io), handshakes_(std::move(notify.log)),
      on_shortage_(std::move(notify.on_shortage)) {
  for (const auto& address : listen_at)
    try {
      listeners_.emplace_back(
          io, address.host, address.port,
          [this](asio::ip::tcp::socket socket) { on_accept(std::move(socket)); },
          [this](boost::system::error_code error) {
            on_shortage_("cannot accept a connection: " + error.message());
          });
    } catch (const boost::system::system_error& error) {
      if (listeners_.empty() || !net::lacks_ipv6(address.host, error.code()))
        throw std::runtime_error(
            fmt::format("cannot listen at {}: {}", to_string(address), error.code().message()));
    }
}

tcp_connector::~tcp_connector() = default;

void tcp_connector::close() {
  peers_ = nullptr;
  listeners_.clear();
  unflushed_.clear();
  delayed_.clear();
  delay_.cancel();
  for (const auto& attempt : std::exchange(dialers_, {}))
    attempt->cancel();
  while (handshakes_.size() > 0)
    handshakes_.evict_oldest();
}

void tcp_connector::dial(const endpoint& peer, const dial_hints& hints) {
  const auto attempt =
      std::make_shared<net::dialer>(io_, tls_,
                                    net::dialer::target{.address = parse_host_port(peer.address).value(),
                                                        .name = tls_ ? peer.name : "",
                                                        .skip = hints.failures,
                                                        .hint = hints.last_host,
                                                        .accept_timeout = peer_connections::peer_timeout});
  const auto position = dialers_.insert(dialers_.end(), attempt);
  attempt->start(resolver_,
                 [this, peer, position](std::unique_ptr<net::stream> established, const std::string& error) {
                   const auto finished = std::move(*position); // it is still running
                   dialers_.erase(position);
                   if (established)
                     return peers_->on_dialed(peer, start_connection(std::move(established)));
                   check_for_shortage(peer);
                   peers_->on_dial_failed(peer, error);
                 });
}

/// The error of a dial may not show a shortage: the C library then says that it does not know the host.
void tcp_connector::check_for_shortage(const endpoint& peer) {
  asio::ip::tcp::socket probe(io_);
  if (const auto error = net::open_private(probe, asio::ip::tcp::v4()))
    on_shortage_(fmt::format("cannot connect to {}: {}", peer.name, error.message()));
}

void tcp_connector::flush() {
  for (const auto& open : unflushed_)
    open->flush();
  unflushed_.clear();
}

/// One timer serves all connections, and is not stopped if their frames leave earlier.
void tcp_connector::flush_later(std::shared_ptr<tcp_connection> open) {
  if (delayed_.empty()) {
    delay_.expires_after(std::chrono::milliseconds(1));
    delay_.async_wait([this](boost::system::error_code cancelled) {
      if (!cancelled)
        for (const auto& due : std::exchange(delayed_, {}))
          due->flush();
    });
  }
  if (!std::ranges::contains(delayed_, open))
    delayed_.push_back(std::move(open));
}

void tcp_connector::on_accept(asio::ip::tcp::socket socket) {
  const auto add = [this](std::unique_ptr<net::stream> established) {
    if (peers_)
      peers_->on_accepted(start_connection(std::move(established)));
  };
  handshakes_.start_peer(std::move(socket), tls_, add);
}

std::shared_ptr<tcp_connector::tcp_connection>
tcp_connector::start_connection(std::unique_ptr<net::stream> established) {
  net::enable_keepalive(established->socket(), peer_connections::peer_timeout);
  auto open = std::make_shared<tcp_connection>(*this, std::move(established));
  open->read();
  return open;
}

} // namespace troupe::actors
