// Result<T> and Status: how an operating error is returned.
//
// The names are those of std::expected.  Unlike it, a Result is built from an Error directly,
// checks every access, and is available to programs that use the library from C++20.
#pragma once

#include <new>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <variant>

#include "walrus/base/assert.h"

namespace walrus {

// What the caller can do about an error.  The message says what happened and where.
enum class Errc {
    kInvalidArgument,    // The request is wrong; sending it again cannot help.
    kNotFound,           // The named thing does not exist.
    kAlreadyExists,      // The named thing exists.
    kOutOfRange,         // Before the start or past the end; nothing was read.
    kTooLarge,           // A record, batch or request exceeds a configured limit.
    kNoSpace,            // The disk (or the quota) is full; retry when space has returned.
    kResourceExhausted,  // A configured bound (bytes in flight, topics) is reached; retry later.
    kBusy,               // Locked or in use by somebody else.
    kIo,                 // The operating system reported a failure.
    kCorruption,         // Stored bytes are not what was written.
    kUnsupported,        // This build, format version or file system cannot do it.
    kPoisoned,           // An earlier write or sync failed; reopen to continue.
    kClosed,             // The object was closed or is shutting down.
    kTimeout,            // The deadline passed; the outcome may be unknown.
    kFenced,             // A newer epoch exists; the caller is no longer the leader.
    kNotLeader,          // Ask another node.
};

// Stable lower-case name, e.g. "corruption"; used in messages and JSON.
std::string_view errc_name(Errc code);

struct Error {
    Errc code;
    std::string message;  // "what: path or offset: cause"

    // "corruption: segment 3 at lsn 4096: body checksum differs"
    std::string to_string() const;
};

// The state is a union, because nearly every source file uses dozens of these types, and a
// std::variant takes several times as long to instantiate.
template <class T>
class [[nodiscard]] Result {
public:
    using value_type = T;

    Result(T value) : value_(std::move(value)), has_value_(true) {}       // NOLINT
    Result(Error error) : error_(std::move(error)), has_value_(false) {}  // NOLINT
    ~Result() { destroy(); }

    // clang-format off
    Result(const Result& other) requires std::is_copy_constructible_v<T> { construct(other); }
    Result(Result&& other) noexcept { construct(std::move(other)); }
    Result& operator=(const Result& other) requires std::is_copy_constructible_v<T> {
        return *this = Result(other);
    }
    // clang-format on
    Result& operator=(Result&& other) noexcept {
        if (this != &other) {
            destroy();
            construct(std::move(other));
        }
        return *this;
    }

    bool has_value() const { return has_value_; }
    explicit operator bool() const { return has_value(); }

    T& value() & { return checked(); }
    const T& value() const& { return const_cast<Result*>(this)->checked(); }
    T&& value() && { return std::move(checked()); }
    T& operator*() & { return checked(); }
    const T& operator*() const& { return value(); }
    T&& operator*() && { return std::move(checked()); }
    T* operator->() { return &checked(); }
    const T* operator->() const { return &value(); }

    const Error& error() const& {
        WALRUS_ASSERT(!has_value());
        return error_;
    }
    Error&& error() && {
        WALRUS_ASSERT(!has_value());
        return std::move(error_);
    }

    template <class U>
    T value_or(U&& fallback) const& {
        return has_value() ? **this : static_cast<T>(std::forward<U>(fallback));
    }

private:
    T& checked() {
        WALRUS_ASSERT(has_value());
        return value_;
    }

    template <class Other>
    void construct(Other&& other) {
        has_value_ = other.has_value_;
        if (has_value_) {
            ::new (static_cast<void*>(&value_)) T(std::forward<Other>(other).value_);
        } else {
            ::new (static_cast<void*>(&error_)) Error(std::forward<Other>(other).error_);
        }
    }

    void destroy() {
        if (has_value_) {
            value_.~T();
        } else {
            error_.~Error();
        }
    }

    union {
        std::remove_const_t<T> value_;
        Error error_;
    };
    bool has_value_;
};

template <>
class [[nodiscard]] Result<void> {
public:
    using value_type = void;

    Result() = default;
    Result(Error error) : error_(std::move(error)) {}  // NOLINT

    bool has_value() const { return !error_.has_value(); }
    explicit operator bool() const { return has_value(); }
    void value() const { WALRUS_ASSERT(has_value()); }
    const Error& error() const& {
        WALRUS_ASSERT(!has_value());
        return *error_;
    }
    Error&& error() && {
        WALRUS_ASSERT(!has_value());
        return std::move(*error_);
    }

private:
    std::optional<Error> error_;
};

using Status = Result<void>;

}  // namespace walrus

// Returns the error of `expression` (a Status or Result) from the enclosing function.
#define WALRUS_RETURN_IF_ERROR(expression)                                   \
    do {                                                                     \
        if (auto walrus_status_ = (expression); !walrus_status_.has_value()) \
            return std::move(walrus_status_).error();                        \
    } while (false)
