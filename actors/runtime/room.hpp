#pragma once
// The common base of a replica's actors.

#include "actors/interfaces.hpp"
#include "actors/runtime/surroundings.hpp"
#include "actors/runtime/tsan.hpp"
#include "actors/runtime/watched.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <exception>
#include <memory>
#include <utility>

namespace troupe::actors {

/// Every actor holds all handles, which keeps the actors alive until the last one exits. No message can
/// therefore be addressed to a destroyed actor.
using rooms_ptr = std::shared_ptr<const rooms>;

/// Base class of an actor that implements `Interface`. An exception stops the whole replica, which would
/// otherwise look alive but never respond.
///
/// List the most frequent messages first in `make_behavior`: CAF tries the handlers in order.
template <class Interface>
class room : public watched<with_tsan_notes<typename Interface::base>> {
 public:
  room(caf::actor_config& c, rooms_ptr r, host h)
      : watched<with_tsan_notes<typename Interface::base>>(c, h), rooms_(std::move(r)), host_(std::move(h)) {
    this->set_exception_handler([this](std::exception_ptr& thrown) -> caf::error {
      host_.stop(fmt::format("{}: {}", this->name(), text_of(thrown)));
      return caf::exit_reason::unhandled_exception;
    });
  }

  void on_exit() override { rooms_.reset(); }

 protected:
  /// The current time on this replica's clock.
  instant now() {
    const instant t{this->clock().now().time_since_epoch()};
    return host_.clock ? host_.clock->shown_at(t) : t;
  }
  /// The delay, on the scheduler's clock, until this replica's clock reaches `deadline`.
  duration wait_for(instant t) {
    const instant true_now{this->clock().now().time_since_epoch()};
    const auto when = host_.clock ? host_.clock->when_shown(t) : t;
    return std::max(when - true_now, duration::zero());
  }

  /// Sends a message to this actor when the replica's clock reaches `deadline`.
  template <class Message>
  void send_later(instant t, Message m) {
    const auto wait = wait_for(t);
    this->expect_timer(this->true_time() + wait);
    this->delayed_send(Interface{this}, wait, std::move(m));
  }

  trace::message_head::part pack_message(trace::packer& out, const caf::type_erased_tuple& content) override {
    return pack_one_of(out, content, static_cast<typename Interface::signatures*>(nullptr));
  }

  rooms_ptr rooms_;
  host host_;

 private:
  template <class... Messages>
  using signatures_of =
      caf::detail::type_list<caf::typed_mpi<caf::detail::type_list<Messages>, caf::output_tuple<void>>...>;

  template <class... Messages>
  static trace::message_head::part pack_one_of(trace::packer& out, const caf::type_erased_tuple& content,
                                               signatures_of<Messages...>*) {
    // CAF's own messages have no fields.
    trace::message_head::part print = [](trace::unpacker&, trace::json_writer& json) {
      json.member("type", "system");
    };
    if (content.size() == 1)
      (void)(pack_if<Messages>(out, content, print) || ...);
    return print;
  }

  template <class Message>
  static bool pack_if(trace::packer& out, const caf::type_erased_tuple& content,
                      trace::message_head::part& print) {
    if (!content.match_element<Message>(0))
      return false;
    if constexpr (has_fields<Message>)
      encoding::form<Message>::write(out, content.get_as<Message>(0));
    print = [](trace::unpacker& in, trace::json_writer& json) {
      if constexpr (has_fields<Message>) {
        json.member("type", Message::type_name);
        json.key("content");
        trace::form<Message>::print(in, json);
      } else {
        json.member("type", "unnamed");
      }
    };
    return true;
  }

  static std::string text_of(const std::exception_ptr& thrown) {
    try {
      std::rethrow_exception(thrown);
    } catch (const std::exception& e) {
      return e.what();
    } catch (...) {
      return "unknown exception";
    }
  }
};

} // namespace troupe::actors
