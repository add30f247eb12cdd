#include "actors/node/process/directory_monitor.hpp"

#include "actors/disk/metadata_file.hpp"
#include "actors/disk/posix_file_system.hpp"
#include "actors/node/directory/founding.hpp"

namespace troupe::actors {

void directory_monitor::run(const std::stop_token& stop) {
  std::mutex mutex;
  std::condition_variable_any never_notified;
  const auto pause = [&] {
    std::unique_lock lock(mutex);
    never_notified.wait_for(lock, stop, std::chrono::seconds(1), [] { return false; });
    if (!stop.stop_requested())
      look_for_damage();
    return !stop.stop_requested();
  };
  while (pause())
    check_.read_due_files(pause);
}

void directory_monitor::look_for_damage() {
  std::string found;
  try {
    disk::posix_file_system files(path_, disk::posix_file_system::access::unlocked);
    if (!disk::read_metadata<node_file>(files))
      disk::throw_missing(files, std::string(node_file::type_name), "although a log exists");
    check_.run(log_files_.space().snapshot != log_index{});
  } catch (const disk::resource_shortage&) {
    return;
  } catch (const std::exception& error) {
    found = error.what();
  }
  if (damage_.update(found))
    on_damage_(found);
}

} // namespace troupe::actors
