#pragma once
// Iterates over the records of one run.

#include "app/trace_input.hpp"

#include <cstdio>
#include <cstdlib>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace troupe::trace_app {

/// Streams a single file, which may therefore exceed memory. Multiple files are loaded and merged first.
class record_source {
 public:
  /// Throws usage_error if a file is unreadable or has no valid header.
  explicit record_source(const app::trace_input& input);
  record_source(const record_source&) = delete;
  record_source& operator=(const record_source&) = delete;

  /// Returns false at the end. A corrupt line is reported on stderr and ends its file.
  bool next(trace::trace_record& record);
  /// Start of the run, in ns.
  std::int64_t start_time() const { return start_time_; }
  /// See trace::find_gap. Precondition: `next` has returned false.
  std::string find_gap() const;

 private:
  bool next_line();
  void open(const std::string& path);

  std::optional<trace::timeline> timeline_;
  std::size_t next_ = 0;

  struct closer {
    void operator()(std::FILE* file) const {
      if (file != stdin)
        std::fclose(file);
    }
  };
  /// Owns the buffer allocated by getline(3).
  struct line_buffer {
    line_buffer() = default;
    line_buffer(const line_buffer&) = delete;
    line_buffer& operator=(const line_buffer&) = delete;
    ~line_buffer() { std::free(text); }
    char* text = nullptr;
    std::size_t capacity = 0;
  };

  trace::recording streamed_; ///< with only its first record
  std::unique_ptr<std::FILE, closer> file_;
  line_buffer line_;
  std::size_t size_ = 0;
  std::size_t line_number_ = 0;
  bool finished_ = false;
  std::int64_t start_time_ = 0;
};

} // namespace troupe::trace_app
