#include "protocol/typed/schema.hpp"
#include "protocol/typed/values.hpp"

#include <algorithm>
#include <bit>
#include <cmath>
#include <limits>

namespace troupe::typed {

namespace {

static_assert(std::endian::native == std::endian::little);

template <class T>
T load_as(const char* object) {
  T value;
  std::memcpy(&value, object, sizeof value);
  return value;
}

std::uint64_t bits_of(const void* value, std::size_t bytes) {
  std::uint64_t bits = 0;
  std::memcpy(&bits, value, bytes);
  return bits;
}

/// An item of a set or a map, which is ordered by its bytes. It has a copy of the first eight, so that most
/// comparisons are of two numbers.
struct encoded_item {
  explicit encoded_item(std::string_view all)
      : head(std::byteswap(bits_of(all.data(), std::min(all.size(), sizeof head)))), bytes(all) {}
  bool operator<(const encoded_item& other) const {
    return head != other.head ? head < other.head : bytes < other.bytes;
  }

  std::uint64_t head;
  std::string_view bytes;
};

class encoder {
 public:
  encoder(std::size_t layout, byte_writer& out, std::size_t depth = 0)
      : layout_(layout), out_(&out), depth_(depth) {}

  /// Writes `count` adjacent objects.
  [[gnu::always_inline]] void write(const arranged_type& of, const char* first, std::size_t count = 1) {
    if (count == 1 && write_plain(of.plain, first))
      return;
    if (of.what == kind::record)
      write_records(of, first, count);
    else
      write_any(of, first, count);
  }

 private:
  struct parts_writer final : part_visitor {
    parts_writer(encoder& parent, const arranged_type& whole) : owner(&parent), parts(whole.parts.data()) {}
    void visit(std::size_t part, void* first, std::size_t count) override {
      owner->write(*parts[part].of, static_cast<const char*>(first), count);
    }
    encoder* owner;
    const arranged_part* parts;
  };
  /// Notes where each item of a set or a map begins.
  struct items_writer final : part_visitor {
    items_writer(encoder& parent, const arranged_type& whole) : items(parent, whole) {}
    void visit(std::size_t part, void* first, std::size_t count) override {
      if (part == 0)
        starts.push_back(items.owner->out_->written());
      items.visit(part, first, count);
    }
    parts_writer items;
    std::vector<std::size_t> starts;
  };
  /// A choice of nothing has no bytes after its index.
  struct choice_writer final : part_visitor {
    choice_writer(encoder& parent, const arranged_type& whole) : owner(&parent), of(&whole) {}
    void visit(std::size_t part, void* first, std::size_t) override {
      owner->out_->number(of->layouts[owner->layout_].stored_index[part]);
      if (const auto& held = *of->parts[part].of; held.what != kind::nothing)
        owner->write(held, static_cast<const char*>(first));
    }
    encoder* owner;
    const arranged_type* of;
  };

  [[gnu::always_inline]] bool write_plain(shortcut plain, const char* value) {
    if (plain == shortcut::string)
      out_->text(*reinterpret_cast<const std::string*>(value));
    else if (plain == shortcut::uint64)
      out_->number(load_as<std::uint64_t>(value));
    else if (plain == shortcut::int64)
      out_->number(to_zigzag(load_as<std::int64_t>(value)));
    else if (plain == shortcut::uint32)
      out_->number(load_as<std::uint32_t>(value));
    else if (plain == shortcut::int32)
      out_->number(to_zigzag(load_as<std::int32_t>(value)));
    return plain != shortcut::none;
  }

  void write_any(const arranged_type& of, const char* first, std::size_t count) {
    switch (of.what) {
    case kind::boolean:
    case kind::byte:
      return out_->raw({first, count});
    case kind::signed_integer:
      return write_integers<std::int16_t, std::int32_t, std::int64_t>(of.bytes, first, count);
    case kind::unsigned_integer:
      return write_integers<std::uint16_t, std::uint32_t, std::uint64_t>(of.bytes, first, count);
    case kind::floating:
      return of.bytes == sizeof(float) ? write_numbers<float>(first, count)
                                       : write_numbers<double>(first, count);
    case kind::record:
    case kind::tuple:
    case kind::duration:
      return write_records(of, first, count);
    default:
      for (; count > 0; --count, first += of.bytes)
        write_other(of, first);
    }
  }

