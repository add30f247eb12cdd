#pragma once
// Lets the actors of your own CAF application use a `troupe::node`. It is the only public header that
// includes CAF. docs/examples/caf_client.cpp shows its use:
//
//   const auto handle = troupe::spawn_handle(system, node);
//   self->request(handle, 15s, troupe::command{"GET", "key"}).then([](const troupe::reply& result) { ... });

#include "actors/node/node.hpp"

#include <caf/actor_system.hpp>
#include <caf/allowed_unsafe_message_type.hpp>
#include <caf/type_id.hpp>
#include <caf/typed_actor.hpp>

// The handle works only within one process, so CAF need not serialize these.
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::command)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(troupe::reply)

#if __has_include(<caf/anon_mail.hpp>) // CAF 1.x
CAF_BEGIN_TYPE_ID_BLOCK(troupe_node, 3790)
CAF_ADD_TYPE_ID(troupe_node, (troupe::command))
CAF_ADD_TYPE_ID(troupe_node, (troupe::reply))
CAF_END_TYPE_ID_BLOCK(troupe_node)
#endif

namespace troupe {

/// An actor that answers each command with the result of `node::submit`.
#if __has_include(<caf/anon_mail.hpp>)
using node_handle = caf::typed_actor<caf::result<reply>(command)>;
#else
using node_handle = caf::typed_actor<caf::replies_to<command>::with<reply>>;
#endif

/// Spawns an actor in your system that submits commands to the node, in the order in which it gets them. It
/// ends when no handle to it is left. It may outlive the node, and then answers with `no_effect`.
///
/// The node answers within its own `timeout`, so give `request` a longer one. A write that CAF has timed out
/// may still be executed.
node_handle spawn_handle(caf::actor_system& system, const node& target);

} // namespace troupe
