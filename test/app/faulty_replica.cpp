// A toy replica for testing the simulator, on all three transports. It does not use Raft: the lowest ID is
// the leader, replicates each put and replies once a majority has it. The simulator dictates the arguments,
// so the executable's name selects the injected fault, such as `replica-crashes`. The less obvious faults:
// - floods-stdout: prints more than a pipe holds
// - closes-stdout: keeps running without its output
// - never-reads: the highest ID never reads its socket
// - clears-store: clears the store after every 20 puts
// - extra-hello: sends a hello even on a Unix socket
// - spoofs-source: sends messages with a peer's ID as the source
// - no-replication: acknowledges puts without replicating them
// - broadcast-storm: responds to every message with a broadcast
// - ignores-sigterm: also forks a child that ignores it
// - conflicting-reply: follows each ok with a redirect

#include <algorithm>
#include <arpa/inet.h>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <fcntl.h>
#include <map>
#include <poll.h>
#include <rapidjson/document.h>
#include <rapidjson/stringbuffer.h>
#include <rapidjson/writer.h>
#include <string>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>
#include <vector>

namespace {

using fields = std::vector<std::pair<const char*, std::string>>;

constexpr int heartbeat_interval_ms = 100;
constexpr int election_timeout_ms = 400;

long long now_ms() {
  using namespace std::chrono;
  return duration_cast<milliseconds>(steady_clock::now().time_since_epoch()).count();
}

/// Created when a replica receives a hello.
constexpr const char* hello_marker_file = "hello-received";

bool is_socket(const char* path) {
  struct stat found {};
  return stat(path, &found) == 0 && S_ISSOCK(found.st_mode);
}

/// Connection to the simulator.
class connection {
 public:
  /// @param endpoint  a UDP port or the path of a Unix socket
  explicit connection(const char* endpoint) {
    if (is_socket(endpoint))
      connect_unix(endpoint);
    else
      connect_udp(static_cast<std::uint16_t>(std::stoi(endpoint)));
  }

  bool is_datagram() const { return type_ == SOCK_DGRAM; }
  int descriptor() const { return socket_; }

  void send(std::string bytes) const {
    if (type_ == SOCK_STREAM)
      bytes += '\n';
    ::send(socket_, bytes.data(), bytes.size(), MSG_NOSIGNAL);
  }
  /// Reads once. Assumes that messages contain no newlines.
  template <class OnMessage>
  void receive(OnMessage on_message) {
    std::vector<char> buffer(1 << 16);
    const auto bytes_read = recv(socket_, buffer.data(), buffer.size(), 0);
    if (bytes_read <= 0 && !is_datagram())
      std::exit(0); // the simulator is gone
    partial_line_.append(buffer.data(), static_cast<std::size_t>(std::max<ssize_t>(bytes_read, 0)));
    if (type_ != SOCK_STREAM)
      partial_line_ += '\n';
    for (auto end = partial_line_.find('\n'); end != std::string::npos; end = partial_line_.find('\n')) {
      on_message(partial_line_.substr(0, end));
      partial_line_.erase(0, end + 1);
    }
  }

