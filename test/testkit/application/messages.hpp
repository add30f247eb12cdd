#pragma once
// What the tests of a user's actors share. It sends messages in the way of either version of CAF.

#include <troupe/caf.hpp>
#include <troupe/testkit.hpp>

#include <caf/event_based_actor.hpp>
#include <caf/send.hpp>
#include <doctest/doctest.h>

#if __has_include(<caf/anon_mail.hpp>)
#include <caf/anon_mail.hpp>
#include <caf/init_global_meta_objects.hpp>
#endif

namespace own_actors {

using namespace std::chrono_literals;
using namespace troupe;
using namespace troupe::testkit;
using self_ptr = caf::event_based_actor*;

struct add {
  std::int32_t amount = 0;
  TROUPE_FIELDS("add", amount);
};
struct total {
  TROUPE_FIELDS("total");
};
struct counter {
  using commands = troupe::commands<add, total>;
  std::int64_t sum = 0;
  std::uint64_t last_write = 0;
  local<std::function<void(std::int64_t)>> watcher;
  TROUPE_FIELDS("counter", sum, last_write, watcher);

  std::int64_t apply(const add& cmd, const apply_context& context) {
    last_write = context.index.value;
    sum += cmd.amount;
    if (*watcher)
      (*watcher)(sum);
    return sum;
  }
  std::int64_t read(const total&) const { return sum; }
};

/// A message with a list of fields, one of which only CAF can print.
struct greeting {
  std::string text;
  caf::actor reply_to;
  TROUPE_FIELDS("greeting", text, reply_to);
};

#if __has_include(<caf/anon_mail.hpp>)
void tell(const auto& to, const auto&... values) { caf::anon_mail(values...).send(to); }
void send(const auto& self, const auto& to, const auto&... values) { self->mail(values...).send(to); }
void send_later(const auto& self, const auto& to, auto delay, const auto&... values) {
  self->mail(values...).delay(delay).send(to);
}
auto request(const auto& self, const auto& to, auto timeout, const auto&... values) {
  return self->mail(values...).request(to, timeout);
}
#else
void tell(const auto& to, const auto&... values) { caf::anon_send(to, values...); }
void send(const auto& self, const auto& to, const auto&... values) { self->send(to, values...); }
void send_later(const auto& self, const auto& to, auto delay, const auto&... values) {
  self->delayed_send(to, delay, values...);
}
auto request(const auto& self, const auto& to, auto timeout, const auto&... values) {
  return self->request(to, timeout, values...);
}
#endif

/// Adds each number that it is sent to the counter, and answers with the sum.
inline caf::behavior adder(self_ptr self, const typed_handle<counter>& node) {
  return {[=](std::int32_t amount) {
    auto promise = self->make_response_promise();
    ask(self, node, add{amount}).then([=](const result_of<counter, add>& sum) mutable {
      sum ? promise.deliver(*sum) : promise.deliver(caf::make_error(caf::sec::runtime_error));
    });
    return promise;
  }};
}
inline caf::actor spawn_adder(caf::actor_system& system, const typed_handle<counter>& node) {
  return system.spawn(adder, node);
}

} // namespace own_actors

#if __has_include(<caf/anon_mail.hpp>)
CAF_BEGIN_TYPE_ID_BLOCK(own_actors_test, caf::first_custom_type_id)
CAF_ADD_TYPE_ID(own_actors_test, (own_actors::greeting))
CAF_END_TYPE_ID_BLOCK(own_actors_test)
namespace own_actors {
inline const bool has_type_ids = (caf::init_global_meta_objects<caf::id_block::own_actors_test>(), true);
}
#endif
