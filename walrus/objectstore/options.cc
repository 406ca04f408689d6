#include "walrus/objectstore/options.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>

#include "walrus/objectstore/file_store.h"
#include "walrus/objectstore/s3/s3_store.h"

namespace walrus::objectstore {
namespace {

std::string_view without_trailing_slashes(std::string_view text) {
    while (text.ends_with('/')) text.remove_suffix(1);
    return text;
}

bool consists_of(std::string_view text, std::string_view punctuation) {
    return std::ranges::all_of(text, [&](char c) {
        return std::isalnum(static_cast<unsigned char>(c)) != 0 ||
               punctuation.find(c) != std::string_view::npos;
    });
}

// Servers and proxies rewrite paths with empty or dotted parts, which breaks the signature.
bool is_usable_prefix(std::string_view prefix) {
    constexpr std::size_t kLongestPrefixBytes = 900;  // S3 allows keys of 1,024 bytes.
    const std::string path = fmt::format("/{}/", prefix);
    const auto has = [&](std::string_view part) { return path.find(part) != std::string::npos; };
    const auto is_control = [](char c) { return static_cast<unsigned char>(c) < ' '; };
    return prefix.empty() || (prefix.size() <= kLongestPrefixBytes && !has("//") && !has("/./") &&
                              !has("/../") && std::ranges::none_of(prefix, is_control));
}

}  // namespace

Result<Location> parse_location(std::string_view url) {
    const auto invalid = [&](std::string_view expected) {
        return Error{Errc::kInvalidArgument, fmt::format("'{}': must be {}", url, expected)};
    };
    const std::string_view text = without_trailing_slashes(url);
    if (text.starts_with("file:///")) return Location{.path = std::string(text.substr(7))};
    if (!text.starts_with("s3://"))
        return invalid("s3://BUCKET/PREFIX, or file:///DIRECTORY with an absolute path");
    const std::string_view rest = text.substr(5);
    const std::string_view bucket = rest.substr(0, rest.find('/'));
    const std::string_view prefix = rest.substr(std::min(rest.size(), bucket.size() + 1));
    if (bucket.size() < 3 || !consists_of(bucket, ".-_"))
        return invalid(
            "s3://BUCKET/PREFIX, where BUCKET has at least three letters, digits, dots and "
            "hyphens; a server's address belongs in object_store_endpoint");
    if (!is_usable_prefix(prefix))
        return invalid(
            "s3://BUCKET/PREFIX, where PREFIX has at most 900 bytes, no control character, and no "
            "part that is empty, '.' or '..'");
    return Location{std::string(bucket), std::string(prefix)};
}

Result<Endpoint> parse_endpoint(std::string_view url) {
    const std::string_view text = without_trailing_slashes(url);
    const std::string_view scheme = text.substr(0, text.find("://"));
    const std::string_view rest = text.substr(std::min(text.size(), scheme.size() + 3));
    std::string_view host = rest.substr(0, rest.find('/'));
    const std::string_view path = rest.substr(host.size());
    // The URL is not repeated, because it may contain a password.
    if ((scheme != "http" && scheme != "https") || host.empty() || !consists_of(host, ".-_:[]") ||
        !consists_of(path, "/.-_~"))
        return Error{Errc::kInvalidArgument,
                     "must be http://HOST[:PORT] or https://HOST[:PORT], without credentials"};
    const std::string_view default_port = scheme == "http" ? ":80" : ":443";
    if (host.ends_with(default_port)) host.remove_suffix(default_port.size());
    return Endpoint{std::string(scheme), std::string(host), std::string(path)};
}

Result<std::unique_ptr<ObjectStore>> open(const Options& options, env::Env& disk, Clock& clock,
                                          Random& random) {
    const auto location = parse_location(options.url);
    if (!location) return location.error();
    if (location->bucket.empty()) return make_file_store(disk, location->path);
    return s3::make_store(*location, options, disk, clock, random);
}

}  // namespace walrus::objectstore
