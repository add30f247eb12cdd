#include "testkit/cluster/simulation/virtual_disk.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace troupe::testkit {

using disk::disk_error;

// ---- crash semantics

void virtual_disk::apply(const file_change& change, std::string& to) {
  if (change.truncate_to)
    return to.resize(*change.truncate_to);
  to.resize(std::max(to.size(), change.offset + change.bytes.size()));
  std::copy(change.bytes.begin(), change.bytes.end(),
            to.begin() + static_cast<std::ptrdiff_t>(change.offset));
}

void virtual_disk::apply(const directory_change& change, directory_entries& to) {
  for (const auto& [name, inode] : change)
    if (inode)
      to[name] = inode;
    else
      to.erase(name);
}

virtual_disk virtual_disk::copy() const {
  virtual_disk result(rng_);
  for (const auto& [name, inode] : entries_)
    result.entries_[name] = std::make_shared<file>(file{inode->content, inode->content, {}});
  result.durable_entries_ = result.entries_;
  return result;
}

void virtual_disk::store_some_writes(file& inode) {
  for (auto& change : std::exchange(inode.unsynced, {})) {
    if (rng_.bernoulli(0.3))
      continue;
    if (!change.truncate_to && rng_.bernoulli(0.5))
      change.bytes.resize(rng_.below(change.bytes.size() + 1));
    apply(change, inode.durable);
  }
}

void virtual_disk::store_some_entries() {
  for (auto& change : std::exchange(unsynced_entries_, {}))
    if (rng_.bernoulli(0.5))
      apply(change, durable_entries_);
    else
      has_dropped_changes_ = true;
}

void virtual_disk::reset_after_exit() {
  interrupt_at_ = 0;
  on_interrupt_ = nullptr;
  interrupted_ = failed_ = false;
}

void virtual_disk::lose_power() {
  store_some_entries();
  // Files without a durable directory entry vanish. Two entries may refer to the same file.
  entries_ = durable_entries_;
  for (auto& [name, inode] : entries_) {
    store_some_writes(*inode);
    inode->content = inode->durable;
  }
  reset_after_exit();
}

void virtual_disk::end_process() {
  failed_ && !interrupted_ && rng_.bernoulli(0.5) ? reset_after_exit() : lose_power();
}

void virtual_disk::write_back(const std::string& name) {
  if (const auto found = entries_.find(name); found != entries_.end()) {
    found->second->unsynced.clear();
    found->second->durable = found->second->content;
  }
}

bool virtual_disk::has_volatile_data() const {
  return entries_ != durable_entries_ || std::ranges::any_of(entries_, [](const auto& entry) {
           return entry.second->content != entry.second->durable;
         });
}

// ---- faults

void virtual_disk::interrupt(std::size_t operations, std::function<void()> hook) {
  interrupt_at_ = operations_ + operations;
  on_interrupt_ = std::move(hook);
}

void virtual_disk::clear_faults() {
  interrupt_at_ = fail_at_ = 0;
  on_interrupt_ = nullptr;
  reads_fail_ = false;
}

void virtual_disk::fail_at(std::size_t operations, std::string message) {
  fail_at_ = operations_ + operations;
  error_message_ = std::move(message);
}

void virtual_disk::flip_bit(const std::string& name, std::size_t byte, unsigned bit) {
  auto& inode = find(name);
  for (auto* text : {&inode.content, &inode.durable})
    text->at(byte) = static_cast<char>(static_cast<unsigned char>(text->at(byte)) ^ (1U << bit));
}

void virtual_disk::overwrite(const std::string& name, std::size_t offset, std::string_view bytes) {
  auto& inode = find(name);
  for (auto* text : {&inode.content, &inode.durable})
    text->replace(offset, bytes.size(), bytes);
}

bool virtual_disk::begin_operation(const std::string& name) {
  if (interrupted_)
    return false;
  ++operations_;
  if (operations_ == interrupt_at_) {
    interrupted_ = true;
    if (const auto hook = std::exchange(on_interrupt_, nullptr))
      hook();
    return false;
  }
  if (operations_ == fail_at_) {
    failed_ = true;
    throw disk_error(fmt::format("{}: {}", name, error_message_));
  }
  return true;
}

// ---- space

std::uint64_t virtual_disk::used_bytes() const {
  std::uint64_t bytes = 0;
  for (const auto& [name, inode] : entries_)
    bytes += inode->content.size();
  return bytes;
}

std::uint64_t virtual_disk::free_bytes() {
  if (capacity_ == disk::unlimited_bytes || !entries_.contains("identity") ||
      entries_.contains("bootstrap") || entries_.contains("rejoin"))
    return disk::unlimited_bytes;
  return capacity_ - std::min(capacity_, used_bytes());
}

std::uint64_t virtual_disk::room_for(const std::string& name) {
  return name.starts_with("log-") || name.starts_with("snapshot-") ? free_bytes() : disk::unlimited_bytes;
}

bool virtual_disk::fit(const std::string& name, const file& inode, file_change& change) {
  const std::uint64_t wanted = change.bytes.size();
  const auto end = inode.content.size() + std::min(room_for(name), change.offset + wanted);
  const auto bytes = std::min({wanted, write_budget_, end - std::min<std::uint64_t>(end, change.offset)});
  if (write_budget_ != disk::unlimited_bytes)
    write_budget_ -= bytes;
  change.bytes.resize(bytes);
  return bytes == wanted;
}

// ---- file_system interface

