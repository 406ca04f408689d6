#include "walrus/node/remote/object_store_routes.h"

namespace walrus::node {

void add_object_store_routes(
    HttpRouter& router,
    const std::function<void(const OperationRequest&, HttpResponse&)>& operate) {
    // The route's wildcard, if it has one, becomes the parameter `wildcard`.
    const auto by_verb = [&](const char* verb, const char* wildcard = nullptr) {
        return [=](const HttpRequest& request, HttpResponse& response) {
            OperationRequest operation{.verb = verb, .parameters = request.params};
            if (wildcard != nullptr) operation.parameters[wildcard] = request.wildcards[0];
            operate(operation, response);
        };
    };
    router.get("/v1/object-store", by_verb("object-store"));
    router.get("/v1/object-store/versioning", by_verb("versioning"));
    router.post("/v1/object-store/check", by_verb("object-store-check"));
    router.post("/v1/object-store/reinitialize", by_verb("object-store-reinitialize"));
    router.post("/v1/object-store/take-back", by_verb("object-store-take-back"));
    router.post("/v1/object-store/release-earlier", by_verb("object-store-release-earlier"));
    router.post("/v1/object-store/checkpoint", by_verb("object-store-checkpoint"));
    router.get("/v1/checkpoints", by_verb("checkpoints"));
    router.get("/v1/checkpoints/*", by_verb("checkpoint", "checkpoint"));
    router.post("/v1/checkpoints/*/verify", by_verb("checkpoint-verify", "checkpoint"));
    router.get("/v1/operations/*", by_verb("operation", "operation"));
}

}  // namespace walrus::node
