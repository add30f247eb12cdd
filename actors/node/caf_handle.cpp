#include "actors/node/caf_handle.hpp"

#include "actors/runtime/caf.hpp"

#include <caf/typed_response_promise.hpp>

#include <map>

TROUPE_REGISTER_MESSAGE_TYPES(troupe_node)

namespace troupe {

namespace {

#if TROUPE_CAF_MAJOR == 0
using node_proxy = node_handle::extend<caf::reacts_to<std::uint64_t, reply>>;
#else
using node_proxy = node_handle::extend<caf::result<void>(std::uint64_t, reply)>;
#endif

/// Only an actor's own thread may deliver its promises, so each reply returns to the actor as a message.
class proxy_actor : public node_proxy::base {
 public:
  proxy_actor(caf::actor_config& config, const troupe::node* target)
      : node_proxy::base(config), submit_(target->submitter()) {}

  behavior_type make_behavior() override {
    return {[this](const command& cmd) {
              const auto number = ++last_number_;
              submit_(cmd, [self = node_proxy(this), number](reply result) {
#if TROUPE_CAF_MAJOR == 0
                caf::anon_send(self, number, std::move(result));
#else
                caf::anon_mail(number, std::move(result)).send(self);
#endif
              });
              return promises_.emplace(number, make_response_promise<reply>()).first->second;
            },
            [this](std::uint64_t number, reply& result) {
              promises_.extract(number).mapped().deliver(std::move(result));
            }};
  }

 private:
  std::function<void(command, std::function<void(reply)>)> submit_;
  std::map<std::uint64_t, caf::typed_response_promise<reply>> promises_;
  std::uint64_t last_number_ = 0;
};

} // namespace

node_handle spawn_handle(caf::actor_system& system, const node& target) {
  return system.spawn<proxy_actor>(&target);
}

} // namespace troupe
