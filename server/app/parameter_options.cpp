#include "server/app/parameter_options.hpp"

#include "server/resp/parameter_help.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>

namespace troupe::app {

namespace {

/// Other options reject an empty value, but `--save ""` is valid. It passes that check in this form.
constexpr std::string_view empty_value = "\"\"";

std::string environment_variable(std::string name) {
  std::ranges::transform(name, name.begin(), [](unsigned char letter) {
    return letter == '-' ? '_' : static_cast<char>(std::toupper(letter));
  });
  return "TROUPE_" + name;
}

std::string help_group(const redis::parameter_description& parameter) {
  if (!parameter.has_effect)
    return ""; // hidden
  return parameter.initial.scope == redis::scope::node
             ? "Parameters of CONFIG SET for this node"
             : "Parameters of CONFIG SET for the cluster, unless it has them already";
}

constexpr std::string_view needs_data_advice =
    "add --data DIR, and every write is on disk before it is acknowledged";

/// Adds the remedy for a parameter that accepts only one value.
std::string explain_problem(std::string_view name, const std::string& problem,
                            const redis::settings& config) {
  if (name == "appendonly")
    return std::string(config.is_durable ? "a node with --data always keeps a log: remove one of the two"
                                         : needs_data_advice);
  if (name == "appendfsync")
    return problem + ", because a write is on disk before it is acknowledged: remove the setting";
  if (name == "maxmemory-policy")
    return problem + ", because Troupe never evicts a key: remove the setting, and give cached keys a TTL";
  return name == "acl-pubsub-default" || name == "tcp-keepalive" ? problem + ": remove the setting" : problem;
}

} // namespace

parameter_options::parameter_options(CLI::App& app) {
  for (const auto& parameter : redis::settable_parameters()) {
    const std::string name(parameter.initial.name);
    if (app.get_option_no_throw("--" + name) != nullptr)
      continue;
    const auto help = redis::describe_parameter(name);
    options_.push_back(
        app.add_option("--" + name)
            ->description(help.description)
            ->envname(environment_variable(name))
            ->type_name(std::string(help.value_name))
            ->default_str(help.default_value)
            ->group(help_group(parameter))
            ->allow_extra_args(name == "save" || parameter.initial.value.find(' ') != std::string::npos)
            ->join(' ') // the configuration file splits a value at spaces
            ->transform(
                [](const std::string& value) { return value.empty() ? std::string(empty_value) : value; }));
  }
  const auto reject = [](const std::string&) {
    throw usage_error(
        "--requirepass is not supported, because command lines and configuration files are often "
        "readable by all local users: set TROUPE_PASSWORD, or use --password-file FILE");
  };
  app.add_option_function<std::string>("--requirepass", reject)->envname("TROUPE_REQUIREPASS")->group("");
}

std::vector<cluster::setting> parameter_options::apply(redis::settings& config) const {
  std::vector<cluster::setting> replicated;
  for (const auto* const option : options_) {
    if (option->count() == 0)
      continue;
    const auto& name = option->get_lnames().front();
    auto value = option->as<std::string>();
    if (value == empty_value)
      value.clear();
    if (const auto problem = check_parameter(config, name, value); !problem.empty())
      throw usage_error(fmt::format("--{} {}: {}", name, value, explain_problem(name, problem, config)));
    if (name == "save" && !value.empty() && !config.is_durable)
      throw usage_error(fmt::format("--save {}: {}", value, needs_data_advice));
    const std::string_view args[] = {name, value};
    auto changes = redis::parse_changes(config, args);
    redis::apply_changes(config, changes.local);
    for (auto& change : changes.replicated) {
      if (std::ranges::count(replicated, change.name, &cluster::setting::name) > 0)
        throw usage_error(fmt::format("--{} is another name for --{}: give only one", name, change.name));
      replicated.push_back(std::move(change));
    }
  }
  return replicated;
}

std::string check_parameter(const redis::settings& config, std::string_view name, std::string_view value) {
  constexpr std::string_view end_of_preamble = "') - ";
  const std::string_view args[] = {name, value};
  const auto error = redis::parse_changes(config, args).error;
  const auto position = error.find(end_of_preamble);
  return position == error.npos ? error : error.substr(position + end_of_preamble.size());
}

} // namespace troupe::app
