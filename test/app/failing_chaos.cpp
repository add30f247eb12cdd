// A variant of `troupe-sim chaos` in which every run fails: one client keeps retrying a request that exceeds
// the message size limit.

#include "app/command_line.hpp"
#include "app/sim/chaos.hpp"

namespace {

using namespace troupe;

chaos::outcome play_in_vain(const chaos::schedule& s, const chaos::teller& tell, trace::recorder* recorder) {
  auto hopeless = s;
  chaos::planned_request request;
  request.client = {0xC000};
  request.to = nobody;
  request.command = command{"SET", "k0", std::string(100'000, 'x')};
  request.manners.repeat_after = std::chrono::seconds(1);
  hopeless.requests.push_back(std::move(request));
  return chaos::play(hopeless, tell, recorder);
}

} // namespace

int main(int argc, char** argv) {
  return app::run_program("troupe-sim", 2, [&] {
    CLI::App parser("", "troupe-sim");
    int status = 0;
    sim::add_chaos_command(parser, status, play_in_vain);
    std::string subcommand = "chaos";
    std::vector<char*> arguments(argv, argv + argc);
    arguments.insert(arguments.begin() + 1, subcommand.data());
    app::read_arguments(parser, argc + 1, arguments.data());
    return status;
  });
}
