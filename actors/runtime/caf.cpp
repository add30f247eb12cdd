#include "actors/runtime/caf.hpp"

#include "protocol/invariant.hpp"

#if TROUPE_CAF_MAJOR == 0

namespace troupe::actors {

namespace {

[[noreturn]] void refuse_to_copy() {
  throw invariant_violation("CAF has tried to copy a message between actors");
}

} // namespace

std::string describe_signature(std::string_view message) {
  return fmt::format("caf::reacts_to<{},postmark>", message);
}

mailbox_element::mailbox_element(void* message, const std::type_info& message_type, const postmark& mark)
    : message_(message), message_type_(&message_type), mark_(mark) {
  mid = caf::make_message_id(caf::message_priority::normal);
}

mailbox_element::~mailbox_element() = default;

caf::type_erased_tuple& mailbox_element::content() { return *this; }

const caf::type_erased_tuple& mailbox_element::content() const { return *this; }

caf::message mailbox_element::move_content_to_message() { refuse_to_copy(); }

caf::message mailbox_element::copy_content_to_message() const { refuse_to_copy(); }

std::size_t mailbox_element::size() const noexcept { return 2; }

/// A token tells only CAF's built-in types apart, so all messages have the same.
std::uint32_t mailbox_element::type_token() const noexcept {
  return caf::make_type_token<postmark, postmark>();
}

caf::rtti_pair mailbox_element::type(std::size_t position) const noexcept {
  return {caf::type_nr<postmark>::value, position == 0 ? message_type_ : &typeid(postmark)};
}

const void* mailbox_element::get(std::size_t position) const noexcept {
  return position == 0 ? message_ : &mark_;
}

void* mailbox_element::get_mutable(std::size_t position) { return position == 0 ? message_ : &mark_; }

std::string mailbox_element::stringify(std::size_t position) const { return type(position).second->name(); }

caf::type_erased_value_ptr mailbox_element::copy(std::size_t) const { refuse_to_copy(); }

caf::error mailbox_element::save(std::size_t, caf::serializer&) const { refuse_to_copy(); }

caf::error mailbox_element::load(std::size_t, caf::deserializer&) { refuse_to_copy(); }

} // namespace troupe::actors

#endif
