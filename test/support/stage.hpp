#pragma once
// Tests one actor in isolation, in virtual time. Probes replace the other actors.

#include "actors/interfaces.hpp"
#include "actors/network/json/json_edge.hpp"
#include "actors/runtime/loop.hpp"
#include "actors/runtime/room.hpp"
#include "actors/runtime/watched.hpp"

#include <doctest/doctest.h>

#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

namespace troupe::test {

using namespace std::chrono_literals;

/// The replica that the actor belongs to, and its peers.
inline constexpr replica_id self{0x0000};
inline constexpr replica_id other{0x0001};
inline constexpr replica_id third{0x0002};

inline raft::entry_ptr no_op(std::uint64_t index, std::uint64_t term) {
  return std::make_shared<raft::entry>(raft::entry{{term}, {index}, raft::no_op{}});
}

/// Any message between the actors.
using said =
    std::variant<actors::start, actors::datagram, actors::outbound, actors::client_answer,
                 actors::client_answers, actors::standing_changed, client_request, actors::committed,
                 actors::install_snapshot, actors::outcomes, actors::reads_ready, actors::reads_refused,
                 actors::lease_over, actors::leader_heard, actors::room_again, actors::save_more,
                 raft::received, actors::propose, actors::pass_time, actors::look_at_time,
                 actors::read_requests, actors::client_requests, actors::locate_leader, actors::state_saved,
                 actors::reconfigure, actors::hand_over, actors::write_done, actors::flush, actors::wake,
                 actors::write, actors::sync_done, actors::to_servers, actors::members_changed,
                 actors::timeouts_extended, actors::set_log_clock>;

struct heard_message {
  std::string_view room;
  said what;
};

/// A mailbox whose reported depth is set by the test.
class pretended_mailbox : public actors::mailbox_owner {
 public:
  void pretend(std::size_t depth) { depth_ = depth; }
};

/// Stands in for an actor, and captures its messages in order.
template <class... Messages>
class recorder : public actors::takes<Messages...>::base, public pretended_mailbox {
 public:
  using base = typename actors::takes<Messages...>::base;

  recorder(caf::actor_config& c, std::string_view room, std::vector<heard_message>* heard,
           std::vector<std::string_view>* flush_way, const actors::rooms* rooms)
      : base(c), room_(room), heard_(heard), flush_way_(flush_way), rooms_(rooms) {}

  typename base::behavior_type make_behavior() override {
    return {[this](const Messages& m) { take(m); }...};
  }

 private:
  template <class Message>
  void take(const Message& m) {
    heard_->push_back({room_, m});
  }
  /// Forwards a flush along the request path, as the real actors do.
  void take(const actors::flush& f) {
    flush_way_->push_back(room_);
    if (room_ == "network")
      this->send(rooms_->router, f);
    else if (room_ == "router")
      this->send(rooms_->raft, f);
    else
      heard_->push_back({room_, f});
  }

  std::string_view room_;
  std::vector<heard_message>* heard_;
  std::vector<std::string_view>* flush_way_;
  const actors::rooms* rooms_;
};

/// Spelled out, because Clang cannot deduce template arguments through caf::reacts_to.
template <class Message>
using heard_by = caf::typed_mpi<caf::detail::type_list<Message>, caf::output_tuple<void>>;

template <class... Messages>
void record(caf::actor_system& system, std::string_view room, std::vector<heard_message>* heard,
            std::vector<std::string_view>* flush_way, const actors::rooms* rooms,
            caf::typed_actor<heard_by<Messages>...>& place) {
  place = system.spawn<recorder<Messages...>>(room, heard, flush_way, rooms);
}

/// Starts with four probes. spawn() replaces one of them with the actor under test.
class stage {
 public:
  stage() {
    record(system_.system(), "network", &heard_, &flush_way_, rooms_.get(), rooms_->network);
    rooms_->links = rooms_->network;
    record(system_.system(), "router", &heard_, &flush_way_, rooms_.get(), rooms_->router);
    record(system_.system(), "raft", &heard_, &flush_way_, rooms_.get(), rooms_->raft);
    record(system_.system(), "log_store", &heard_, &flush_way_, rooms_.get(), rooms_->log_store);
  }
  ~stage() {
    end(rooms_->network);
    end(rooms_->router);
    end(rooms_->raft);
    end(rooms_->log_store);
    run();
  }
  stage(const stage&) = delete;
  stage& operator=(const stage&) = delete;

