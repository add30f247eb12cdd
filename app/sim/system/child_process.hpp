#pragma once
// A replica process in its own process group, with stdout and stderr captured by pipes.

#include "actors/system/file_descriptor.hpp"
#include "app/sim/system/watchdog.hpp"

#include <array>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <sys/types.h>
#include <vector>

namespace troupe::sim {

enum class output_stream { standard_output, standard_error };

/// Splits a stream of output into printable lines, truncated to 2000 bytes.
class output_lines {
 public:
  using line_sink = std::function<void(output_stream, const std::string&)>;
  explicit output_lines(output_stream stream) : stream_(stream) {}
  void append(std::string_view text, const line_sink& sink);
  /// Passes on an unterminated last line.
  void flush(const line_sink& sink);

 private:
  output_stream stream_;
  std::string partial_line_;
};

struct child_options {
  int input = -1;  ///< becomes stdin, instead of /dev/null
  int output = -1; ///< becomes stdout, which is then not captured
  /// Runs in the child just before exec, so it may make only async-signal-safe calls.
  void (*prepare)() = nullptr;
};

class child_process {
 public:
  using line_sink = output_lines::line_sink;
  static constexpr std::size_t max_read_bytes = 16'384;

  /// Executes `arguments[0]`. Throws std::system_error on failure. The watchdog must outlive the child.
  /// @param environment  changes to the inherited environment: `NAME=value` sets, `NAME` unsets
  child_process(const std::vector<std::string>& arguments, const watchdog& guard,
                const std::vector<std::string>& environment = {}, const child_options& options = {});
  child_process(child_process&& other) noexcept;
  child_process& operator=(child_process&&) = delete;
  /// Kills the whole group and waits for the child.
  ~child_process();

  pid_t id() const { return pid_; }
  /// Sends a signal to the whole process group.
  void signal(int signal_number) const;
  /// Describes how the process exited; nullopt while it is running. Does not reap it, so that its process
  /// group ID cannot be reused.
  std::optional<std::string> exit_description() const;

  /// The pipes of stdout and stderr, -1 once they are closed.
  std::array<int, 2> pipes() const { return {output_[0].pipe.get(), output_[1].pipe.get()}; }
  /// Reads up to `max_bytes` from each pipe without blocking. Passes complete lines to `sink`, truncated to
  /// 2000 bytes and with control characters replaced.
  void read_output(const line_sink& sink, std::size_t max_bytes = max_read_bytes);

 private:
  struct output {
    file_descriptor pipe;
    output_lines lines;
  };
  static void read_stream(output& stream, const line_sink& sink, std::size_t max_bytes);

  pid_t pid_ = -1;
  const watchdog& watchdog_;
  std::array<output, 2> output_{{{{}, output_lines(output_stream::standard_output)},
                                 {{}, output_lines(output_stream::standard_error)}}};
};

} // namespace troupe::sim
