#include "actors/network/network.hpp"

namespace troupe::actors {

network::behavior_type network::make_behavior() {
  return {
      [this](outbound& o) {
        for (auto& m : o.messages)
          outside_.peers->send(m.to, std::move(m.message));
      },
      [this](const datagram& d) { receive(d); },
      [this](client_answer& a) { outside_.clients->answer(std::move(a.reply)); },
      [this](client_answers& a) {
        for (auto& reply : a.list)
          outside_.clients->answer(std::move(reply));
      },
      [this](const standing_changed& s) {
        if (outside_.bytes)
          outside_.bytes->note_leader(s.standing.leader);
      },
      [this](flush) { send(rooms_->router, flush{}); },
      [this](to_servers& s) {
        for (auto& m : s.messages)
          outside_.servers->send(m.to, std::move(m.message));
      },
      [this](const members_changed& m) { outside_.servers->meet(m.all); },
      [this](start) {
        if (outside_.bytes)
          outside_.bytes->greet();
      },
  };
}

void network::receive(const datagram& d) {
  auto said = outside_.bytes->understand(d.bytes);
  if (auto* m = std::get_if<peer_said>(&said))
    send(rooms_->raft, raft::received{m->from, std::move(m->message)});
  else if (auto* request = std::get_if<client_request>(&said))
    send(rooms_->router, std::move(*request));
  else if (auto* refused = std::get_if<client_fail>(&said))
    outside_.clients->answer(std::move(*refused));
}

} // namespace troupe::actors