  /// Replaces the probe at `handle`. The actor is constructed from the actor handles and `args`.
  template <class Actor, class Handle, class... Args>
  Actor& put(Handle actors::rooms::*place, Args... args) {
    end((*rooms_).*place);
    (*rooms_).*place = system_.system().spawn<Actor>(actors::rooms_ptr(rooms_), std::move(args)...);
    return dynamic_cast<Actor&>(*caf::actor_cast<caf::abstract_actor*>((*rooms_).*place));
  }

  const actors::rooms& rooms() const { return *rooms_; }

  /// A host that captures log lines and stop reasons.
  actors::host host() {
    return {[this](actors::log_level, const std::string& line) { lines.push_back(line); },
            [this](const std::string& why) { stops.push_back(why); }};
  }
  std::vector<std::string> lines;
  std::vector<std::string> stops;

  /// Enqueues messages without running any actor.
  template <class Handle, class... Messages>
  void post(const Handle& to, Messages... messages) {
    (caf::anon_send(to, std::move(messages)), ...);
  }
  /// Enqueues messages, and runs all actors until they are idle.
  template <class Handle, class... Messages>
  void tell(const Handle& to, Messages... messages) {
    post(to, std::move(messages)...);
    run();
  }
  void run() { system_.scheduler().run_jobs(); }
  /// Sets the mailbox depth that a probe reports.
  template <class Handle>
  void pretend_depth(const Handle& of, std::size_t depth) {
    dynamic_cast<pretended_mailbox&>(*caf::actor_cast<caf::abstract_actor*>(of)).pretend(depth);
  }

  instant now() { return system_.scheduler().now(); }
  void advance(duration d) { system_.scheduler().run_until(now() + d); }
  /// Simulates a faulty monotonic clock.
  void turn_back(duration d) { system_.scheduler().clock().current_time -= d; }
  std::size_t timers() { return system_.scheduler().clock().schedule().size(); }

  /// Removes and returns the captured messages of one type.
  template <class Message>
  std::vector<Message> heard() {
    std::vector<Message> found;
    std::vector<heard_message> rest;
    for (auto& h : heard_) {
      if (auto* m = std::get_if<Message>(&h.what))
        found.push_back(std::move(*m));
      else
        rest.push_back(std::move(h));
    }
    heard_ = std::move(rest);
    return found;
  }
  /// Like take(), but requires exactly one message.
  template <class Message>
  Message only() {
    auto found = heard<Message>();
    REQUIRE(found.size() == 1);
    return std::move(found.front());
  }
  template <class Message>
  bool silent() {
    return heard<Message>().empty();
  }
  /// Removes and returns all captured messages in order.
  std::vector<said> all() { return all_by(""); }
  /// Like take_all(), but discards the messages to other receivers.
  std::vector<said> all_by(std::string_view room) {
    std::vector<said> list;
    for (auto& h : std::exchange(heard_, {}))
      if (room.empty() || h.room == room)
        list.push_back(std::move(h.what));
    return list;
  }

  /// The probes that flush messages have passed since the last call.
  std::vector<std::string_view> flush_way() { return std::exchange(flush_way_, {}); }

 private:
  template <class Handle>
  static void end(const Handle& actor) {
    caf::anon_send_exit(caf::actor_cast<caf::actor>(actor), caf::exit_reason::user_shutdown);
  }

  std::vector<heard_message> heard_;
  std::vector<std::string_view> flush_way_;
  actors::loop_system system_{actors::time_source::virtual_time};
  std::shared_ptr<actors::rooms> rooms_ = std::make_shared<actors::rooms>();
};

/// Captures outgoing messages verbatim.
class recording_edge : public wire::transport {
 public:
  void send(std::string_view message) override { sent.emplace_back(message); }
  bool needs_greeting() const override { return greeted; }
  std::vector<std::string> sent;
  bool greeted = true;
};

} // namespace troupe::test
