#include "protocol/quote.hpp"
#include "protocol/typed/schema.hpp"
#include "protocol/typed/values.hpp"

#include <cmath>
#include <limits>

namespace troupe::typed {

namespace {

template <class T>
void store_as(char* object, T value) {
  std::memcpy(object, &value, sizeof value);
}

class decoder {
 public:
  decoder(std::size_t layout, std::string_view data) : layout_(layout), in_(data) {}

  void read_all(const arranged_type& of, char* value) {
    try {
      read(of, value);
      in_.expect_end();
    } catch (const unreadable& error) {
      if (!field_)
        throw;
      throw unreadable(std::string(error.what()) + ", at the field " + quote(field_->name));
    }
  }

 private:
  /// Each item gives back the bytes that its container has set aside for it.
  struct parts_reader final : part_visitor {
    parts_reader(decoder& parent, const arranged_type& whole) : owner(&parent), of(&whole) {}
    void visit(std::size_t part, void* first, std::size_t count) override {
      const auto& item = *of->parts[part].of;
      if (is_container(of->what))
        owner->read_items(item, static_cast<char*>(first), count);
      else if (item.what != kind::nothing || of->what == kind::converted)
        owner->read(item, static_cast<char*>(first));
    }
    decoder* owner;
    const arranged_type* of;
  };

  /// Reads `count` adjacent objects.
  [[gnu::always_inline]] void read(const arranged_type& of, char* first, std::size_t count = 1) {
    if (count != 1 || !read_plain(of.plain, first))
      read_any(of, first, count);
  }

  [[gnu::always_inline]] bool read_plain(shortcut plain, char* value) {
    if (plain == shortcut::string)
      read_string(value);
    else if (plain == shortcut::uint64)
      store_as(value, in_.number());
    else if (plain == shortcut::int64)
      store_as(value, from_zigzag(in_.number()));
    else if (plain == shortcut::uint32)
      store_as(value, static_cast<std::uint32_t>(in_.number(UINT32_MAX)));
    else if (plain == shortcut::int32)
      store_as(value, static_cast<std::int32_t>(from_zigzag(in_.number(UINT32_MAX))));
    return plain != shortcut::none;
  }

  [[gnu::always_inline]] void read_string(char* value) {
    const auto text = in_.text();
    reinterpret_cast<std::string*>(value)->resize_and_overwrite(
        text.size(), [&](char* bytes, std::size_t) { return text.copy(bytes, text.size()); });
  }

  [[gnu::always_inline]] void read_items(const arranged_type& of, char* first, std::size_t count) {
    const auto& chosen = of.layouts[layout_];
    if (of.parts.empty()) {
      set_aside_ -= count * chosen.min_bytes;
      return read(of, first, count);
    }
    for (; count > 0; --count, first += of.bytes) {
      set_aside_ -= chosen.min_bytes;
      if (of.what == kind::record)
        read_record(chosen, first);
      else
        read_any(of, first, 1);
    }
  }

  void read_any(const arranged_type& of, char* first, std::size_t count) {
    switch (of.what) {
    case kind::byte:
      return read_raw(first, count);
    case kind::signed_integer:
      return read_integers<std::int16_t, std::int32_t, std::int64_t>(of.bytes, first, count);
    case kind::unsigned_integer:
      return read_integers<std::uint16_t, std::uint32_t, std::uint64_t>(of.bytes, first, count);
    case kind::floating:
      return of.bytes == sizeof(float) ? read_numbers<float>(first, count)
                                       : read_numbers<double>(first, count);
    case kind::record:
    case kind::tuple:
    case kind::duration:
      for (; count > 0; --count, first += of.bytes)
        read_record(of.layouts[layout_], first);
      return;
    default:
      for (; count > 0; --count, first += of.bytes)
        read_other(of, first);
    }
  }

  void read_raw(char* first, std::size_t count) { in_.raw(count).copy(first, count); }

  template <class Short, class Medium, class Long>
  void read_integers(std::size_t bytes, char* first, std::size_t count) {
    if (bytes == sizeof(Long))
      read_numbers<Long>(first, count);
    else if (bytes == sizeof(Medium))
      read_numbers<Medium>(first, count);
    else if (bytes == sizeof(Short))
      read_numbers<Short>(first, count);
    else
      read_raw(first, count);
  }

  template <class T>
  void read_numbers(char* first, std::size_t count) {
    auto in = in_; // a store through `first` could change a member
    for (; count > 0; --count, first += sizeof(T)) {
      if constexpr (std::is_floating_point_v<T>) {
        constexpr T only_nan = std::numeric_limits<T>::quiet_NaN();
        T value;
        const auto bytes = in.raw(sizeof value);
        std::memcpy(&value, bytes.data(), sizeof value);
        if (std::isnan(value) &&
            bytes != std::string_view(reinterpret_cast<const char*>(&only_nan), sizeof value))
          byte_reader::fail("a number is malformed");
        store_as(first, value);
      } else {
        const auto number = in.number(std::numeric_limits<std::make_unsigned_t<T>>::max());
        store_as(first, std::is_signed_v<T> ? static_cast<T>(from_zigzag(number)) : static_cast<T>(number));
      }
    }
    in_ = in;
  }

