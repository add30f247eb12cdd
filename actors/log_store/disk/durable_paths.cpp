#include "actors/log_store/disk/durable_paths.hpp"

#include "actors/log_store/disk/real_files.hpp"
#include "actors/log_store/disk/recover.hpp"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstring>

namespace troupe::disk {

namespace {

[[noreturn]] void throw_errno(const std::filesystem::path& path) {
  throw disk_error(fmt::format("{}: {}", path.string(), std::strerror(errno)));
}

bool is_absent(const std::filesystem::path& path) {
  return ::access(path.c_str(), F_OK) != 0 && errno == ENOENT;
}

void sync_parent_of(const std::string& directory) {
  real_files(directory, real_files::access::look).sync_parent();
}

/// Moves the identity file last: a directory without it is never opened as a store.
void move_out_of(const std::string& subdirectory, real_files& target) {
  for (const auto& name : real_files(target.path_of(subdirectory), real_files::access::look).list())
    if (name != identity_name)
      target.rename(subdirectory + '/' + name, name);
  target.sync_directory();
  target.rename(subdirectory + '/' + identity_name, identity_name);
  std::filesystem::remove_all(target.path_of(subdirectory));
  target.sync_directory();
}

} // namespace

bool is_absent_or_empty(const std::string& directory) {
  return is_absent(directory) || real_files(directory, real_files::access::look).list().empty();
}

void create_private_directories(const std::filesystem::path& directory) {
  if (directory.empty() || !is_absent(directory))
    return;
  create_private_directories(directory.parent_path());
  if (::mkdir(directory.c_str(), S_IRWXU) != 0 && errno != EEXIST)
    throw_errno(directory);
  sync_parent_of(directory);
}

void write_private_file(const std::filesystem::path& path, std::string_view bytes) {
  real_files files(path.has_parent_path() ? path.parent_path() : ".", real_files::access::look);
  const auto name = path.filename().string();
  const auto draft = name + std::string(unfinished);
  // A leftover would keep its permissions.
  if (::unlink(files.path_of(draft).c_str()) != 0 && errno != ENOENT)
    throw_errno(files.path_of(draft));
  files.create(draft, 0);
  files.write(draft, 0, bytes);
  files.sync(draft);
  files.rename(draft, name);
  files.sync_directory();
}

void publish_data_directory(const std::string& directory,
                            const std::function<void(const std::string&)>& populate) {
  const std::string draft_name = "unfinished-copy";
  if (!is_absent(directory)) { // rename() cannot replace a mount point
    real_files target(directory, real_files::access::own);
    populate(target.path_of(draft_name));
    return move_out_of(draft_name, target);
  }
  const auto draft = directory + '.' + draft_name;
  std::filesystem::remove_all(draft);
  populate(draft);
  if (std::rename(draft.c_str(), directory.c_str()) != 0)
    throw_errno(directory);
  sync_parent_of(directory);
}

} // namespace troupe::disk
