#pragma once
// The messages of the configuration store's actors, and all that differs between CAF 0.17 and 1.x.

#include "config_store.hpp"

#include <troupe/caf.hpp>

#include <caf/event_based_actor.hpp>
#include <caf/send.hpp>

namespace cfg {

using namespace std::chrono_literals;

/// The response to a `put` or a `get`. The MID and the index identify the request in a trace.
struct answer {
  std::expected<setting, troupe::failure> result;
  std::string mid;
  std::uint64_t index = 0;
  TROUPE_FIELDS("answer", result, mid, index);
};
/// The response to this request is a `listing`. The watcher is then sent all later `changes`, or another
/// `listing` if its node has skipped some. The watch lasts as long as somebody has a handle to the watcher.
struct add_watch {
  caf::actor watcher;
  TROUPE_FIELDS("add_watch", watcher);
};
struct changes {
  std::vector<setting> settings;
  TROUPE_FIELDS("changes", settings);
};
/// The notifier's two timers.
struct subscribe {
  TROUPE_FIELDS("subscribe");
};
struct flush {
  TROUPE_FIELDS("flush");
};

} // namespace cfg

#if __has_include(<caf/anon_mail.hpp>) // CAF 1.x

#include <caf/anon_mail.hpp>
#include <caf/init_global_meta_objects.hpp>

CAF_BEGIN_TYPE_ID_BLOCK(config_store, caf::first_custom_type_id)
CAF_ADD_TYPE_ID(config_store, (cfg::put))
CAF_ADD_TYPE_ID(config_store, (cfg::get))
CAF_ADD_TYPE_ID(config_store, (cfg::setting))
CAF_ADD_TYPE_ID(config_store, (cfg::listing))
CAF_ADD_TYPE_ID(config_store, (cfg::answer))
CAF_ADD_TYPE_ID(config_store, (cfg::add_watch))
CAF_ADD_TYPE_ID(config_store, (cfg::changes))
CAF_ADD_TYPE_ID(config_store, (cfg::subscribe))
CAF_ADD_TYPE_ID(config_store, (cfg::flush))
CAF_END_TYPE_ID_BLOCK(config_store)

namespace cfg {
inline const bool has_type_ids = (caf::init_global_meta_objects<caf::id_block::config_store>(), true);

void tell(const caf::actor& to, auto message) { caf::anon_mail(std::move(message)).send(to); }
void remind(caf::event_based_actor* self, std::chrono::milliseconds delay, auto... values) {
  self->mail(std::move(values)...).delay(delay).send(caf::actor(self));
}
auto call(const auto& self, const auto& to, auto message) {
  return self->mail(std::move(message)).request(to, 1min);
}
} // namespace cfg

#else

namespace cfg {
void tell(const caf::actor& to, auto message) { caf::anon_send(to, std::move(message)); }
void remind(caf::event_based_actor* self, std::chrono::milliseconds delay, auto... values) {
  self->delayed_send(caf::actor(self), delay, std::move(values)...);
}
auto call(const auto& self, const auto& to, auto message) {
  return self->request(to, 1min, std::move(message));
}
} // namespace cfg

#endif
