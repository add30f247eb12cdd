// The saved form, in the numbers and strings of protocol/snapshot_format.hpp. For each node:
//
//   node, session, number of its last write, reply count
//   1, reply  or  0      per reply, oldest first; 0 if it was too large

#include "actors/node/applier/node_sessions.hpp"

#include "protocol/snapshot_format.hpp"

namespace troupe::actors {

namespace {

/// Estimates the memory of a reply. Equal on all platforms.
std::size_t memory_of(const node_sessions::held_reply& reply) { return 64 + (reply ? reply->size() : 0); }

} // namespace

void node_sessions::session::hold(held_reply reply) {
  held_bytes += memory_of(reply);
  replies.push_back(std::move(reply));
}

void node_sessions::session::free_up_to(std::uint64_t number) {
  for (; !replies.empty() && freed() < number; replies.pop_front())
    held_bytes -= memory_of(replies.front());
}

replica_id node_sessions::owner_of(session_id id) const {
  for (const auto& [node, own] : sessions_)
    if (own.id == id)
      return node;
  return no_replica;
}

session_id node_sessions::current(replica_id node) const {
  const auto found = sessions_.find(node);
  return found == sessions_.end() ? session_id{} : found->second.id;
}

void node_sessions::open(const open_session& request) {
  if (request.node != no_replica && current(request.node) == request.replaces)
    sessions_.insert_or_assign(request.node, session{request.session});
}

node_sessions::verdict node_sessions::admit(const write_sequence& write) {
  const auto found = sessions_.find(owner_of(write.session));
  if (found == sessions_.end())
    return verdict::closed;
  auto& own = found->second;
  own.free_up_to(write.acknowledged);
  if (write.number <= own.executed)
    return verdict::duplicate;
  return write.number == own.executed + 1 && own.held_bytes < max_held_bytes ? verdict::execute
                                                                             : verdict::skip;
}

void node_sessions::record(const write_sequence& write, held_reply reply) {
  auto& own = sessions_.at(owner_of(write.session));
  ++own.executed;
  own.hold(std::move(reply));
}

std::uint64_t node_sessions::last_executed(replica_id node) const {
  const auto found = sessions_.find(node);
  return found == sessions_.end() ? 0 : found->second.executed;
}

bool node_sessions::has_executed(const write_sequence& write) const {
  const auto found = sessions_.find(owner_of(write.session));
  return found != sessions_.end() && write.number <= found->second.executed;
}

const node_sessions::held_reply* node_sessions::find_reply(const write_sequence& write) const {
  if (!has_executed(write))
    return nullptr;
  const auto& own = sessions_.at(owner_of(write.session));
  return write.number > own.freed() ? &own.replies[write.number - own.freed() - 1] : nullptr;
}

std::string node_sessions::save() const {
  std::string out;
  for (const auto& [node, own] : sessions_) {
    write_number(out, node.value);
    write_number(out, own.id.value);
    write_number(out, own.executed);
    write_number(out, own.replies.size());
    for (const auto& reply : own.replies) {
      write_number(out, reply ? 1 : 0);
      if (reply)
        write_text(out, *reply);
    }
  }
  return out;
}

std::optional<node_sessions> node_sessions::load(std::string_view bytes) {
  node_sessions loaded;
  snapshot_parser in;
  in.borrow(bytes, true);
  while (in.has_input() && !in.stopped()) {
    const replica_id node{static_cast<std::uint16_t>(in.number(no_replica.value - 1U))};
    session own{{in.number()}, in.number()};
    for (auto remaining = in.number(own.executed); remaining > 0 && !in.stopped(); --remaining)
      own.hold(in.number(1) == 1 ? held_reply(in.text()) : std::nullopt);
    loaded.sessions_.insert_or_assign(node, std::move(own));
  }
  return in.stopped() ? std::nullopt : std::optional(std::move(loaded));
}

} // namespace troupe::actors