  template <class Short, class Medium, class Long>
  void write_integers(std::size_t bytes, const char* first, std::size_t count) {
    if (bytes == sizeof(Long))
      write_numbers<Long>(first, count);
    else if (bytes == sizeof(Medium))
      write_numbers<Medium>(first, count);
    else if (bytes == sizeof(Short))
      write_numbers<Short>(first, count);
    else
      out_->raw({first, count});
  }

  template <class T>
  void write_numbers(const char* first, std::size_t count) {
    for (; count > 0; --count, first += sizeof(T)) {
      const auto value = load_as<T>(first);
      if constexpr (std::is_floating_point_v<T>) {
        const T stored = std::isnan(value) ? std::numeric_limits<T>::quiet_NaN() : value;
        out_->raw({reinterpret_cast<const char*>(&stored), sizeof stored});
      } else if constexpr (std::is_signed_v<T>) {
        out_->number(to_zigzag(value));
      } else {
        out_->number(value);
      }
    }
  }

  void write_records(const arranged_type& of, const char* first, std::size_t count) {
    const auto& fields = of.layouts[layout_].steps;
    for (; count > 0; --count, first += of.bytes) {
      if (fields.empty())
        out_->byte(0);
      for (const auto& field : fields)
        if (!write_plain(field.plain, first + field.position))
          write_any(*field.of, first + field.position, 1);
    }
  }

  void write_other(const arranged_type& of, const char* value) {
    if (of.what == kind::string) {
      out_->text(*reinterpret_cast<const std::string*>(value));
    } else if (of.what == kind::enumeration) {
      write_enumerator(of, value);
    } else if (of.what == kind::array && of.source->number > 0) {
      write(*of.parts[0].of, value, of.source->number);
    } else if (of.what == kind::array || of.what == kind::nothing) {
      out_->byte(0);
    } else if (of.what == kind::converted) {
      write_parts(of, value);
    } else if (is_choice(of.what)) {
      write_choice(of, value);
    } else {
      const nesting level(depth_);
      const auto count = of.source->size(value);
      out_->number(count);
      if (count > 1 && of.layouts[layout_].sorts_items)
        write_sorted(of, value);
      else
        write_parts(of, value);
    }
  }

  void write_parts(const arranged_type& of, const char* value) {
    parts_writer visitor(*this, of);
    of.source->for_each(value, visitor);
  }

  void write_choice(const arranged_type& of, const char* value) {
    if (of.source->size(value) >= of.parts.size())
      throw unreadable("a variant has lost its value in an exception");
    const nesting level(depth_);
    choice_writer visitor(*this, of);
    of.source->for_each(value, visitor);
  }

  [[gnu::noinline]] void write_sorted(const arranged_type& of, const char* value) {
    byte_writer unsorted;
    encoder inner(layout_, unsorted, depth_);
    items_writer visitor(inner, of);
    of.source->for_each(value, visitor);
    visitor.starts.push_back(unsorted.written());
    const auto bytes = std::move(unsorted).finish();
    std::vector<encoded_item> items;
    items.reserve(visitor.starts.size() - 1);
    for (std::size_t i = 0; i + 1 < visitor.starts.size(); ++i)
      items.emplace_back(
          std::string_view(bytes.data() + visitor.starts[i], bytes.data() + visitor.starts[i + 1]));
    std::ranges::stable_sort(items, std::less()); // merges the long runs that the container's order leaves
    for (const auto& item : items)
      out_->raw(item.bytes);
  }

  void write_enumerator(const arranged_type& of, const char* value) {
    const auto& chosen = of.layouts[layout_];
    if (const auto* const named = enumerator_of(of, value)) {
      out_->number(chosen.stored_index[static_cast<std::size_t>(named - of.parts.data())]);
    } else {
      out_->number(chosen.stored.size());
      out_->number(number_of(of, value));
    }
  }

  std::size_t layout_;
  byte_writer* out_;
  std::size_t depth_;
};

} // namespace

std::uint64_t number_of(const arranged_type& of, const void* value) {
  const auto sign = of.source->is_signed ? std::uint64_t{1} << (8 * of.bytes - 1) : 0;
  return (bits_of(value, of.bytes) ^ sign) - sign;
}

const arranged_part* enumerator_of(const arranged_type& of, const void* value) {
  const auto bits = bits_of(value, of.bytes);
  const auto found = std::ranges::lower_bound(of.parts, bits, {}, &arranged_part::position);
  return found != of.parts.end() && found->position == bits ? &*found : nullptr;
}

void encode_value(const arranged_type& of, std::size_t layout, const void* value, byte_writer& out) {
  encoder(layout, out).write(of, static_cast<const char*>(value));
}

} // namespace troupe::typed
