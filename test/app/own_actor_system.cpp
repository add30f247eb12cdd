// Three replicas in an application's own actor system, on CAF's default scheduler and on real time. An
// ordinary actor appends to a key with request(...).then(...), and stops the leader halfway.

#include <actors/disk/memory_storage.hpp>
#include <actors/replica.hpp>

#include <caf/event_based_actor.hpp>

#include <cstdio>
#include <future>
#include <latch>

using namespace std::chrono_literals;
using namespace troupe;

/// A replica with its storage, and its links to the other replicas and to its gateway.
struct member : replica_transport {
  void send(replica_id to, peer_message message) override {
    all_started->wait();
    for (auto& peer : group)
      if (&peer != this && (to == peer.id || to == no_replica))
        peer.replica->receive(raft::received{id, message});
  }
  void send_reply(client_reply reply) override {
    actors::tell(gateway, actors::send_reply{std::move(reply)});
  }

  replica_id id;
  std::span<member> group;
  std::latch* all_started = nullptr;
  actors::memory_storage disk;
  caf::actor gateway;
  std::optional<actors::replica> replica;
};

/// Passes CAF requests to one replica, and keeps a promise for each until the replica replies.
caf::behavior gateway(caf::event_based_actor* self, member* owner) {
  const auto pending = std::make_shared<std::map<std::string, caf::response_promise>>();
  return {
      [=](int number, const std::string& text) {
        const request_id id{"application", std::to_string(number)}; // a retry has the same id
        const auto cmd = text.empty() ? command{"GET", "digits"} : command{"APPEND", "digits", text};
        owner->replica->receive(std::vector<client_request>{{id, cmd}});
        return (*pending)[id.mid] = self->make_response_promise();
      },
      [=](const actors::send_reply& sent, const actors::postmark&) {
        auto promise = pending->extract(std::visit([](const auto& any) { return any.id.mid; }, sent.reply));
        if (const auto* const ok = std::get_if<client_ok>(&sent.reply); promise && ok)
          promise.mapped().deliver(ok->result.value_or(""));
        else if (promise) // this replica is not the leader
          promise.mapped().deliver(caf::make_error(caf::sec::runtime_error));
      },
  };
}

/// Appends the digits from `number` to 9, and reads them back. After an error or a timeout, it repeats the
/// request at the next replica. The replicas apply it only once.
void append_digits(caf::event_based_actor* self, member* target, int number,
                   std::promise<std::string>* result) {
  const auto text = number < 10 ? std::to_string(number) : std::string();
#if TROUPE_CAF_MAJOR == 0
  auto response = self->request(target->gateway, 500ms, number, text);
#else
  auto response = self->mail(number, text).request(target->gateway, 500ms);
#endif
  std::move(response).then(
      [=](const std::string& reply) {
        std::printf("%s answered request %d\n", to_string(target->id).c_str(), number);
        if (number == 4)
          target->replica->stop();
        number == 10 ? result->set_value(reply) : append_digits(self, target, number + 1, result);
      },
      [=](caf::error&) { append_digits(self, &target->group[(target->id.value + 1U) % 3], number, result); });
}

int main() {
  caf::actor_system_config config;
  caf::actor_system system(config);

  std::array<member, 3> group;
  std::latch all_started(1);
  for (std::uint16_t id = 0; auto& next : group) {
    next.id = {id++};
    next.group = group;
    next.all_started = &all_started;
    next.gateway = system.spawn(gateway, &next);
    next.replica.emplace(system, actors::replica_setup{.self = next.id,
                                                       .members = {.voters = {{0}, {1}, {2}}, .learners = {}},
                                                       .transport = next,
                                                       .disk = &next.disk,
                                                       .raft = {.seed = id}});
  }
  all_started.count_down();

  std::promise<std::string> result;
  system.spawn(append_digits, group.data(), 0, &result);
  const auto digits = result.get_future().get();
  std::printf("digits: %s\n", digits.c_str());

  for (auto& next : group) {
    next.replica->stop();
    caf::anon_send_exit(next.gateway, caf::exit_reason::user_shutdown);
  }
  system.await_all_actors_done(); // they use `group` until then
  return digits == "0123456789" ? 0 : 1;
}
