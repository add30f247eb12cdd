#pragma once
// The only header that includes CAF. It isolates the differences between CAF versions.

#include "protocol/fields.hpp"

#include <caf/actor_system.hpp>
#include <caf/actor_system_config.hpp>
#include <caf/allowed_unsafe_message_type.hpp>
#include <caf/detail/simple_actor_clock.hpp>
#include <caf/execution_unit.hpp>
#include <caf/scheduler/abstract_coordinator.hpp>
#include <caf/send.hpp>
#include <caf/type_id.hpp>
#include <caf/typed_actor.hpp>
#include <caf/typed_event_based_actor.hpp>

/// Actor messages never leave the process, so CAF does not need to serialize them.
template <troupe::has_fields Message>
struct caf::allowed_unsafe_message_type<Message> : std::true_type {};

namespace troupe::actors {

/// A typed actor that accepts `Messages`. All messages are one-way: actors never use CAF's request/response,
/// so no actor waits for another.
template <class... Messages>
using actor_interface = caf::typed_actor<typename caf::reacts_to<Messages>...>;

/// Erases a handle's type, as CAF's exit messages require.
template <class Handle>
caf::actor untyped(const Handle& handle) {
  return caf::actor_cast<caf::actor>(handle);
}

/// The object behind a handle. Precondition: the handle refers to an `Actor`.
template <class Actor, class Handle>
const Actor& implementation_of(const Handle& handle) {
  return static_cast<const Actor&>(*caf::actor_cast<caf::abstract_actor*>(handle));
}

} // namespace troupe::actors
