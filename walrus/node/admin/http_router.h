// HttpRouter: selects the handler of a request by its method and path.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "walrus/node/admin/http_message.h"

namespace walrus::node {

// Any number of threads may call dispatch() once all routes have been added.
class HttpRouter {
public:
    using Handler = std::function<void(const HttpRequest&, HttpResponse&)>;

    // These add a route.  A segment "*" in `pattern` matches any non-empty segment of a path.  A
    // GET route also serves HEAD.
    void get(std::string pattern, Handler handler);
    void post(std::string pattern, Handler handler);

    // Runs the handler of the first matching route.  Returns false if no route matches.
    bool dispatch(HttpRequest& request, HttpResponse& response) const;
    // Returns all routes, each as "METHOD PATTERN".
    std::vector<std::string> routes() const;
    // Returns the patterns of the POST routes.
    std::vector<std::string> post_patterns() const;

private:
    struct Route {
        std::string_view method;
        std::string pattern;
        Handler handler;
    };

    std::vector<Route> routes_;
};

}  // namespace walrus::node
