#include "server/admin/import/import.hpp"

#include "server/admin/import/comparison.hpp"
#include "server/admin/import/importer.hpp"
#include "server/admin/import/replication.hpp"
#include "server/admin/login_options.hpp"

#include <fmt/format.h>

namespace troupe::app {

namespace migration {
namespace {

constexpr const char* one_shard_help = "read only the node SOURCE, instead of all shards of its cluster";

dataset open_file(const location_arguments& file) {
  dataset result{file.name};
  result.parts.push_back({file.name, spool_file::open(file.name)});
  return result;
}

struct import_arguments {
  location_arguments source, target;
  bool replace = false, add = false, follow = false, scan = false;
  std::vector<std::string> slots;
};

slot_list parse_slot_arguments(const std::vector<std::string>& words) {
  slot_list slots;
  for (const auto& word : words) {
    const auto range = parse_slots(word);
    if (range.size() != 1 || word.ends_with('-') || word.find(' ') != word.npos)
      throw usage_error(fmt::format("--slots {}: expected slots from 0 to 16383, such as 0-5460,7000", word));
    slots.push_back(range.front());
  }
  return slots;
}

bool run_import(const import_arguments& arguments) {
  const auto existing = arguments.replace ? existing_data::remove
                        : arguments.add   ? existing_data::keep
                                          : existing_data::reject;
  const import_options options{arguments.target.server(), existing, arguments.follow, arguments.scan,
                               parse_slot_arguments(arguments.slots)};
  if (!arguments.source.is_path())
    return import_server(arguments.source.server(), options);
  if (arguments.follow || arguments.scan)
    throw usage_error("--follow and --scan need a running source: expected HOST:PORT");
  return import_file(open_file(arguments.source), options);
}

void add_import(CLI::App& app, int& status) {
  const auto arguments = std::make_shared<import_arguments>();
  auto* command = app.add_subcommand(
      "import",
      "Copies keys and functions from an RDB file, Redis 5 or later, or Valkey, then verifies them");
  arguments->target.name = local_node_address();
  command->footer(
      "Exit status: 0 if the target equals the source, apart from what --add has kept, 1 if not or if that "
      "is unknown, 2 on error.");
  command
      ->add_option("SOURCE", arguments->source.name,
                   "an RDB file, or HOST:PORT of a server or of any node of a cluster; not modified")
      ->required();
  command
      ->add_option(
          "--to", arguments->target.name,
          "any node of the target cluster (default: 127.0.0.1, with the port in TROUPE_PORT or 6379)")
      ->type_name("HOST:PORT");
  auto* replace = command->add_flag("--replace", arguments->replace, "delete all data in the target first");
  command->add_flag("--add", arguments->add, "keep the target's data, but overwrite keys of the same name")
      ->excludes(replace);
  auto* follow = command->add_flag("--follow", arguments->follow,
                                   "keep applying the source's writes; Ctrl-C or SIGTERM cuts over");
  command->add_flag("--scan", arguments->scan, "read the source with SCAN and DUMP instead of as a replica")
      ->excludes(follow);
  command->add_option("--slots", arguments->slots, "copy only the keys of these hash slots, and no functions")
      ->type_name("FIRST-LAST,...")
      ->delimiter(',')
      ->allow_extra_args(false)
      ->excludes(follow)
      ->excludes(replace);
  add_one_shard_option(*command, arguments->source, one_shard_help);
  add_login_options(*command, arguments->target, "", "the target");
  add_login_options(*command, arguments->source, "from-", "the source");
  command->callback([arguments, &status] { status = run_import(*arguments) ? 0 : 1; });
}

dataset snapshot_of(const location_arguments& location) {
  return location.is_path() ? open_file(location) : take_dataset(location.server(), take_snapshot);
}

void add_compare(CLI::App& app, int& status) {
  const auto sides = std::make_shared<std::pair<location_arguments, location_arguments>>();
  auto* command = app.add_subcommand(
      "compare", "Compares the keys and functions of two RDB files or servers of any kind");
  command->footer("Exit status: 0 if they are equal, 1 if not, 2 on error.");
  command->add_option("SOURCE", sides->first.name, "an RDB file, or HOST:PORT of a server")->required();
  command->add_option("TARGET", sides->second.name, "an RDB file, or HOST:PORT of a server")->required();
  add_one_shard_option(*command, sides->first, one_shard_help);
  add_login_options(*command, sides->second, "", "the target");
  add_login_options(*command, sides->first, "from-", "the source");
  command->callback([sides, &status] {
    const auto source = snapshot_of(sides->first);
    status = compare_snapshots(source, snapshot_of(sides->second), extra_data::differs) ? 0 : 1;
  });
}

} // namespace
} // namespace migration

void add_import_commands(CLI::App& app, int& status) {
  migration::add_import(app, status);
  migration::add_compare(app, status);
}

} // namespace troupe::app
