// Runs one of the configuration store's three nodes with its actors, until its standard input ends. It sends
// each line of that to the gateway:
//
//   put KEY VALUE, get KEY, watch

#include "config_actors.hpp"

#include <caf/actor_system_config.hpp>
#include <caf/scoped_actor.hpp>

#include <iostream>
#include <iterator>
#include <sstream>

using namespace cfg;

void print(const std::string& line) { std::cout << line + '\n' << std::flush; }

caf::behavior print_changes(caf::event_based_actor* self, const caf::actor& gateway) {
  const auto on_listing = [](const listing& all) {
    for (const auto& [key, current] : all.settings)
      print("watch: " + troupe::show(current));
  };
  call(self, gateway, add_watch{self}).then(on_listing);
  return {on_listing, [](const changes& batch) {
            for (const auto& change : batch.settings)
              print("watch: " + troupe::show(change));
          }};
}

void serve_input(caf::actor_system& system, const caf::actor& gateway) {
  const caf::scoped_actor self(system);
  const auto execute = [&](const auto& cmd) {
    call(self, gateway, cmd)
        .receive(
            [](const answer& received) {
              print(std::format("{} (MID {}, index {})", troupe::show(received.result), received.mid,
                                received.index));
            },
            [](caf::error& error) { print("no answer: " + to_string(error)); });
  };
  std::vector<caf::actor> watchers;
  for (std::string line; std::getline(std::cin, line);) {
    std::istringstream in(line);
    const std::vector<std::string> words(std::istream_iterator<std::string>{in}, {});
    if (words.size() == 3 && words[0] == "put")
      execute(put{words[1], words[2]});
    else if (words.size() == 2 && words[0] == "get")
      execute(get{words[1]});
    else if (words.size() == 1 && words[0] == "watch")
      watchers.push_back(system.spawn(print_changes, gateway));
    else
      print("invalid command");
  }
  for (const auto& watcher : watchers)
    caf::anon_send_exit(watcher, caf::exit_reason::user_shutdown);
}

int main(int argc, char** argv) try {
  if (argc != 3)
    throw std::invalid_argument("usage: config_node a|b|c DIRECTORY");
  caf::actor_system_config config;
  caf::actor_system system(config); // it must outlive the node, whose state has a handle to the notifier
  const troupe::typed_node<store> node({
      .application = "config",
      .name = argv[1],
      .initial_cluster = {{"a", "127.0.0.1:7145"}, {"b", "127.0.0.1:7146"}, {"c", "127.0.0.1:7147"}},
      .data = argv[2],
      .on_stop = [](std::string_view reason) { std::cerr << "stopped: " + std::string(reason) + '\n'; },
  });
  const auto gateway = spawn_actors(system, troupe::spawn_admin_handle(system, node));
  print(std::format("{} has started", argv[1]));
  serve_input(system, gateway);
  caf::anon_send_exit(gateway, caf::exit_reason::user_shutdown);
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 2;
}
