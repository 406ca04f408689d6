#include "walrus/node/admin/http_router.h"

#include <utility>

#include "walrus/node/admin/http_text.h"

namespace walrus::node {
namespace {

// Returns true if the request's path matches `pattern`.  Overwrites the request's wildcards.
bool match_route(std::string_view pattern, HttpRequest& request) {
    std::string_view path = request.path;
    if (path.ends_with('/') != pattern.ends_with('/')) return false;
    request.wildcards.clear();
    while (!pattern.empty()) {
        const std::string_view expected = http::next_field(pattern, '/');
        const std::string_view segment = http::next_field(path, '/');
        if (expected == "*" && !segment.empty()) {
            request.wildcards.emplace_back(segment);
        } else if (expected != segment) {
            return false;
        }
    }
    return path.empty();
}

}  // namespace

void HttpRouter::get(std::string pattern, Handler handler) {
    routes_.push_back({"GET", std::move(pattern), std::move(handler)});
}

void HttpRouter::post(std::string pattern, Handler handler) {
    routes_.push_back({"POST", std::move(pattern), std::move(handler)});
}

std::vector<std::string> HttpRouter::routes() const {
    std::vector<std::string> all;
    all.reserve(routes_.size());
    for (const Route& route : routes_)
        all.push_back(std::string(route.method) + ' ' + route.pattern);
    return all;
}

std::vector<std::string> HttpRouter::post_patterns() const {
    std::vector<std::string> patterns;
    for (const Route& route : routes_)
        if (route.method == "POST") patterns.push_back(route.pattern);
    return patterns;
}

bool HttpRouter::dispatch(HttpRequest& request, HttpResponse& response) const {
    const std::string method = request.method == "HEAD" ? "GET" : request.method;
    for (const Route& route : routes_) {
        if (route.method != method || !match_route(route.pattern, request)) continue;
        route.handler(request, response);
        return true;
    }
    return false;
}

}  // namespace walrus::node
