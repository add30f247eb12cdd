// troupe-check history: checks key-value histories for linearizability and list-append histories for strict
// serializability.

#include "actors/disk/input_file.hpp"
#include "app/check/command.hpp"
#include "app/check/history_report.hpp"
#include "app/command_line.hpp"
#include "app/output_file.hpp"
#include "app/print.hpp"
#include "testkit/check/trace/completeness.hpp"
#include "testkit/check/transactions/read.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <memory>

namespace troupe::check {

namespace {

constexpr std::size_t mebibyte = std::size_t{1} << 20U;

constexpr disk::file_kind history_text{.name = "a history", .max_mebibytes = 64, .limits_each_line = true};

struct history_options {
  std::vector<std::string> files;
  std::string format = "any";
  double time_limit_s = 10;
  std::size_t memory_mib = 256;
  std::string json;
  std::string initial_value;
};

std::optional<history::format> parse_format(const std::string& name) {
  for (const auto candidate : {history::format::troupe, history::format::jepsen, history::format::edn})
    if (to_string(candidate) == name)
      return candidate;
  return std::nullopt;
}

void add_initial_puts(history::operations& operations, const std::string& value) {
  history::add_initial_puts(operations, "--initial-value", [&](const std::string&) { return value; });
}

/// Whether no write of the operation's key had completed when it was called.
bool sees_initial_value(const history::operations& operations, const history::operation& reader) {
  return std::ranges::none_of(operations, [&](const history::operation& op) {
    return op.key == reader.key && op.kind != history::operation_kind::get && op.applied &&
           op.completion == history::completion::ok && op.return_time < reader.call_time;
  });
}

/// Returns the value that the offending operation observed, if `--initial-value` would explain it, and
/// otherwise an empty string. A failed write of that value is the likelier cause, which the option would
/// hide.
std::string possible_initial_value(const history::operations& operations,
                                   const history::counterexample& example,
                                   const history::check_limits& limits) {
  if (example.conflict.empty() || std::ranges::any_of(example.matching_writes, history::has_failed))
    return {};
  const auto& offender = example.conflict[example.offending_index];
  const auto value = offender.result.value_or(offender.expected);
  if (value.empty() || !sees_initial_value(operations, offender))
    return {};
  auto seeded = operations;
  add_initial_puts(seeded, value);
  const auto next = history::check(seeded, limits).counterexample;
  const bool is_contradicted = next && !next->conflict.empty() &&
                               sees_initial_value(operations, next->conflict[next->offending_index]);
  return is_contradicted ? "" : value;
}

checked_file check_history_file(const std::string& path, const history_options& options) {
  checked_file file;
  file.path = path;
  app::set_current_input(path);
  try {
    const auto text = disk::read_file(path, history_text);
    if (text.starts_with(R"({"event":"header")"))
      throw disk::input_error(
          fmt::format("{}: is a trace: check it with `troupe-check trace`, or convert it with "
                      "`troupe-trace export --to history`",
                      path));
    const std::chrono::nanoseconds time_limit(static_cast<std::int64_t>(options.time_limit_s * 1e9));
    if (options.format == list_append || (options.format == "any" && transactions::is_list_append(text))) {
      if (!options.initial_value.empty())
        throw disk::input_error(fmt::format("{}: has lists, to which --initial-value does not apply", path));
      const auto history = transactions::read(text);
      file.operations = history.transactions.size();
      if (std::ranges::count(history.transactions, history::completion::ok,
                             &transactions::transaction::completion) == 0)
        file.missing_success = "no operation succeeded";
      file.txn_result = transactions::check(history, time_limit);
      return file;
    }
    const auto explicit_format = parse_format(options.format);
    auto operations = history::read(text, explicit_format);
    file.format = explicit_format ? *explicit_format : *history::detect_format(text);
    file.operations = operations.size();
    file.missing_success = trace::find_missing_success(operations);
    history::check_limits limits;
    limits.time = time_limit;
    limits.memory_bytes = options.memory_mib * mebibyte;
    if (!options.initial_value.empty())
      add_initial_puts(operations, options.initial_value);
    file.result = history::check(operations, limits);
    if (file.result.counterexample)
      file.possible_initial_value = possible_initial_value(operations, *file.result.counterexample, limits);
  } catch (const history::read_error& error) {
    file.error = error.what();
    file.error_line = error.line;
  } catch (const disk::input_error& error) {
    file.error = std::string_view(error.what()).substr(path.size() + 2); // strip "FILE: "
  }
  return file;
}

exit_status status_of(const checked_file& file) {
  if (!file.error.empty())
    return bad_input;
  if (!file.missing_success.empty())
    return check_unknown;
  if (file.txn_result)
    return file.txn_result->is_strictly_serializable() ? check_passed : check_failed;
  switch (file.result.verdict) {
  case history::verdict::linearizable:
    return check_passed;
  case history::verdict::not_linearizable:
    return check_failed;
  case history::verdict::unknown:
    return check_unknown;
  }
  return bad_input;
}

void print_verdict(const checked_file& file, const history_options& options) {
  if (!file.error.empty())
    app::print(stderr, "troupe-check: {}\n", format_error(file));
  else if (options.json != "-")
    app::print("{}", app::lines{format_text(file)});
  std::fflush(stdout);
}

exit_status check_history_files(const history_options& options) {
  app::protect_inputs(options.files);
  app::prepare_outputs({options.json});
  auto status = check_passed;
  std::vector<checked_file> files;
  for (const auto& path : options.files) {
    files.push_back(check_history_file(path, options));
    print_verdict(files.back(), options);
    status = std::max(status, status_of(files.back()));
  }
  if (!options.json.empty())
    app::write_file(options.json, format_json(files));
  return status;
}

} // namespace

void add_history_command(CLI::App& app, exit_status& status) {
  constexpr std::size_t max_mebibytes = std::size_t{1} << 16U; // the cache uses 32-bit indices
  auto options = std::make_shared<history_options>();
  auto* command = app::add_subcommand(app, "history",
                                      "Checks key-value histories for linearizability, and transactional "
                                      "histories for strict serializability");
  command->footer("Exit status: 0 if all histories are valid, 1 for a violation, 2 if a verdict is unknown, "
                  "3 for unreadable input or a usage error. The highest status wins.");
  command->add_option("files", options->files, "History files; - reads standard input")->required();
  command->add_option("--format", options->format, "File format; detected from the first line by default")
      ->transform(CLI::IsMember({"any", "troupe", "jepsen", "edn", list_append}, CLI::ignore_case))
      ->capture_default_str();
  command
      ->add_option("--time-limit", options->time_limit_s,
                   "Time limit per file in seconds; if exceeded, the verdict is unknown")
      ->check(app::seconds_validator(0.001, app::max_run_seconds))
      ->capture_default_str();
  command
      ->add_option("--memory", options->memory_mib,
                   "Memory limit in MiB; if exceeded, the verdict is unknown")
      ->check(CLI::Range(std::size_t{1}, max_mebibytes))
      ->capture_default_str();
  command->add_option("--initial-value", options->initial_value,
                      "The value of every key before its first write, such as 0 (default: none)");
  command->add_option("--json", options->json, "Write a JSON report to this file; - for standard output");
  command->callback([options, &status] { status = check_history_files(*options); });
}

} // namespace troupe::check
