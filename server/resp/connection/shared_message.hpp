#pragma once
// A push message is stored once, however many clients receive it.

#include <memory>
#include <string>
#include <utility>

namespace troupe::resp {

class shared_message;
using message_ptr = std::shared_ptr<const shared_message>;

/// Encoded output, as a list of parts. Messages that differ only in their header share their last part.
class shared_message {
 public:
  /// @param total_bytes  includes this part for as long as it exists, and must outlive it
  /// @param rest  may be null
  shared_message(std::size_t& total_bytes, std::string part, message_ptr rest)
      : total_bytes_(total_bytes), part_(std::make_shared<const std::string>(std::move(part))),
        rest_(std::move(rest)), size_(part_->size() + (rest_ ? rest_->size() : 0)) {
    total_bytes_ += part_->capacity() + overhead_bytes;
  }
  ~shared_message() { total_bytes_ -= part_->capacity() + overhead_bytes; }
  shared_message(const shared_message&) = delete;
  shared_message& operator=(const shared_message&) = delete;

  /// A socket may keep this after its connection has ended.
  const std::shared_ptr<const std::string>& part() const { return part_; }
  const message_ptr& rest() const { return rest_; }
  /// Of all parts, in bytes.
  std::size_t size() const { return size_; }

 private:
  static constexpr std::size_t overhead_bytes = 112;

  std::size_t& total_bytes_;
  std::shared_ptr<const std::string> part_;
  message_ptr rest_;
  std::size_t size_;
};

/// Creates messages, and knows their total size. It must outlive them.
class message_pool {
 public:
  message_ptr make(std::string part, message_ptr rest = nullptr) {
    return std::make_shared<const shared_message>(bytes_, std::move(part), std::move(rest));
  }
  /// The memory of all messages that exist.
  std::size_t bytes() const { return bytes_; }

 private:
  std::size_t bytes_ = 0;
};

} // namespace troupe::resp
