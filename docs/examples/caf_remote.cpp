// One process publishes the handle of its node with CAF, and another one submits commands to it. CAF does not
// authenticate clients, so the handle is published on loopback only.

#include "counters.hpp"

#include <troupe/caf.hpp>

#include <caf/actor_system_config.hpp>
#include <caf/io/middleman.hpp>
#include <caf/scoped_actor.hpp>

#include <cstdio>
#include <cstdlib>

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
Value or_throw(caf::expected<Value> result, const char* problem) {
  if (!result)
    throw std::runtime_error(problem);
  return std::move(*result);
}

int run_client(std::uint16_t port) {
  networked_config config;
  caf::actor_system system(config);
  const troupe::typed_handle<counters> store{
      or_throw(system.middleman().remote_actor<troupe::node_handle>("127.0.0.1", port), "cannot connect")};
  const caf::scoped_actor self(system);
  const auto visits = troupe::ask(self, store, increment{"visits"}).get();
  std::printf("the other process has counted: %s\n", troupe::show(visits).c_str());
  return visits == 1U ? 0 : 1;
}

/// Serves until the client has ended.
int run_server(const std::string& directory) {
  const troupe::typed_node<counters> node({.application = "counters",
                                           .name = "a",
                                           .initial_cluster = {{"a", "127.0.0.1:7099"}},
                                           .data = directory});
  networked_config config;
  caf::actor_system system(config);
  const troupe::node_handle handle = troupe::spawn_handle(system, node);
  const auto port = or_throw(system.middleman().publish(handle, 0, "127.0.0.1"), "cannot publish");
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
