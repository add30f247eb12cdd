#pragma once
// The minimal subset of the simulator protocol that the latency baselines need. The replica with the lowest
// id is always the leader.

#include <algorithm>
#include <arpa/inet.h>
#include <cstdint>
#include <cstdlib>
#include <rapidjson/document.h>
#include <rapidjson/stringbuffer.h>
#include <rapidjson/writer.h>
#include <string>
#include <string_view>
#include <sys/socket.h>
#include <utility>
#include <vector>

namespace troupe::bench {

class baseline_transport {
 public:
  using members = std::vector<std::pair<std::string_view, std::string_view>>;

  /// Takes the simulator's arguments: port, id and peer ids. Exits the process on error.
  baseline_transport(int argc, char** argv) : socket_(::socket(AF_INET, SOCK_DGRAM, 0)) {
    if (argc < 3)
      std::exit(2);
    id_ = argv[2];
    peers_.assign(argv + 3, argv + argc);
    leader_ = id_;
    for (const auto& peer : peers_)
      leader_ = std::min(leader_, peer);
    sockaddr_in simulator{};
    simulator.sin_family = AF_INET;
    simulator.sin_port = htons(static_cast<std::uint16_t>(std::strtoul(argv[1], nullptr, 10)));
    simulator.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    if (::connect(socket_, reinterpret_cast<sockaddr*>(&simulator), sizeof simulator) != 0)
      std::exit(2);
    send("FFFF", "hello", {});
  }

  bool is_leader() const { return leader_ == id_; }
  /// The number of followers that form a majority with the leader.
  std::size_t required_acks() const { return (peers_.size() + 1) / 2; }
  const std::vector<std::string>& peers() const { return peers_; }

  /// Blocks until a datagram arrives. The result is NUL-terminated.
  std::string_view receive() {
    const auto size = ::recv(socket_, receive_buffer_.data(), receive_buffer_.size() - 1, 0);
    if (size <= 0)
      std::exit(1);
    receive_buffer_[static_cast<std::size_t>(size)] = '\0';
    return {receive_buffer_.data(), static_cast<std::size_t>(size)};
  }

  static std::string_view string_field(const rapidjson::Document& message, const char* name) {
    const auto found = message.FindMember(name);
    return found == message.MemberEnd() || !found->value.IsString() ? "" : found->value.GetString();
  }

  void send(std::string_view to, std::string_view type, const members& fields) {
    send_buffer_.Clear();
    rapidjson::Writer<rapidjson::StringBuffer> json(send_buffer_);
    const auto member = [&](std::string_view name, std::string_view value) {
      json.Key(name.data(), static_cast<rapidjson::SizeType>(name.size()));
      json.String(value.data(), static_cast<rapidjson::SizeType>(value.size()));
    };
    json.StartObject();
    member("src", id_);
    member("dst", to);
    member("leader", leader_);
    member("type", type);
    for (const auto& [name, value] : fields)
      member(name, value);
    json.EndObject();
    [[maybe_unused]] const auto ignored =
        ::send(socket_, send_buffer_.GetString(), send_buffer_.GetSize(), 0);
  }

 private:
  std::string id_;
  std::string leader_;
  std::vector<std::string> peers_;
  int socket_;
  std::vector<char> receive_buffer_ = std::vector<char>(1 << 16);
  rapidjson::StringBuffer send_buffer_;
};

} // namespace troupe::bench