virtual_disk::file& virtual_disk::find(const std::string& name) {
  const auto found = entries_.find(name);
  if (found == entries_.end())
    throw disk_error(fmt::format("{}: no such file", name));
  return *found->second;
}

void virtual_disk::change_file(const std::string& name, file_change change) {
  if (!interrupted_)
    change_file(name, find(name), std::move(change));
}

void virtual_disk::change_file(const std::string& name, file& inode, file_change change) {
  if (interrupted_)
    return;
  if (is_next_failing() && !change.truncate_to) { // a failing write may be partially applied
    file_change partial{change.offset, change.bytes.substr(0, rng_.below(change.bytes.size() + 1)),
                        std::nullopt};
    apply(partial, inode.content);
    inode.unsynced.push_back(std::move(partial));
  }
  if (!begin_operation(name))
    return;
  const bool fits = fit(name, inode, change);
  apply(change, inode.content);
  inode.unsynced.push_back(std::move(change));
  if (!fits)
    throw disk::disk_full(name + ": No space left on device");
}

void virtual_disk::change_directory(directory_change change) {
  if (!begin_operation(change.front().first))
    return;
  apply(change, entries_);
  unsynced_entries_.push_back(std::move(change));
}

std::vector<std::string> virtual_disk::list() {
  std::vector<std::string> all;
  for (const auto& [name, inode] : entries_)
    if (name.find('/') == name.npos) // otherwise it is in a subdirectory
      all.push_back(name);
  return all;
}

void virtual_disk::check_readable(const std::string& name) {
  if (reads_fail_) {
    failed_ = true;
    throw disk_error(fmt::format("{}: Input/output error", name));
  }
}

std::string virtual_disk::read(const std::string& name) {
  check_readable(name);
  return find(name).content;
}

/// Reads remain possible after the disk is destroyed.
class virtual_disk::open_file final : public disk::file {
 public:
  open_file(virtual_disk& owner, std::string name, file_ptr inode)
      : owner_(owner), name_(std::move(name)), inode_(std::move(inode)) {}

  std::string read(std::uint64_t offset, std::size_t bytes) const override {
    return inode_->content.substr(std::min<std::uint64_t>(offset, inode_->content.size()), bytes);
  }
  void write(std::uint64_t offset, std::string_view bytes) override {
    owner_.change_file(name_, *inode_, {offset, std::string(bytes), std::nullopt});
  }
  void sync() override { owner_.sync(name_, *inode_); }

 private:
  virtual_disk& owner_;
  std::string name_;
  file_ptr inode_;
};

std::unique_ptr<disk::file> virtual_disk::open(const std::string& name) {
  check_readable(name);
  find(name);
  return std::make_unique<open_file>(*this, name, entries_.at(name));
}

std::unique_ptr<disk::file> virtual_disk::open_new(const std::string& name) {
  auto inode = std::make_shared<file>();
  change_directory({{name, inode}});
  return std::make_unique<open_file>(*this, name, std::move(inode));
}

void virtual_disk::discard(const std::string& name) {
  if (entries_.contains(name))
    remove(name);
}

/// Like fallocate, a preallocation that fails keeps what it has allocated.
void virtual_disk::create(const std::string& name, std::size_t reserved_bytes) {
  const auto bytes = std::min<std::uint64_t>(reserved_bytes, room_for(name));
  auto inode = std::make_shared<file>();
  inode->content = inode->durable = std::string(bytes, '\0');
  change_directory({{name, std::move(inode)}});
  if (bytes < reserved_bytes && !interrupted_)
    throw disk::disk_full(name + ": No space left on device");
}

void virtual_disk::write(const std::string& name, std::size_t offset, std::string_view bytes) {
  change_file(name, {offset, std::string(bytes), std::nullopt});
}

void virtual_disk::truncate(const std::string& name, std::size_t bytes) { change_file(name, {0, {}, bytes}); }

void virtual_disk::sync(const std::string& name) {
  if (!interrupted_)
    sync(name, find(name));
}

void virtual_disk::sync(const std::string& name, file& inode) {
  if (is_next_failing())
    store_some_writes(inode);
  if (!begin_operation(name) || ignores_syncs_)
    return;
  for (const auto& change : std::exchange(inode.unsynced, {}))
    apply(change, inode.durable);
}

void virtual_disk::rename(const std::string& from, const std::string& to) {
  if (interrupted_)
    return;
  find(from);
  change_directory({{to, entries_.at(from)}, {from, nullptr}});
}

void virtual_disk::remove(const std::string& name) {
  if (interrupted_)
    return;
  find(name);
  change_directory({{name, nullptr}});
}

/// A directory is written as a whole, but only if it has changed since the last attempt.
void virtual_disk::sync_directory() {
  if (is_next_failing())
    store_some_entries();
  if (!begin_operation(".") || ignores_syncs_ || unsynced_entries_.empty())
    return;
  for (const auto& change : std::exchange(unsynced_entries_, {}))
    apply(change, durable_entries_);
  if (std::exchange(has_dropped_changes_, false))
    durable_entries_ = entries_;
}

void virtual_disk::flush_cache() {
  if (!begin_operation(".") || ignores_syncs_)
    return;
  for (auto& [name, inode] : entries_) {
    for (const auto& change : std::exchange(inode->unsynced, {}))
      apply(change, inode->durable);
    inode->content = inode->durable;
  }
  unsynced_entries_.clear();
  durable_entries_ = entries_;
}

} // namespace troupe::testkit