 private:
  void connect_unix(const char* path) {
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    std::strncpy(address.sun_path, path, sizeof address.sun_path - 1);
    for (const int type : {SOCK_SEQPACKET, SOCK_STREAM}) {
      type_ = type;
      socket_ = socket(AF_UNIX, type, 0);
      if (connect(socket_, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0)
        return;
    }
    std::exit(4);
  }
  void connect_udp(std::uint16_t port) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socket_ = socket(AF_INET, SOCK_DGRAM, 0);
    if (bind(socket_, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0)
      std::exit(4);
    address.sin_port = htons(port);
    if (connect(socket_, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0)
      std::exit(4);
  }

  int type_ = SOCK_DGRAM;
  int socket_ = -1;
  std::string partial_line_;
};

bool is_highest(const std::string& id, const std::vector<std::string>& peers) {
  return std::all_of(peers.begin(), peers.end(), [&](const auto& peer) { return peer < id; });
}

class replica {
 public:
  replica(std::string fault, const char* endpoint, std::string id, std::vector<std::string> peers)
      : fault_(std::move(fault)), id_(std::move(id)), peers_(std::move(peers)), leader_(id_),
        simulator_(endpoint) {
    for (const auto& peer : peers_)
      leader_ = std::min(leader_, peer);
    const bool sends_hello = simulator_.is_datagram() || fault_ == "extra-hello";
    if (sends_hello && !(fault_ == "no-hello" && is_highest(id_, peers_)))
      send("FFFF", "hello", {});
    if (fault_ == "ignores-sigterm")
      ignore_sigterm();
    if (fault_ == "floods-stdout")
      for (int i = 0; i < 4000; ++i) // more than a pipe holds
        std::printf("line %d of far too many\n", i);
    std::printf("started as %d\n", getpid());
    std::fflush(stdout);
    if (fault_ == "closes-stdout")
      close(STDOUT_FILENO);
  }

  [[noreturn]] void run() {
    for (;;) {
      pollfd file{simulator_.descriptor(), POLLIN, 0};
      while (fault_ == "never-reads" && is_highest(id_, peers_))
        pause();
      if (poll(&file, 1, fault_ == "no-replication" ? heartbeat_interval_ms / 2 : -1) > 0)
        simulator_.receive([this](const std::string& text) {
          rapidjson::Document message;
          message.Parse(text);
          if (message.IsObject())
            receive(message);
        });
      if (fault_ == "no-replication")
        tick();
    }
  }

 private:
  void receive(const rapidjson::Document& message) {
    const std::string type = message["type"].GetString();
    const std::string from = message["src"].GetString();
    if (fault_ == "silent" || (fault_ == "no-reply" && (type == "get" || type == "put")))
      return;
    if (fault_ == "broadcast-storm")
      send("FFFF", "noise", {});
    if (type == "hello")
      close(open(hello_marker_file, O_CREAT | O_WRONLY, 0600));
    if (type == "heartbeat") {
      leader_ = from;
      last_heartbeat_ = now_ms();
    } else if (type == "copy") {
      store_[message["key"].GetString()] = message["value"].GetString();
      send(from, "copied", {{"MID", message["MID"].GetString()}});
    } else if (type == "copied") {
      on_ack(message["MID"].GetString());
    } else if (type == "get" || type == "put") {
      on_request(message, from, type == "put");
    }
  }

  void on_request(const rapidjson::Document& message, const std::string& client, bool is_put) {
    const std::string mid = message["MID"].GetString();
    const std::string key = message["key"].GetString();
    if (fault_ == "crashes" && ++requests_ == 10)
      std::exit(3);
    if (fault_ == "redirect-loop")
      return send(client, "redirect", {{"MID", mid}}, peers_.front());
    if (fault_ == "fails" && ++requests_ % 3 == 0)
      return send(client, "fail", {{"MID", mid}});
    if (leader_ != id_)
      return send(client, "redirect", {{"MID", mid}});
    if (!is_put)
      return reply(client, mid, {{"value", store_[key] + (fault_ == "wrong-value" ? "x" : "")}});
    if (fault_ == "no-replication") {
      store_[key] = message["value"].GetString();
      return reply(client, mid, {});
    }
    pending_[mid] = {client, key, message["value"].GetString(), 0};
    if (fault_ == "oversized-message") // exceeds the read size of the Unix socket simulators
      send("FFFF", "noise", {{"text", std::string(40'000, 'x')}});
    send("FFFF", "copy", {{"MID", mid}, {"key", key}, {"value", message["value"].GetString()}});
  }

  void on_ack(const std::string& mid) {
    const auto found = pending_.find(mid);
    if (found == pending_.end() || ++found->second.acks < (peers_.size() + 1) / 2)
      return;
    store_[found->second.key] = found->second.value;
    reply(found->second.client, mid, {});
    pending_.erase(found);
    if (fault_ == "clears-store" && ++stored_ % 20 == 0)
      store_.clear();
  }

  void reply(const std::string& client, const std::string& mid, fields extra) {
    extra.emplace_back("MID", fault_ == "wrong-mid" ? "no such MID" : mid);
    send(client, "ok", extra);
    if (fault_ == "duplicate-reply")
      send(client, "ok", extra);
    if (fault_ == "conflicting-reply") {
      send(client, "redirect", {{"MID", mid}});
    }
    if (fault_ == "invalid-json")
      transmit("{\"src\": \"0000\", nonsense");
    if (fault_ == "spoofs-source")
      transmit(R"({"src":")" + peers_.front() + R"(","dst":"FFFF","leader":"FFFF","type":"lie"})");
  }

  /// Minimal failover for the "no-replication" fault: a follower takes over when heartbeats time out.
  void tick() {
    const auto now = now_ms();
    if (leader_ == id_ && now - last_heartbeat_ >= heartbeat_interval_ms) {
      last_heartbeat_ = now;
      send("FFFF", "heartbeat", {});
    }
    const auto rank = static_cast<long long>(std::strtol(id_.c_str(), nullptr, 16)) + 1;
    if (leader_ != id_ && now - last_heartbeat_ > election_timeout_ms * rank)
      leader_ = id_;
  }

  /// Also forks a child that ignores SIGTERM.
  void ignore_sigterm() {
    std::signal(SIGTERM, SIG_IGN);
    if (fork() == 0)
      for (;;)
        pause();
  }

  void send(const std::string& to, const char* type, const fields& extra, const std::string& leader = "") {
    rapidjson::StringBuffer buffer;
    rapidjson::Writer<rapidjson::StringBuffer> writer(buffer);
    const std::string hint = !leader.empty() ? leader : std::strcmp(type, "hello") == 0 ? "FFFF" : leader_;
    writer.StartObject();
    const fields head{{"src", id_}, {"dst", to}, {"leader", hint}, {"type", type}};
    for (const auto* list : {&head, &extra})
      for (const auto& [name, value] : *list) {
        writer.Key(name);
        writer.String(value);
      }
    writer.EndObject();
    transmit(buffer.GetString());
  }

  void transmit(const std::string& bytes) const { simulator_.send(bytes); }

  struct put {
    std::string client, key, value;
    std::size_t acks = 0;
  };

  std::string fault_;
  std::string id_;
  std::vector<std::string> peers_;
  std::string leader_;
  connection simulator_;
  std::map<std::string, std::string> store_;
  std::map<std::string, put> pending_;
  int requests_ = 0;
  int stored_ = 0;
  long long last_heartbeat_ = now_ms();
};

} // namespace

int main(int argc, char** argv) {
  if (argc < 4)
    return 2;
  const std::string name = argv[0];
  const auto dash = name.rfind("replica-");
  const auto fault = dash == name.npos ? "none" : name.substr(dash + 8);
  const int self = is_socket(argv[1]) ? 1 : 2; // a Unix socket is named after its replica
  const std::vector<std::string> peers(argv + self + 1, argv + argc);
  if (self == 1 && is_highest(argv[self], peers)) {
    while (fault == "no-hello")
      pause();
    while (fault == "extra-hello" && access(hello_marker_file, F_OK) != 0)
      usleep(1000);
  }
  replica(fault, argv[1], argv[self], peers).run();
}
