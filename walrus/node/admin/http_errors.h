// The status codes and messages of the admin listener's errors.
#pragma once

#include <string_view>

#include "walrus/base/result.h"

namespace walrus::node {

// Returns the HTTP status of an error.
inline int status_of(Errc code) {
    switch (code) {
        case Errc::kNotFound: return 404;
        case Errc::kInvalidArgument:
        case Errc::kOutOfRange:
        case Errc::kTooLarge: return 400;
        case Errc::kAlreadyExists:
        case Errc::kBusy: return 409;
        case Errc::kClosed:
        case Errc::kNotLeader: return 503;
        case Errc::kTimeout: return 504;
        case Errc::kUnsupported:
        case Errc::kNoSpace:
        case Errc::kResourceExhausted:
        case Errc::kIo:
        case Errc::kCorruption:
        case Errc::kPoisoned:
        case Errc::kFenced: break;
    }
    return 500;
}

// Returns the message for an error that does not come from a handler.
inline std::string_view generic_error(int status) {
    switch (status) {
        case 413:
            return "the request body is too large; the limit is 1 MiB, or 8 KiB for form data";
        case 414: return "the request line is longer than the limit of 8 KiB";
        case 500: return "internal error while handling the request";
        default:
            return "malformed HTTP request; note that a POST needs a Content-Length header, as "
                   "sent by curl -d '' URL";
    }
}

}  // namespace walrus::node
