#pragma once
// The common base of a replica's actors.

#include "actors/interfaces.hpp"
#include "actors/runtime/host.hpp"
#include "actors/runtime/instrumented.hpp"
#include "actors/runtime/tsan.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <exception>
#include <memory>
#include <utility>

namespace troupe::actors {

/// Every actor holds all handles, which keeps the actors alive until the last one exits. No message can
/// therefore be addressed to a destroyed actor.
template <class Handles>
using handles_ptr = std::shared_ptr<const Handles>;

/// Base class of an actor that implements `Interface`. An exception stops the whole replica, which would
/// otherwise look alive but never respond.
///
/// List the most frequent messages first in `make_behavior`: CAF tries the handlers in order.
template <class Interface, class Handles>
class actor_base : public instrumented<tsan_annotated<typename Interface::base>> {
 public:
  actor_base(caf::actor_config& config, actor_kind kind, handles_ptr<Handles> actors, host node_host)
      : instrumented<tsan_annotated<typename Interface::base>>(config, actors->mailboxes.of(kind), node_host),
        actors_(std::move(actors)), host_(std::move(node_host)) {
    this->set_exception_handler([this](std::exception_ptr& thrown) -> caf::error {
      host_.fatal(fmt::format("{}: {}", this->name(), exception_message(thrown)));
      return caf::exit_reason::unhandled_exception;
    });
  }

  void on_exit() override { actors_.reset(); }

 protected:
  /// The current time on this replica's clock.
  instant now() {
    const instant time{this->clock().now().time_since_epoch()};
    return host_.clock ? host_.clock->to_local(time) : time;
  }
  /// The delay, on the scheduler's clock, until this replica's clock reaches `deadline`.
  duration delay_until(instant deadline) {
    const instant scheduler_now{this->clock().now().time_since_epoch()};
    const auto when = host_.clock ? host_.clock->from_local(deadline) : deadline;
    return std::max(when - scheduler_now, duration::zero());
  }

  /// Sends a message to this actor when the replica's clock reaches `deadline`.
  template <class Message>
  void send_at(instant deadline, Message message) {
    const auto delay = delay_until(deadline);
    this->record_timer(this->scheduler_time() + delay);
    this->delayed_send(Interface{this}, delay, std::move(message));
  }

  trace::message_header::print_fn pack_message(trace::packer& out,
                                               const caf::type_erased_tuple& content) override {
    return pack_one_of(out, content, static_cast<typename Interface::signatures*>(nullptr));
  }

  handles_ptr<Handles> actors_;
  host host_;

 private:
  template <class... Messages>
  using signatures_of =
      caf::detail::type_list<caf::typed_mpi<caf::detail::type_list<Messages>, caf::output_tuple<void>>...>;

  template <class... Messages>
  static trace::message_header::print_fn
  pack_one_of(trace::packer& out, const caf::type_erased_tuple& content, signatures_of<Messages...>*) {
    // CAF's own messages have no fields.
    trace::message_header::print_fn print = [](trace::unpacker&, trace::json_writer& json) {
      json.member("type", "system");
    };
    if (content.size() == 1)
      (void)(pack_if<Messages>(out, content, print) || ...);
    return print;
  }

  template <class Message>
  static bool pack_if(trace::packer& out, const caf::type_erased_tuple& content,
                      trace::message_header::print_fn& print) {
    if (!content.match_element<Message>(0))
      return false;
    encoding::serializer<Message>::write(out, content.get_as<Message>(0));
    print = [](trace::unpacker& in, trace::json_writer& json) {
      json.member("type", Message::type_name);
      json.key("content");
      trace::printer<Message>::print(in, json);
    };
    return true;
  }

  static std::string exception_message(const std::exception_ptr& thrown) {
    try {
      std::rethrow_exception(thrown);
    } catch (const std::exception& error) {
      return error.what();
    } catch (...) {
      return "unknown exception";
    }
  }
};

} // namespace troupe::actors
