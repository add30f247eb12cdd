// One process publishes the handle of its node with CAF, and another one submits commands to it. CAF does not
// authenticate clients, so the handle is published on loopback only.

#include <actors/node/caf_handle.hpp>

#include <caf/actor_system_config.hpp>
#include <caf/io/middleman.hpp>
#include <caf/scoped_actor.hpp>

#include <cstdio>
#include <cstdlib>

using namespace std::chrono_literals;

namespace {

struct networked_config : caf::actor_system_config {
  networked_config() {
#if __has_include(<caf/anon_mail.hpp>) // CAF 1.x
    caf::io::middleman::init_global_meta_objects();
#endif
    load<caf::io::middleman>();
    troupe::add_message_types(*this);
  }
};

template <class Value>
Value value_of(caf::expected<Value> result, const char* problem) {
  if (!result)
    throw std::runtime_error(problem);
  return std::move(*result);
}

int run_client(std::uint16_t port) {
  networked_config config;
  caf::actor_system system(config);
  const auto store =
      value_of(system.middleman().remote_actor<troupe::node_handle>("127.0.0.1", port), "cannot connect");
  const caf::scoped_actor self(system);
  troupe::reply last;
  for (const auto& cmd : {troupe::command{"SET", "greeting", "hello"}, troupe::command{"GET", "greeting"}}) {
#if __has_include(<caf/anon_mail.hpp>)
    auto pending = self->mail(cmd).request(store, 15s);
#else
    auto pending = self->request(store, 15s, cmd);
#endif
    std::move(pending).receive([&](const troupe::reply& result) { last = result; },
                               [&](const caf::error&) {
                                 last = {troupe::outcome::unknown, "no answer"};
                               });
  }
  std::printf("the other process has read: %s\n", last.value.c_str());
  return last.outcome == troupe::outcome::ok && last.value == "hello" ? 0 : 1;
}

/// Serves until the client has ended.
int run_server(const std::string& directory) {
  const troupe::node node({.application = "greetings",
                           .make_state = troupe::actors::make_key_value_store,
                           .name = "a",
                           .initial_cluster = {{"a", "127.0.0.1:7099"}},
                           .data = directory});
  networked_config config;
  caf::actor_system system(config);
  const auto handle = troupe::spawn_handle(system, node);
  const auto port = value_of(system.middleman().publish(handle, 0, "127.0.0.1"), "cannot publish");
  const int status = std::system(("exec /proc/$PPID/exe " + std::to_string(port)).c_str());
  caf::anon_send_exit(handle, caf::exit_reason::user_shutdown);
  return status == 0 ? 0 : 1;
}

} // namespace

int main(int argc, char** argv) try {
  if (argc > 1)
    return run_client(static_cast<std::uint16_t>(std::stoul(argv[1])));
  auto directory = (std::filesystem::temp_directory_path() / "troupe-example-XXXXXX").string();
  if (!mkdtemp(directory.data()))
    throw std::runtime_error("cannot create " + directory);
  const int status = run_server(directory);
  std::filesystem::remove_all(directory);
  return status;
} catch (const std::exception& error) {
  std::fprintf(stderr, "%s\n", error.what());
  return 2;
}
