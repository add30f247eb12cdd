#pragma once
// Writes the files of a command. No output replaces an input, or is more readable than an input.
//
// A command names its inputs once, because some outputs get their names only while it runs. In all of these
// functions, `-` is standard input or output, and an empty path is ignored. They are thread-safe, and throw
// usage_error.

#include <functional>
#include <iosfwd>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::app {

/// Names files that the command reads or executes. Ignores those that do not exist. Throws if standard output
/// goes to one.
void protect_inputs(const std::vector<std::string>& paths);

/// Throws if the file is an input, under any name.
void reject_overwriting_input(const std::string& output);

/// Lets a bad path fail before the work begins: throws unless `write_file` can open all of these files, and
/// they differ. Creates those that are missing, and leaves the contents of the others.
void prepare_outputs(const std::vector<std::string>& outputs);

/// Replaces the contents of a file. If an input or a source is not readable by everyone, only the owner gets
/// access to the file, also if it has existed before.
/// @param sources  files that the command has written itself, and whose contents this one shows
void write_file(const std::string& path, const std::function<void(std::ostream&)>& fill,
                const std::vector<std::string>& sources = {});
void write_file(const std::string& path, std::string_view text);

} // namespace troupe::app
