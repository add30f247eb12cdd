#include "actors/net/connection_race.hpp"

#include "actors/net/descriptors.hpp"

namespace troupe::net {

void connection_race::start(handler on_done) {
  on_done_ = std::move(on_done);
  start_next();
}

void connection_race::start_next() {
  constexpr std::chrono::milliseconds head_start(150);
  if (!on_done_ || attempts_.size() == endpoints_.size())
    return;
  auto& next = attempts_.emplace_back(
      attempt{endpoints_[attempts_.size()], asio::ip::tcp::socket(io_), asio::steady_timer(io_, timeout_)});
  next.deadline.async_wait([self = shared_from_this(), &next](boost::system::error_code cancelled) {
    boost::system::error_code ignored;
    if (!cancelled)
      next.socket.close(ignored);
  });
  open_private(next.socket, next.target.protocol()); // after a failure, Asio tries too, and reports why
  next.socket.async_connect(next.target, [self = shared_from_this(), &next](boost::system::error_code error) {
    const bool has_timed_out = error ? error == asio::error::operation_aborted : !next.socket.is_open();
    self->on_connect(next, has_timed_out ? make_error_code(asio::error::timed_out) : error);
  });
  next_timer_.expires_after(head_start);
  next_timer_.async_wait([self = shared_from_this()](boost::system::error_code cancelled) {
    if (!cancelled)
      self->start_next();
  });
}

void connection_race::on_connect(attempt& tried, boost::system::error_code error) {
  if (!on_done_)
    return;
  if (error) {
    result_.failures.emplace_back(tried.target, error);
    if (result_.failures.size() < endpoints_.size())
      return start_next();
  } else {
    result_.socket.emplace(std::move(tried.socket));
    result_.reached = tried.target;
  }
  const auto on_done = std::exchange(on_done_, nullptr);
  cancel();
  on_done(std::move(result_));
}

void connection_race::cancel() {
  on_done_ = nullptr;
  next_timer_.cancel();
  for (auto& started : attempts_) {
    boost::system::error_code ignored;
    started.deadline.cancel();
    started.socket.close(ignored);
  }
}

} // namespace troupe::net
