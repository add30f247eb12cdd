#include "server/test/resp/node_fixture.hpp"

#include <algorithm>

namespace troupe::test {

namespace {

resp::monotonic_micros to_micros(instant time) {
  return std::chrono::duration_cast<resp::monotonic_micros>(time.since_start);
}

} // namespace

node_fixture::node_fixture(const router_setup& setup)
    : router_fixture(setup),
      frontend_({.topology = setup.topology}, sockets_, std::bind_front(&node_fixture::send_to_router, this),
                to_micros(now()), unix_time(), script()) {
  start();
  while (last_client_ < third)
    connect();
}

node_fixture::client node_fixture::connect() {
  on_socket_event(resp::socket_opened{++last_client_, "127.0.0.1:50000", "127.0.0.1:6379"});
  return last_client_;
}

void node_fixture::receive(client from, std::string bytes, bool is_at_end) {
  receive_later(from, std::move(bytes), is_at_end)();
}

std::function<void()> node_fixture::receive_later(client from, std::string bytes, bool is_at_end) {
  sockets_.arrived[from] += bytes.size();
  if (is_at_end)
    sockets_.gone.insert(from);
  return [this, input = resp::socket_read{from, std::move(bytes), is_at_end}]() mutable {
    sockets_.reading.erase(input.client);
    on_socket_event(std::move(input));
  };
}

std::string node_fixture::send(client from, std::string commands) {
  std::replace(commands.begin(), commands.end(), ';', '\n');
  receive(from, commands + '\n');
  return read(from);
}

std::string node_fixture::read(client from) {
  const auto bytes = read_bytes(from);
  std::string replies;
  for (std::string_view rest = bytes; !rest.empty();)
    replies += (replies.empty() ? "" : "; ") + format_reply(store::next_reply(rest));
  return replies;
}

void node_fixture::resume_reading(client id) {
  sockets_.stalled.erase(id);
  on_socket_event(resp::socket_written{id});
}

void node_fixture::drain() {
  frontend_.begin_drain();
  flush();
  run_until_idle();
}

// ---- in place of the client network actor

void node_fixture::on_socket_event(resp::socket_event event) {
  frontend_.on_socket_event(event);
  flush();
  run_until_idle();
}

void node_fixture::flush() {
  frontend_.flush();
  frontend_.after_pop_writes(to_micros(now()) + write_time);
}

void node_fixture::send_to_router(resp::request_batch batch) {
  if (on_requests)
    on_requests(batch);
  post(std::move(batch));
}

void node_fixture::on_local_effects(router::effects& effects) {
  if (effects.status)
    server().node().set_status(std::move(effects.status));
  if (effects.responses)
    frontend_.on_responses(*effects.responses);
  flush();
}

void node_fixture::on_time_passed() {
  frontend_.update_time(to_micros(now()));
  flush();
}

} // namespace troupe::test
