#include "actors/node/node_actors.hpp"

#include "actors/router.hpp"
#include "actors/trace/traced_request.hpp"

TROUPE_REGISTER_MESSAGE_TYPES(troupe_node_actors)

namespace troupe::actors {

namespace {

raft_setup make_raft_setup(node_actors_setup& setup) {
  if (const auto problem = raft::validate_options(setup.raft))
    throw std::invalid_argument(*problem);
  setup.host.pack_entry = trace::pack_request;
  setup.raft.make_snapshot_reader = node_state::make_header_reader; // the application's code could block Raft
  return {.self = setup.own.self,
          .initial_config = setup.state->members().configuration(),
          .options = setup.raft,
          .recovered = {},
          .after_step = setup.after_step,
          .router_on_other_thread = true,
          .name_of = [&port = setup.port](replica_id id) { return port.name_of(id); }};
}

} // namespace

node_actors::node_actors(node_actors_setup& setup, std::shared_ptr<node_handles> handles)
    : actor_group(setup.raft_thread, handles, make_raft_setup(setup), setup.disk,
                  stop_all_on_fatal(setup.host, handles)),
      handles_(std::move(handles)) {
  auto voters = setup.state->members().configuration().voters;
  handles_->router = spawn<router>(
      setup.router_thread, actor_kind::router, handles_, setup.own.self,
      std::make_unique<node_policy>(std::move(setup.state), setup.own, *handles_), setup.router, setup.host);
  handles_->network =
      spawn<node_network>(setup.raft_thread, actor_kind::network, handles_, std::ref(setup.port),
                          setup.own.session, std::move(voters), setup.host);
  handles_->raft_listener = handles_->router;
  handles_->peer_network = handles_->network;
  handles_->observer = handles_->network;
  handles_->clients = handles_->network;
  handles_->request_path = handles_->raft;
  handles_->is_exit_fatal = true;
  tell(handles_->network, actors::start{});
  start();
}

} // namespace troupe::actors
