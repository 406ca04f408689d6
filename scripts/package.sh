#!/usr/bin/env bash
# Makes what others install, of the last commit: Debian packages of the server with its tools, of
# the harness and of the library, and an archive for any Linux with glibc 2.36 or newer.
#
#   scripts/package.sh [--out DIR] [--jobs N]
#
# They replace earlier ones in DIR (build/packages).  DEBFULLNAME and DEBEMAIL name who made them.
# Needs what scripts/setup.sh installs, and: debhelper help2man patchelf po-debconf; lintian, if it
# is there, has a say.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

root=$PWD
out=$root/build/packages
work=$root/build/package
jobs=$(nproc)

usage() {
    sed -n '2,/^set -e/p' "${BASH_SOURCE[0]}" | sed 's/^# \{0,1\}//; /^set -e/d' >&2
    exit 2
}

while [ $# -gt 0 ]; do
    case $1 in
        --out) out=$(realpath -m "${2:?}") && shift 2 ;;
        --jobs) jobs=${2:?} && shift 2 ;;
        *) usage ;;
    esac
done

need() { # PROGRAM PACKAGE
    command -v "$1" >/dev/null || missing+=("$2")
}
missing=()
need dh debhelper
need help2man help2man
need patchelf patchelf
need po2debconf po-debconf
[ ${#missing[@]} -eq 0 ] || {
    echo "package.sh: first: apt-get install ${missing[*]}" >&2
    exit 1
}

# A later commit is a newer package.
version=$(sed -n 's/^project(walrus VERSION \([0-9.]*\).*/\1/p' CMakeLists.txt)
version+=+git$(TZ=UTC git log -1 --date=format-local:%Y%m%d%H%M%S --format=%cd.%h)
stage=$work/stage

# In a checkout of its own: what was changed since the commit is in no package.
build() {
    local source=$work/source
    [ -e "$source/.git" ] || git worktree add --force --detach "$source" >/dev/null
    git -C "$source" checkout -q --detach "$(git rev-parse HEAD)"
    (cd "$source" && cmake --preset gate -DCMAKE_INSTALL_PREFIX=/usr -DWALRUS_BUILD_TESTS=OFF \
        -DWALRUS_BUILD_BENCH=OFF -DWALRUS_COMPARE_UPSTREAM=OFF \
        -DCMAKE_EXE_LINKER_FLAGS=-Wl,-z,relro,-z,now >/dev/null)
    cmake --build "$source/build/gate" -j "$jobs"
    rm -rf "$stage"
    DESTDIR=$stage cmake --install "$source/build/gate" >/dev/null
}

# --- what only people read ---

# help2man would fill the lines of the examples.
man_page() { # PAGE COMMAND...
    local name=$1 page=$stage/usr/share/man/man1/$1.1 about
    shift
    about=$("$@" --help | sed -n '1{s/^[a-z-]*: //;s/\.$//;p}')
    {
        help2man --no-info --name="$about" --version-string="${version%+*}" "$*" |
            sed "/^\.SH EXAMPLES/,\$d; s/^\.TH [^ ]*/.TH ${name^^}/
                 /^\.SH NAME/{n;s/^.* \\\\- /$name \\\\- /}"
        printf '.SH EXAMPLES\n.nf\n'
        "$@" --help | sed "1,/^Examples:/d; s/\\\\/\\\\e/g; s/-/\\\\-/g; s/^\([.']\)/\\\\\&\1/"
        echo .fi
    } >"$page"
}

document() {
    local verb program share=$stage/usr/share
    local PATH=$stage/usr/bin:$PATH
    mkdir -p "$share/man/man1" "$share/bash-completion/completions" "$share/zsh/vendor-completions"
    for program in walrusd walrus-cli walrus-wal walrus-replicas walrus-harness; do
        man_page "$program" "$program"
    done
    for verb in $(walrus-cli --help |
        sed -n '/^Text protocol/,/^Examples/s/^  \([a-z]*\)  .*/\1/p'); do
        man_page "walrus-cli-$verb" walrus-cli "$verb"
    done
    walrus-cli completions bash >"$share/bash-completion/completions/walrus-cli"
    walrus-cli completions zsh >"$share/zsh/vendor-completions/_walrus-cli"
    scripts/ship_manual.py "$work/source" "$share/doc/walrus/manual"
}

# --- Debian ---

debian_packages() {
    local tree=$work/debian/walrus-$version
    local maintainer="${DEBFULLNAME:-Walrus contributors} <${DEBEMAIL:-$(git log -1 --format=%ce)}>"
    rm -rf "$work/debian"
    mkdir -p "$tree"
    cp -r scripts/deploy/debian scripts/deploy/container/walrus-member "$tree/"
    mv "$tree/walrus-member" "$tree/debian/"
    sed -i "s/@maintainer@/$maintainer/" "$tree/debian/control"
    cat >"$tree/debian/changelog" <<END
walrus ($version) unstable; urgency=medium

  * Built from commit $(git rev-parse HEAD).

 -- $maintainer  $(git log -1 --date=rfc2822 --format=%cd)
END
    (cd "$tree" && debconf-updatepo &&
        WALRUS_STAGE=$stage dpkg-buildpackage --build=binary --no-sign --no-check-builddeps)
    mv "$work/debian"/*.deb "$out/"
}

# --- others ---

# The libraries that not every Linux has in these versions come along, each with its licence.
archive() {
    local name=walrus-$version-linux-$(uname -m) file library
    local tree=$work/archive/$name
    rm -rf "$work/archive"
    mkdir -p "$tree/lib/walrus" "$tree/share/doc/walrus"
    cp -a "$stage/usr/." "$tree/"
    cp -r scripts/deploy/debian "$tree/share/walrus/service"
    cp LICENSE "$tree/share/doc/walrus/"
    local programs=("$tree"/bin/* "$tree"/libexec/walrus/*)
    strip "${programs[@]}"
    ldd "${programs[@]}" | awk '$2 == "=>" { print $3 }' | sort -u |
        grep -vE '/(libc|libm|libdl|libpthread|librt|libresolv)\.so' | while read -r library; do
        cp -L "$library" "$tree/lib/walrus/"
        file=/usr/share/doc/$(dpkg -S "*/$(basename "$(realpath "$library")")" |
            sed '1s/:.*//;q')/copyright
        [ ! -e "$file" ] || cat "$file" >>"$tree/share/doc/walrus/LIBRARIES"
    done
    for file in "${programs[@]}"; do
        patchelf --set-rpath "\$ORIGIN/../lib/walrus:\$ORIGIN/../../lib/walrus" "$file"
    done
    for file in "$tree"/lib/walrus/*; do patchelf --set-rpath "\$ORIGIN" "$file"; done
    tar -C "$work/archive" --owner=0 --group=0 -czf "$out/$name.tar.gz" "$name"
}

build
document
mkdir -p "$out"
# One of a kind: who installs `walrusd_*.deb` means the newest.
rm -f "$out"/{walrusd,walrus-harness,libwalrus-dev}*_*.deb "$out"/walrus-*-linux-*.tar.gz
debian_packages
archive
if command -v lintian >/dev/null; then
    lintian --allow-root --fail-on error "$out"/*.deb
fi
ls -l "$out"
