// An actor of a CAF application uses a node with request(...).then(...). The node is a cluster by itself
// here. With more members, nothing else changes.

#include <actors/node/caf_handle.hpp>

#include <caf/actor_system_config.hpp>
#include <caf/event_based_actor.hpp>

#include <cstdio>
#include <cstdlib>

using namespace std::chrono_literals;

/// Appends ten digits without waiting for the replies, and then reads them back.
void append_digits(caf::event_based_actor* self, const troupe::node_handle& store, std::string* digits) {
  const auto request = [=](troupe::command cmd) {
#if __has_include(<caf/anon_mail.hpp>) // CAF 1.x
    return self->mail(std::move(cmd)).request(store, 15s);
#else
    return self->request(store, 15s, std::move(cmd));
#endif
  };
  for (int digit = 0; digit < 10; ++digit)
    request({"APPEND", "digits", std::to_string(digit)}).then([=](const troupe::reply&) {
      if (digit == 9) // a read could overtake the writes that have not been answered
        request({"GET", "digits"}).then([=](const troupe::reply& result) { *digits = result.value; });
    });
}

int main(int argc, char** argv) try {
  auto directory = (std::filesystem::temp_directory_path() / "troupe-example-XXXXXX").string();
  if (!mkdtemp(directory.data()))
    throw std::runtime_error("cannot create " + directory);
  std::string digits;
  {
    troupe::node node({.application = "digits",
                       .make_state = troupe::actors::make_key_value_store,
                       .name = "a",
                       .initial_cluster = {{"a", argc > 1 ? argv[1] : "127.0.0.1:7100"}},
                       .data = directory});
    caf::actor_system_config config;
    caf::actor_system system(config); // its destructor waits for the actors
    system.spawn(append_digits, troupe::spawn_handle(system, node), &digits);
  }
  std::filesystem::remove_all(directory);
  std::printf("digits: %s\n", digits.c_str());
  return digits == "0123456789" ? 0 : 1;
} catch (const std::exception& error) {
  std::fprintf(stderr, "%s\n", error.what());
  return 2;
}
