// Shows what run_chaos reports about six mistakes in the actors of the configuration store. Each replaces
// some handlers of one actor. The program fails unless the mistake is found, shrunk and replayed.
//
//   config_mistakes retry|gap|wrong_client|stale_read|timer|race [SEED]

#include "config_clients.hpp"

#include <iostream>

using namespace cfg;

/// Repeats a put after any failure, although one with the outcome `unknown` may have been executed.
struct retrying_gateway : gateway {
  using gateway::gateway;
  caf::behavior make_behavior() override {
    return caf::message_handler([this](const put& cmd) { write(cmd, make_response_promise()); })
        .or_else(gateway::make_behavior());
  }
  void write(const put& cmd, caf::response_promise promise, int retries = 2) {
    troupe::ask(this, node_, cmd).then([=, this](auto result, const troupe::reply& received) mutable {
      if (received.outcome != troupe::outcome::ok && retries > 0)
        write(cmd, promise, retries - 1);
      else
        promise.deliver(answer{std::move(result), received.mid, received.index});
    });
  }
};

/// Takes over the settings of a snapshot, but does not tell the watchers.
struct silent_notifier : notifier {
  using notifier::notifier;
  caf::behavior make_behavior() override {
    return caf::message_handler([this](const listing& all) {
             batch_ = {};
             published_ = all;
           })
        .or_else(notifier::make_behavior());
  }
};

/// Assumes that the node answers in the order of the requests.
struct queueing_gateway : gateway {
  using gateway::gateway;
  caf::behavior make_behavior() override {
    return caf::message_handler([this](const put& cmd) { pass_on(cmd); },
                                [this](const get& cmd) { pass_on(cmd); })
        .or_else(gateway::make_behavior());
  }
  void pass_on(const auto& cmd) {
    waiting.push_back(make_response_promise());
    troupe::ask(this, node_, cmd).then([this](auto result, const troupe::reply& received) {
      waiting.front().deliver(answer{std::move(result), received.mid, received.index});
      waiting.pop_front();
    });
  }
  std::deque<caf::response_promise> waiting;
};

/// Saves a round trip by reading the state of its own node.
struct hasty_gateway : gateway {
  using gateway::gateway;
  caf::behavior make_behavior() override {
    return caf::message_handler([this](const get& cmd) { read(cmd, make_response_promise()); })
        .or_else(gateway::make_behavior());
  }
  void read(const get& cmd, caf::response_promise promise) {
    troupe::ask(this, node_, cmd, troupe::freshness::stale)
        .then([=](auto result, const troupe::reply& received) mutable {
          promise.deliver(answer{std::move(result), received.mid, received.index});
        });
  }
};

/// Skips a flush while nobody watches. The batch is then never empty again, so no change sets the timer.
struct thrifty_notifier : notifier {
  using notifier::notifier;
  caf::behavior make_behavior() override {
    return caf::message_handler([this](flush) {
             if (!watchers_.empty())
               publish_batch();
           })
        .or_else(notifier::make_behavior());
  }
};

/// Passes the notifier's listing on, instead of delegating the request. The first changes can overtake it.
struct relaying_gateway : gateway {
  using gateway::gateway;
  caf::behavior make_behavior() override {
    return caf::message_handler([this](const add_watch& request) { relay(request, make_response_promise()); })
        .or_else(gateway::make_behavior());
  }
  void relay(const add_watch& request, caf::response_promise promise) {
    call(this, notifier_, request)
        .then([=](const listing& all) mutable { promise.deliver(all); },
              [=](caf::error& error) mutable { promise.deliver(error); });
  }
};

template <class Gateway, class Notifier>
caf::actor spawn_with(caf::actor_system& system, const store_handle& node) {
  return system.spawn<Gateway>(node, system.spawn<Notifier>(node));
}

struct mistake {
  std::string_view name, failure;
  decltype(&spawn_actors) spawn;
};
constexpr mistake mistakes[] = {
    {"retry", "a put is executed once", spawn_with<retrying_gateway, notifier>},
    {"gap", "watches have no gaps", spawn_with<gateway, silent_notifier>},
    {"wrong_client", "answers match requests", spawn_with<queueing_gateway, notifier>},
    {"stale_read", "reads are fresh", spawn_with<hasty_gateway, notifier>},
    {"timer", "watchers catch up", spawn_with<gateway, thrifty_notifier>},
    {"race", "a watch begins with a listing", spawn_with<relaying_gateway, notifier>}};

void expect(bool holds, const char* otherwise) {
  if (!holds)
    throw std::runtime_error(otherwise);
}

int main(int argc, char** argv) try {
  const auto* const chosen = std::ranges::find(mistakes, argc > 1 ? argv[1] : "", &mistake::name);
  expect(chosen != std::end(mistakes),
         "usage: config_mistakes retry|gap|wrong_client|stale_read|timer|race [SEED]");
  troupe::testkit::typed_chaos_options<store> options{.on_start = chosen->spawn,
                                                      .action = act,
                                                      .final_check = check_watchers,
                                                      .seed = argc > 2 ? std::stoul(argv[2]) : 1,
                                                      .runs = 100};
  const auto failure = troupe::testkit::run_chaos<store>(options);
  expect(failure.has_value(), "the mistake is not found");
  const auto& report = failure->report;
  std::cout << report << '\n';
  expect(failure->violation.starts_with(chosen->failure), "it has the name of another mistake");
  expect(std::ranges::count(report, '\n') - 2 <= 10, "more than ten actions and faults remain");

  const auto line = report.substr(report.rfind('\n')); // replay with .seed = 1, .keep = "f2,r7"
  options.seed = std::stoul(line.substr(line.find('=') + 1));
  options.keep = line.substr(line.find('"') + 1, line.rfind('"') - line.find('"') - 1);
  const auto replayed = troupe::testkit::run_chaos<store>(options);
  expect(replayed && replayed->violation == failure->violation, "the last line does not replay it");
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
