#include "app/command_line.hpp"

#include "app/version.hpp"
#include "protocol/quote.hpp"

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <charconv>
#include <climits>
#include <csignal>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <fcntl.h>
#include <filesystem>
#include <fmt/format.h>
#include <memory>
#include <new>
#include <set>
#include <sys/stat.h>
#include <system_error>
#include <unistd.h>

namespace troupe::app {

namespace {

std::string validate_uint64(const std::string& text) {
  std::uint64_t number = 0;
  const auto* end = text.data() + text.size();
  const auto [stop, error] = std::from_chars(text.data(), end, number);
  return error == std::errc() && stop == end ? "" : "must be a whole number from 0 to 18446744073709551615";
}

} // namespace

usage_error server_tools_error(std::string_view input, std::string_view subcommand) {
  return usage_error(fmt::format("{} needs the server's code: run `troupe-server-tools {}` with the same "
                                 "arguments. In a source tree, `scripts/run chaos --server --help` builds it",
                                 input, subcommand));
}

std::string one_line(std::string text) {
  while (!text.empty() && text.back() == '\n')
    text.pop_back();
  std::replace(text.begin(), text.end(), '\n', ' ');
  return text;
}

std::string pluralize(std::uint64_t number, std::string_view noun) {
  return fmt::format("{} {}{}", number, noun, number == 1 ? "" : noun.ends_with("ch") ? "es" : "s");
}

namespace {

void reject_empty_values(CLI::App& app) {
  for (auto* option : app.get_options())
    if (option->get_items_expected_max() > 0)
      option->check([](const std::string& text) { return text.empty() ? "is empty" : std::string(); }, "");
  for (auto* command : app.get_subcommands({}))
    reject_empty_values(*command);
}

/// A word for an option's value, instead of CLI11's notation, such as `UINT:UINT in [1 - 256]`.
std::string placeholder_for(CLI::Option& option) {
  const auto notation = option.get_type_name();
  const auto type = notation.substr(0, notation.find(':'));
  if (const auto choices = notation.find(":{"); choices != notation.npos) {
    auto text = notation.substr(choices + 2, notation.find('}') - choices - 2);
    std::ranges::replace(text, ',', '|');
    return text;
  }
  if (notation.find(":SECONDS") != notation.npos)
    return "SECONDS";
  return type == "UINT" || type == "INT" ? "N" : type == "FLOAT" ? "NUMBER" : type;
}

void use_plain_placeholders(CLI::App& app) {
  for (auto* option : app.get_options()) {
    if (option->get_items_expected_max() == 0 || !option->get_option_text().empty())
      continue;
    auto text = placeholder_for(*option);
    if (option->get_expected_max() > 1 && !text.ends_with("..."))
      text += option->get_delimiter() == ',' ? ",..." : " ...";
    if (const auto usual = option->get_default_str(); !usual.empty())
      text += fmt::format(" (default: {})", usual);
    if (!option->get_envname().empty())
      text += fmt::format(" (or ${})", option->get_envname());
    option->option_text(text + (option->get_required() ? " (required)" : ""));
  }
  for (auto* command : app.get_subcommands({}))
    use_plain_placeholders(*command);
}

/// CLI11 2.4 silently drops an environment variable that fails validation. Throws that validation error.
void reject_dropped_variables(CLI::App& app) {
  for (auto* option : app.get_options()) {
    const char* const value = std::getenv(option->get_envname().c_str());
    if (option->count() == 0 && value != nullptr && *value != '\0')
      option->add_result(std::string(value))->run_callback();
  }
}

/// The options of a default action are many, and would push the subcommands off the screen.
class subcommands_first_formatter : public CLI::Formatter {
 public:
  std::string make_help(const CLI::App* app, std::string name, CLI::AppFormatMode mode) const override {
    return make_description(app) + make_usage(app, std::move(name)) + make_positionals(app) +
           make_subcommands(app, mode) + make_groups(app, mode) + '\n' + make_footer(app);
  }
};

/// Throws an error that lists the valid subcommands, unless `arg` is an option.
void reject_subcommand(const CLI::App& app, const std::string& arg) {
  std::string known;
  for (const auto* command : app.get_subcommands({}))
    known += fmt::format("{}{}", known.empty() ? "" : ", ", command->get_name());
  if (arg.empty())
    throw usage_error(fmt::format("missing subcommand, expected one of: {}", known));
  if (!arg.starts_with('-'))
    throw usage_error(fmt::format("unknown subcommand \"{}\", expected one of: {}", arg, known));
}

} // namespace

bool parse_command_line(CLI::App& app, int argc, char** argv) {
  app.set_version_flag("--version", fmt::format("{} {}", app.get_name(), version));
  reject_empty_values(app);
  try {
    app.parse(argc, argv);
    reject_dropped_variables(app);
    return true;
  } catch (const CLI::Success& help) {
    use_plain_placeholders(app);
    app.exit(help);
    return false;
  } catch (const CLI::ConfigError& error) { // its message lacks the file name
    throw usage_error(fmt::format("{}: {}", app.get_config_ptr()->as<std::string>(), one_line(error.what())));
  } catch (const CLI::ParseError& error) {
    if (app.get_require_subcommand_min() > 0 && app.get_subcommands().empty())
      reject_subcommand(app, argc > 1 ? argv[1] : "");
    throw usage_error(one_line(error.what()));
  }
}

bool parse_default_command(CLI::App& app, int argc, char** argv) {
  app.require_subcommand(0, 1);
  app.formatter(std::make_shared<subcommands_first_formatter>());
  for (auto* command : app.get_subcommands({}))
    command->preparse_callback([&app, command](std::size_t) {
      for (auto* option : app.get_options()) {
        if (option->count() > 0 && option != app.get_help_ptr())
          throw usage_error(fmt::format("the subcommand {} must be the first argument", command->get_name()));
        option->envname("");
      }
      app.set_config();
    });
  return parse_command_line(app, argc, argv) && app.get_subcommands().empty();
}

namespace {

/// Returns false if the file does not exist.
bool stat_path(const std::string& path, struct stat& info) {
  return (path == "-" ? ::fstat(STDIN_FILENO, &info) : ::stat(path.c_str(), &info)) == 0;
}

} // namespace

std::filesystem::path temp_directory_path() {
  std::error_code error;
  auto directory = std::filesystem::temp_directory_path(error);
  if (!error)
    return directory;
  for (const char* name : {"TMPDIR", "TMP", "TEMP", "TEMPDIR"}) // in order of precedence
    if (const char* value = std::getenv(name))
      throw usage_error(fmt::format("{}={}: {}", name, value, error.message()));
  throw usage_error(fmt::format("/tmp: {}", error.message()));
}

void reject_duplicate_inputs(const std::vector<std::string>& inputs) {
  std::set<std::pair<dev_t, ino_t>> seen;
  for (const auto& path : inputs) {
    struct stat in {};
    if (stat_path(path, in) && !seen.emplace(in.st_dev, in.st_ino).second)
      throw usage_error(fmt::format("{} is given twice", path));
  }
}

void reject_duplicate_outputs(const std::vector<std::string>& outputs) {
  std::set<std::string> seen;
  for (const auto& path : outputs) {
    std::error_code error;
    const auto canonical = path == "-" ? path : std::filesystem::weakly_canonical(path, error).string();
    if (!path.empty() && !seen.insert(canonical).second)
      throw usage_error(fmt::format("{} would be written twice", path));
  }
}

namespace {

/// Opens /dev/null on any closed standard descriptor. Otherwise output could go to the next file opened.
void reserve_standard_descriptors() {
  for (int descriptor = ::open("/dev/null", O_RDWR); descriptor >= 0; descriptor = ::dup(descriptor))
    if (descriptor > STDERR_FILENO) {
      ::close(descriptor);
      break;
    }
}

void finish_output() {
  errno = 0;
  if (std::fflush(stdout) != 0 || std::ferror(stdout) != 0)
    throw usage_error(
        fmt::format("standard output: {}", errno != 0 ? std::strerror(errno) : "incomplete write"));
}

/// Formatted in advance, because the out-of-memory handler cannot allocate.
struct exit_message {
  std::string text;
  int status = 0;
};
exit_message out_of_memory;

/// Exits directly: std::bad_alloc would terminate a worker thread, or be swallowed by an actor.
[[noreturn]] void on_out_of_memory() {
  static std::atomic_flag is_exiting;
  while (is_exiting.test_and_set()) // another thread reports it, and ends the process
    ::pause();
  [[maybe_unused]] const auto ignored =
      ::write(STDERR_FILENO, out_of_memory.text.data(), out_of_memory.text.size());
  ::_exit(out_of_memory.status);
}

/// Adds context to the bare EAGAIN that std::thread throws.
std::string describe_system_error(const std::system_error& error) {
  const bool is_thread_error =
      error.code() == std::errc::resource_unavailable_try_again && error.what() == error.code().message();
  return is_thread_error
             ? fmt::format("cannot start a thread: {}. Allow more memory or more processes", error.what())
             : error.what();
}

} // namespace

namespace {
std::string running_program;
} // namespace

const std::string& program_name() { return running_program; }

void set_current_input(const std::string& path) {
  out_of_memory.text = fmt::format("{}: {}{}out of memory\n", running_program, printable(path, PATH_MAX),
                                   path.empty() ? "" : ": ");
}

/// Reports a lack of memory before `main`, where CAF 1.x allocates its table of message types.
[[gnu::constructor(500)]] static void report_early_out_of_memory() {
  std::set_new_handler([] {
    std::fprintf(stderr, "%s: out of memory\n", program_invocation_short_name);
    std::_Exit(2);
  });
}

int run_program(const std::string& name, int error_status, const std::function<int()>& run) {
  running_program = name;
  reserve_standard_descriptors();
  out_of_memory.status = error_status;
  set_current_input("");
  std::set_new_handler(on_out_of_memory);
  std::signal(SIGXFSZ, SIG_IGN); // fail with EFBIG instead
  std::string reason;
  try {
    const auto status = run();
    finish_output();
    return status;
  } catch (const std::system_error& error) { // also thrown by fmt, without naming the stream
    reason = std::ferror(stdout) != 0 ? fmt::format("standard output: {}", error.code().message())
                                      : describe_system_error(error);
  } catch (const std::exception& error) {
    reason = error.what();
  }
  std::fputs(fmt::format("{}: {}\n", name, printable(one_line(reason), std::string::npos)).c_str(), stderr);
  return error_status;
}

CLI::Validator seconds_validator(double min, double max) {
  const auto check = [min, max](const std::string& text) {
    char* end = nullptr;
    const double seconds = std::strtod(text.c_str(), &end);
    const bool is_number = !text.empty() && *end == '\0';
    return is_number && seconds >= min && seconds <= max
               ? std::string()
               : fmt::format("must be a number of seconds from {} to {}", min, max);
  };
  return {check, "SECONDS", "seconds"};
}

CLI::Validator uint64_validator() { return {validate_uint64, "", "whole number"}; }

} // namespace troupe::app
