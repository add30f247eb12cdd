#pragma once
// One request to a peer port and its response, on a connection of their own.

#include "actors/net/dialer.hpp"
#include "actors/net/framed_connection.hpp"
#include "server/peer/frames.hpp"

namespace troupe::peer {

class peer_exchange : public net::framed_connection<peer_exchange> {
 public:
  template <class Response>
  using result = std::variant<Response, std::string>; ///< the response, or a description of the failure

  /// @param timeout  for the whole exchange, including the lookup
  peer_exchange(asio::io_context& io, net::resolver& names, std::shared_ptr<net::dialer> connector,
                std::chrono::seconds timeout)
      : names_(names), dialer_(std::move(connector)), deadline_timer_(io, timeout) {}

  /// @param on_done  called once, from the io_context, unless `cancel` comes first
  void send(const frame& request, std::function<void(result<frame>)> on_done);
  /// Like `send`, but any other reply than a `Response` is a failure.
  template <class Response>
  void start(const frame& request, std::function<void(result<Response>)> on_done) {
    send(request, [done = std::move(on_done)](result<frame> outcome) {
      auto* const reply = std::get_if<frame>(&outcome);
      if (auto* const response = reply ? std::get_if<Response>(reply) : nullptr)
        return done(std::move(*response));
      if (const auto* const rejected = reply ? std::get_if<rejection>(reply) : nullptr)
        return done("rejected: " + rejected->reason);
      done(reply ? std::string("unexpected response") : std::get<std::string>(std::move(outcome)));
    });
  }
  void cancel();
  bool has_reached_listener() const { return stream_ || dialer_->is_handshaking(); }
  /// Whether it has timed out on an open connection, as with a process that is paused. Only for `on_done`.
  bool is_unanswered() const {
    return has_reached_listener() && deadline_timer_.expiry() <= std::chrono::steady_clock::now();
  }
  /// After a failure: whether a node that is paused or cut off could still be at the address.
  bool met_silence() const { return has_timed_out_ || dialer_->met_silence(); }
  /// After a reply: whether such a node could be at an earlier address of the same name.
  bool has_passed_over_address() const { return dialer_->has_passed_over_address(); }
  /// Keeps the connection open. Only for `on_done`, after a reply that nothing follows.
  std::unique_ptr<net::stream> release_stream() { return std::move(stream_); }

 private:
  friend framed_connection;

  void on_written(boost::system::error_code error, std::size_t bytes);
  bool on_read(boost::system::error_code error, std::size_t bytes);
  void finish(result<frame> outcome);

  net::resolver& names_;
  std::shared_ptr<net::dialer> dialer_;
  std::function<void(result<frame>)> on_done_; ///< null once finished
  asio::steady_timer deadline_timer_;
  bool has_timed_out_ = false;
};

} // namespace troupe::peer
