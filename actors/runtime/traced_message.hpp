#pragma once
// The mailbox element that is used while tracing is on.

#include "actors/runtime/caf.hpp"
#include "actors/trace/context.hpp"

#include <cstdint>
#include <utility>

namespace troupe::actors {

/// Wraps a message with its trace id, the sender's trace context and the send time.
class traced_message final : public caf::mailbox_element {
 public:
  traced_message(caf::mailbox_element_ptr message, std::uint64_t trace_id, const trace::context& context,
                 instant sent_at)
      : caf::mailbox_element(std::move(message->sender), message->mid, std::move(message->stages)),
        id(trace_id), from(context), sent(sent_at), message_(std::move(message)) {}

  caf::type_erased_tuple& content() override { return message_->content(); }
  const caf::type_erased_tuple& content() const override {
    return static_cast<const caf::mailbox_element&>(*message_).content();
  }
  caf::message move_content_to_message() override { return message_->move_content_to_message(); }
  caf::message copy_content_to_message() const override { return message_->copy_content_to_message(); }

  const std::uint64_t id;
  const trace::context from;
  const instant sent;

 private:
  caf::mailbox_element_ptr message_;
};

} // namespace troupe::actors
