#include "test/support/replica_processes.hpp"

#include <csignal>
#include <poll.h>
#include <stdexcept>

namespace troupe::test {

replica_processes::replica_processes(config setup, const sim::watchdog& watchdog)
    : setup_(std::move(setup)), watchdog_(watchdog) {
  for (replica_id id{0}; is_replica(id); ++id.value)
    start(id);
}

void replica_processes::start(replica_id id) {
  std::vector<std::string> args{setup_.executable, "--log-level", "error"};
  if (!setup_.data.empty())
    args.insert(args.end(), {"--data", setup_.data + '/' + to_string(id)});
  args.insert(args.end(), setup_.options.begin(), setup_.options.end());
  args.insert(args.end(), {std::to_string(socket_.port()), to_string(id)});
  for (replica_id peer{0}; is_replica(peer); ++peer.value)
    if (peer != id)
      args.push_back(to_string(peer));
  processes_.try_emplace(id, args, watchdog_);
}

void replica_processes::kill(const std::vector<replica_id>& victims) {
  for (const auto id : victims)
    processes_.at(id).signal(SIGKILL);
  for (const auto id : victims) {
    processes_.erase(id);
    ports_.erase(id);
  }
}

std::vector<replica_id> replica_processes::connected() const {
  std::vector<replica_id> ids;
  for (const auto& [id, port] : ports_)
    ids.push_back(id);
  return ids;
}

void replica_processes::require_no_exit() const {
  for (const auto& [id, child] : processes_)
    if (const auto description = child.exit_description())
      throw std::runtime_error(to_string(id) + ": " + *description);
}

void replica_processes::send_request(const json::request_header& header, const command& request) {
  socket_.send(ports_.at(header.replica), json::write_request(header, request));
}

void replica_processes::poll(int wait_ms, const reply_sink& on_reply) {
  pollfd ready{socket_.descriptor(), POLLIN, 0};
  ::poll(&ready, 1, wait_ms);
  while (const auto datagram = socket_.receive()) {
    std::string error;
    const auto envelope = json::parse_envelope(datagram->bytes, error);
    if (!envelope || !is_replica(envelope->src))
      throw std::runtime_error("a replica has sent a malformed message: " + std::string(datagram->bytes));
    if (!processes_.contains(envelope->src)) // sent before it was killed
      continue;
    ports_[envelope->src] = datagram->port;
    if (envelope->dst != no_replica && !is_replica(envelope->dst))
      on_reply(*envelope);
    else if (envelope->kind != json::message_kind::hello)
      for (const auto& [id, port] : ports_)
        if (id != envelope->src && (envelope->dst == id || envelope->dst == no_replica))
          socket_.send(port, datagram->bytes);
  }
}

} // namespace troupe::test
