#include "test/bench/process_cluster.hpp"

#include <algorithm>
#include <csignal>
#include <filesystem>
#include <iterator>
#include <poll.h>

namespace troupe::bench {

namespace {

namespace fs = std::filesystem;

std::vector<std::string> command_line(const process_cluster_config& setup, replica_id id,
                                      std::uint16_t port) {
  std::vector<std::string> args{setup.executable, "--log-level", setup.log_level};
  if (!setup.data.empty())
    args.insert(args.end(), {"--data", (fs::path(setup.data) / to_string(id)).string()});
  args.insert(args.end(), setup.options.begin(), setup.options.end());
  args.push_back(std::to_string(port));
  args.push_back(to_string(id));
  for (std::uint16_t peer = 0; peer < setup.replicas; ++peer)
    if (replica_id{peer} != id)
      args.push_back(to_string(replica_id{peer}));
  return args;
}

} // namespace

std::string default_replica_path() {
  std::error_code ignored;
  return (fs::read_symlink("/proc/self/exe", ignored).parent_path() / "troupe-replica").string();
}

process_cluster::process_cluster(const process_cluster_config& setup, const sim::watchdog& watchdog) {
  for (std::uint16_t i = 0; i < setup.replicas; ++i) {
    const replica_id id{i};
    processes_[id] = std::make_unique<sim::child_process>(command_line(setup, id, socket_.port()), watchdog);
    ports_[id] = 0;
  }
}

bool process_cluster::all_connected() const {
  return std::all_of(ports_.begin(), ports_.end(), [](const auto& entry) { return entry.second != 0; });
}

replica_id process_cluster::pick(std::size_t number) const {
  return std::next(ports_.begin(), static_cast<std::ptrdiff_t>(number % ports_.size()))->first;
}

void process_cluster::send_request(const json::request_header& header, const command& request) {
  socket_.send(ports_[header.replica], json::write_request(header, request));
}

void process_cluster::poll(int wait_ms, const reply_sink& on_reply) {
  pollfd ready{socket_.descriptor(), POLLIN, 0};
  ::poll(&ready, 1, wait_ms);
  while (const auto datagram = socket_.receive()) {
    std::string error;
    const auto envelope = json::parse_envelope(datagram->bytes, error);
    if (!envelope)
      continue;
    ports_[envelope->src] = datagram->port;
    if (envelope->dst == no_replica || ports_.contains(envelope->dst)) {
      forward(*envelope, datagram->bytes);
    } else {
      leader_ = ports_.contains(envelope->leader) ? envelope->leader : no_replica;
      on_reply(*envelope);
    }
  }
}

void process_cluster::forward(const json::envelope& envelope, std::string_view bytes) {
  if (envelope.kind == json::message_kind::hello)
    return;
  for (const auto& [id, port] : ports_) {
    const bool is_partitioned = isolated_ != no_replica && (isolated_ == id || isolated_ == envelope.src);
    if (id == envelope.src || (envelope.dst != id && envelope.dst != no_replica) || port == 0 ||
        is_partitioned)
      continue;
    if (peer_message_sink_)
      peer_message_sink_(envelope);
    socket_.send(port, bytes);
  }
}

void process_cluster::kill(replica_id id) { processes_.at(id)->signal(SIGKILL); }

void process_cluster::read_output(const line_sink& on_line) {
  for (const auto& [id, process] : processes_)
    process->read_output([&on_line, source = id](const std::string& line) { on_line(source, line); });
}

} // namespace troupe::bench
