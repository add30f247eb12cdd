#include "actors/node/node_actors.hpp"

#include "actors/node/node_policy.hpp"
#include "actors/node/router.hpp"
#include "actors/trace/traced_request.hpp"

TROUPE_REGISTER_MESSAGE_TYPES(troupe_node_actors)

namespace troupe::actors {

namespace {

raft_setup make_raft_setup(node_actors_setup& setup, const node_handles& handles) {
  if (const auto valid = raft::validate_options(setup.raft); !valid)
    throw std::invalid_argument(valid.error());
  setup.host.pack_entry = trace::pack_request;
  setup.raft.make_snapshot_reader = node_state::make_header_reader; // the application's code could block Raft
  return {.self = setup.node.self,
          .initial_config = setup.node.members.configuration(),
          .options = setup.raft,
          .recovered = {},
          .after_step = setup.after_step,
          .policy = std::make_shared<node_policy>(handles),
          .name_of = [&peers = setup.peers](replica_id id) {
            return peers.table().name_of(id, peers.members());
          }};
}

} // namespace

node_actors::node_actors(node_actors_setup& setup, std::shared_ptr<node_handles> handles)
    : actor_group(setup.raft_thread, handles, make_raft_setup(setup, *handles), setup.disk,
                  stop_all_on_fatal(setup.host, handles), nullptr,
                  [&](raft::stored_state& log) {
                    handles->notes =
                        with_last_stop(setup.notes_file.found<reply_notes>(), setup.directory.file());
                    setup.replay = replay_check(log, handles->notes);
                  }),
      handles_(std::move(handles)) {
  const auto session = setup.node.session;
  handles_->meters = std::move(setup.meters);
  handles_->network =
      spawn<node_network>(setup.raft_thread, actor_kind::network, handles_, std::ref(setup.peers),
                          std::ref(setup.witness), setup.on_sending, setup.host);
  handles_->router = spawn<node_router>(
      setup.raft_thread, actor_kind::router, handles_,
      node_router::settings{session, setup.timeout, startup(), setup.has_room_for_replies}, setup.host);
  handles_->applier =
      spawn<applier>(setup.applier_thread, actor_kind::applier, handles_, std::move(setup.state),
                     applier::settings{session, setup.node.identity.application, setup.snapshots,
                                       std::move(setup.replay), &setup.notes_file, setup.after_call},
                     setup.host);
  setup.node.stored_snapshot = startup().snapshot_index;
  handles_->supervisor = spawn<supervisor>(
      setup.raft_thread, actor_kind::supervisor, handles_, std::move(setup.node), std::ref(setup.directory),
      std::ref(setup.application), setup.timeout, setup.max_call_time, setup.host);
  handles_->peer_network = handles_->network;
  handles_->raft_listener = handles_->router;
  handles_->observer = handles_->supervisor;
  handles_->witness = handles_->network;
  handles_->checker = handles_->applier;
  handles_->request_path = handles_->raft;
  handles_->is_exit_fatal = true;
  for (const auto& peer : setup.witness.peers())
    tell(handles_->supervisor, peer_started{peer.id, {peer.incarnation}, peer.program});
  tell(handles_->supervisor, actors::start{});
  start();
}

} // namespace troupe::actors
