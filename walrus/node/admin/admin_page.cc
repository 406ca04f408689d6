#include "walrus/node/admin/admin_page.h"

namespace walrus::node {
namespace {

void gather_slices(net::Loop& loop, const std::shared_ptr<AdminPage>& page,
                   const std::function<bool()>& is_wanted, const std::function<void()>& done) {
    if (!is_wanted()) return;
    if (!page->gather()) return done();
    loop.post([&loop, page, is_wanted, done] { gather_slices(loop, page, is_wanted, done); });
}

}  // namespace

void gather_part(net::Loop& loop, const std::shared_ptr<AdminPage>& page,
                 const std::function<bool()>& is_wanted, const std::function<void()>& done) {
    page->prepare([&loop, page, is_wanted, done] { gather_slices(loop, page, is_wanted, done); });
}

}  // namespace walrus::node
