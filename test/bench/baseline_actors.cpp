// A lower bound on latency with actors: baseline.cpp split into four CAF actors on the replica's event loop.
// They mirror a replica's actors and message flow, without Raft, tracing, timers or fault tolerance.

#include "actors/runtime/loop_scheduler.hpp"
#include "test/bench/baseline.hpp"

#include <caf/event_based_actor.hpp>
#include <map>

namespace {

using troupe::bench::baseline_transport;

struct datagram {
  std::string bytes;
};
struct request {
  std::string client, mid, key, value;
  bool is_put;
};
struct reply {
  std::string client, mid, value;
  std::string_view type;
};
struct proposal {
  request payload;
};
struct from_peer {
  std::string peer, mid, key, value;
  bool is_copy;
};
struct outbound {
  std::vector<std::string> to;
  std::string_view type;
  request payload;
};
struct entry {
  request payload;
  bool is_local;
};
struct stored {
  request payload;
  bool is_local;
};
struct committed {
  request payload;
};

} // namespace

CAF_ALLOW_UNSAFE_MESSAGE_TYPE(datagram)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(request)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(reply)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(proposal)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(from_peer)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(outbound)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(entry)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(stored)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(committed)

namespace {

struct replica {
  bool instant;
  baseline_transport transport;
  caf::actor network, router, raft, log_store;
};

caf::behavior network(caf::event_based_actor* self, replica* node) {
  return {
      [=](datagram& packet) {
        rapidjson::Document message;
        if (message.ParseInsitu(packet.bytes.data()).HasParseError() || !message.IsObject())
          return;
        const auto member = [&](const char* name) {
          return std::string(baseline_transport::string_field(message, name));
        };
        const auto type = baseline_transport::string_field(message, "type");
        if (type == "put" || type == "get")
          self->send(node->router,
                     request{member("src"), member("MID"), member("key"), member("value"), type == "put"});
        else if (type == "copy" || type == "copied")
          self->send(node->raft,
                     from_peer{member("src"), member("MID"), member("key"), member("value"), type == "copy"});
      },
      [=](const reply& message) {
        node->transport.send(message.client, message.type, {{"MID", message.mid}, {"value", message.value}});
      },
      [=](const outbound& message) {
        for (const auto& to : message.to)
          node->transport.send(
              to, message.type,
              {{"MID", message.payload.mid}, {"key", message.payload.key}, {"value", message.payload.value}});
      },
  };
}

caf::behavior router(caf::event_based_actor* self, replica* node) {
  const auto state = std::make_shared<std::map<std::string, std::string>>();
  return {
      [=](request& incoming) {
        if (!node->transport.is_leader())
          return self->send(node->network, reply{incoming.client, incoming.mid, {}, "redirect"});
        if (incoming.is_put && !node->instant && node->transport.required_acks() > 0)
          return self->send(node->raft, proposal{std::move(incoming)});
        if (incoming.is_put)
          (*state)[incoming.key] = incoming.value;
        self->send(node->network, reply{incoming.client, incoming.mid, (*state)[incoming.key], "ok"});
      },
      [=](const committed& message) {
        (*state)[message.payload.key] = message.payload.value;
        if (node->transport.is_leader())
          self->send(node->network, reply{message.payload.client, message.payload.mid, {}, "ok"});
      },
  };
}

caf::behavior raft(caf::event_based_actor* self, replica* node) {
  struct pending_put {
    request payload;
    std::size_t acks = 0;
  };
  const auto pending = std::make_shared<std::map<std::string, pending_put>>();
  return {
      [=](proposal& message) {
        (*pending)[message.payload.mid] = {message.payload};
        const auto first = node->transport.peers().begin();
        self->send(node->network,
                   outbound{{first, first + static_cast<std::ptrdiff_t>(node->transport.required_acks())},
                            "copy",
                            message.payload});
        self->send(node->log_store, entry{std::move(message.payload), true});
      },
      [=](from_peer& message) {
        if (message.is_copy)
          return self->send(node->log_store,
                            entry{{message.peer, message.mid, message.key, message.value, true}, false});
        const auto found = pending->find(message.mid);
        if (found == pending->end() || ++found->second.acks < node->transport.required_acks())
          return;
        self->send(node->router, committed{std::move(found->second.payload)});
        pending->erase(found);
      },
      [=](stored& message) {
        if (message.is_local)
          return;
        self->send(node->network,
                   outbound{{message.payload.client}, "copied", {{}, message.payload.mid, {}, {}, true}});
        self->send(node->router, committed{std::move(message.payload)});
      },
  };
}

caf::behavior log_store(caf::event_based_actor* self, replica* node) {
  const auto log = std::make_shared<std::vector<request>>();
  return {
      [=](entry& message) {
        log->push_back(message.payload);
        self->send(node->raft, stored{std::move(message.payload), message.is_local});
      },
  };
}

} // namespace

int main(int argc, char** argv) {
  replica node{std::string_view(argv[0]).ends_with("instant"), {argc, argv}, {}, {}, {}, {}};
  troupe::actors::loop_system system(troupe::actors::time_source::real);
  node.network = system.system().spawn(network, &node);
  node.router = system.system().spawn(router, &node);
  node.raft = system.system().spawn(raft, &node);
  node.log_store = system.system().spawn(log_store, &node);
  for (;;) {
    system.scheduler().run_jobs();
    caf::anon_send(node.network, datagram{std::string(node.transport.receive())});
  }
}
