#include "server/sim/redis_client.hpp"

namespace troupe::testkit {

redis_client::~redis_client() {
  sockets_.on_readable(id_, nullptr);
  sockets_.disconnect(id_);
}

std::size_t redis_client::send_bytes(std::string_view bytes) {
  output_ += bytes;
  return expected_++;
}

void redis_client::send_all(const std::vector<command>& requests) {
  for (const auto& next : requests)
    send(next);
}

void redis_client::send_transaction(const std::vector<command>& requests) {
  send({"MULTI"});
  send_all(requests);
  send({"EXEC"});
}

void redis_client::flush() {
  if (!output_.empty())
    sockets_.send(id_, std::exchange(output_, {}));
}

redis_client::awaiter redis_client::replies() {
  flush();
  return {*this};
}

bool redis_client::read() {
  input_ += sockets_.receive(id_);
  std::string_view rest = input_;
  while (replies_.size() < expected_) {
    const auto reply = store::next_reply(rest);
    if (reply.empty())
      break;
    replies_.emplace_back(reply);
  }
  input_.erase(0, input_.size() - rest.size());
  return replies_.size() == expected_ || !is_connected();
}

void redis_client::awaiter::await_suspend(std::coroutine_handle<> waiter) const {
  client.sockets_.on_readable(client.id_, [&reader = client, waiter] {
    if (!reader.read())
      return;
    reader.sockets_.on_readable(reader.id_, nullptr);
    waiter.resume();
  });
}

std::vector<std::string> redis_client::awaiter::await_resume() const {
  client.replies_.resize(std::exchange(client.expected_, 0));
  return std::exchange(client.replies_, {});
}

} // namespace troupe::testkit
