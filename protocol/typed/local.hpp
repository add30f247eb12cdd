#pragma once

#include <memory>
#include <utility>
#include <vector>

namespace troupe {

namespace typed {

/// Collects the `local` values that this thread creates while it exists, so that an instance which only
/// checks or replays can be given empty ones, whatever `make_state` has put there.
class new_locals {
 public:
  new_locals() : outer_(std::exchange(current_, this)) {}
  ~new_locals() { current_ = outer_; }
  new_locals(const new_locals&) = delete;
  new_locals& operator=(const new_locals&) = delete;

  /// Makes each of them that still exists empty.
  void clear() {
    while (!values_.empty()) {
      const auto [value, reset] = values_.back();
      values_.pop_back();
      reset(value);
    }
  }

  template <class T>
  static void on_created(T* value) {
    if (current_)
      current_->values_.emplace_back(value, [](void* erased) {
        std::destroy_at(static_cast<T*>(erased));
        std::construct_at(static_cast<T*>(erased));
      });
  }
  static void on_destroyed(const void* value) {
    for (auto* scope = current_; scope; scope = scope->outer_)
      std::erase_if(scope->values_, [&](const auto& created) { return created.first == value; });
  }

 private:
  static inline thread_local new_locals* current_ = nullptr;
  new_locals* outer_;
  std::vector<std::pair<void*, void (*)(void*)>> values_;
};

} // namespace typed

/// A member of the state that is not replicated, such as the watchers of one node. It begins as `T{}`. It can
/// be changed through a `const` state, as in `with_state`. No reply, and nothing else in the state, may
/// depend on it.
///
/// Assigning another state to the live one leaves it alone, and so does loading a snapshot.
template <class T>
class local {
 public:
  local() { typed::new_locals::on_created(std::addressof(value_)); }
  local(const local& other) requires std::is_copy_constructible_v<T> : value_(other.value_) {
    typed::new_locals::on_created(std::addressof(value_));
  }
  // NOLINTNEXTLINE(performance-noexcept-move-constructor): noting it allocates
  local(local&& other) requires std::is_move_constructible_v<T> : value_(std::move(other.value_)) {
    typed::new_locals::on_created(std::addressof(value_));
  }
  local& operator=(const local&) { return *this; } // NOLINT(bugprone-unhandled-self-assignment)
  local& operator=(local&&) noexcept { return *this; }
  ~local() { typed::new_locals::on_destroyed(std::addressof(value_)); }

  T& operator*() const { return value_; }
  T* operator->() const { return std::addressof(value_); }

 private:
  mutable T value_{};
};

} // namespace troupe
