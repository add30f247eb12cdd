// An actor of a CAF application uses a node with ask(...).then(...). The node is a cluster by itself
// here. With more members, nothing else changes.

#include "counters.hpp"

#include <troupe/caf.hpp>

#include <caf/actor_system_config.hpp>
#include <caf/event_based_actor.hpp>

#include <cstdio>
#include <cstdlib>

/// Counts ten visits without waiting for the replies, and then reads the counter.
void count_visits(caf::event_based_actor* self, const troupe::typed_handle<counters>& store,
                  std::string* shown) {
  for (int visit = 1; visit <= 10; ++visit)
    troupe::ask(self, store, increment{"visits"}).then([=](const troupe::result_of<counters, increment>&) {
      if (visit == 10) // a read could overtake the writes that have not been answered
        troupe::ask(self, store, value_of{"visits"}).then([=](const auto& result) {
          *shown = troupe::show(result);
        });
    });
}

int main(int argc, char** argv) try {
  auto directory = (std::filesystem::temp_directory_path() / "troupe-example-XXXXXX").string();
  if (!mkdtemp(directory.data()))
    throw std::runtime_error("cannot create " + directory);
  std::string visits;
  {
    troupe::typed_node<counters> node({.application = "counters",
                                       .name = "a",
                                       .initial_cluster = {{"a", argc > 1 ? argv[1] : "127.0.0.1:7100"}},
                                       .data = directory});
    caf::actor_system_config config;
    caf::actor_system system(config); // its destructor waits for the actors
    system.spawn(count_visits, troupe::spawn_handle(system, node), &visits);
  }
  std::filesystem::remove_all(directory);
  std::printf("visits: %s\n", visits.c_str());
  return visits == "10" ? 0 : 1;
} catch (const std::exception& error) {
  std::fprintf(stderr, "%s\n", error.what());
  return 2;
}