  void read_record(const arranged_type::selection& chosen, char* value) {
    const auto* const outer = field_;
    if (chosen.steps.empty())
      in_.number(0);
    for (const auto& field : chosen.steps) {
      field_ = field.part->name.empty() ? outer : field.part;
      if (read_plain(field.plain, value + field.position))
        continue;
      set_aside_ += field.later_bytes;
      read_any(*field.of, value + field.position, 1);
      set_aside_ -= field.later_bytes;
    }
    field_ = outer;
    for (const auto* field : chosen.omitted)
      decode_value(*field->of, field->absent_layout, field->absent_data, value + field->position);
  }

  void read_other(const arranged_type& of, char* value) {
    if (of.what == kind::string)
      read_string(value);
    else if (of.what == kind::boolean)
      store_as(value, in_.number(1) == 1);
    else if (of.what == kind::enumeration)
      read_enumerator(of, value);
    else if (of.what == kind::array && of.source->number > 0)
      read_array(of, value);
    else if (of.what == kind::array || of.what == kind::nothing)
      in_.number(0);
    else if (of.what == kind::converted)
      read_converted(of, value);
    else if (is_choice(of.what))
      read_choice(of, value);
    else
      read_container(of, value);
  }

  void read_enumerator(const arranged_type& of, char* value) {
    const auto& named = of.layouts[layout_].stored;
    const auto index = in_.number(named.size());
    const auto bits = index < named.size() ? named[index]->position : in_.number();
    std::memcpy(value, &bits, of.bytes);
    if (index < named.size())
      return;
    const auto refuse = [&](const std::string& cause) {
      throw unreadable("the stored number " + std::to_string(static_cast<std::int64_t>(bits)) + cause);
    };
    if (number_of(of, value) != bits)
      refuse(" does not fit into its enum");
    if (const auto* const taken = enumerator_of(of, value))
      refuse(" had no name, but is now the enumerator " + quote(taken->name));
  }

  void read_choice(const arranged_type& of, char* value) {
    const auto& stored = of.layouts[layout_].stored;
    const auto index = in_.number();
    if (index >= stored.size())
      byte_reader::fail("it has an unknown alternative");
    const nesting level(depth_);
    build(of, value, static_cast<std::size_t>(stored[index] - of.parts.data()));
  }

  void read_container(const arranged_type& of, char* value) {
    const nesting level(depth_);
    const auto count = in_.number();
    set_aside_for(of, count);
    build(of, value, count);
  }

  void read_array(const arranged_type& of, char* value) {
    set_aside_ += of.layouts[layout_].min_bytes;
    read_items(*of.parts[0].of, value, of.source->number);
  }

  /// Refuses a count that the input cannot fill, besides all that the outer values still lack.
  void set_aside_for(const arranged_type& of, std::size_t count) {
    std::size_t item_bytes = 0;
    for (const auto& item : of.parts)
      item_bytes += item.of->layouts[layout_].min_bytes;
    const auto available = in_.rest().size() - std::min(set_aside_, in_.rest().size());
    if (count > available || count * item_bytes > available)
      byte_reader::fail("it has fewer items than it says");
    set_aside_ += count * item_bytes;
  }

  void build(const arranged_type& of, char* value, std::size_t size) {
    parts_reader visitor(*this, of);
    if (!of.source->build(value, size, visitor))
      throw unreadable(of.what == kind::list ? "a list has more items than its type can hold"
                                             : "a key occurs twice");
  }

  void read_converted(const arranged_type& of, char* value) {
    try {
      build(of, value, 0);
    } catch (const unreadable&) {
      throw;
    } catch (const std::bad_alloc&) { // another member may have the memory, so this is no refusal
      throw;
    } catch (const std::exception& error) {
      throw unreadable("stored_as has refused a value: " + printable(error.what(), 200));
    } catch (...) {
      throw unreadable("stored_as has refused a value");
    }
  }

  std::size_t layout_;
  byte_reader in_;
  std::size_t depth_ = 0;
  std::size_t set_aside_ = 0; ///< the least input for the fields and items that exist, but are not read yet
  const arranged_part* field_ = nullptr; ///< the innermost one that is being read
};

} // namespace

void decode_value(const arranged_type& of, std::size_t layout, std::string_view data, void* value) {
  decoder(layout, data).read_all(of, static_cast<char*>(value));
}

} // namespace troupe::typed
