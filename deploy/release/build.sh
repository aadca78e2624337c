#!/usr/bin/env bash
# Builds what a release consists of into dist/: programs, archives, a Debian package, images,
# a list of what they contain (SBOM) and checksums. Needs Go, GNU tar and the usual tools; the
# same commit and the same Go give the same bytes.
#   ARCHES=amd64 make dist      only this one, for Linux; else amd64 and arm64, also for macOS
#   VERSION=1.2.3 make dist     else the version is that of shared/cli/VERSION
set -euo pipefail
cd "$(dirname "$0")/../.."
root=$PWD
export CGO_ENABLED=0 GOFLAGS='-trimpath -gcflags=all=-dwarf=false' LC_ALL=C TZ=UTC
read -ra arches <<<"${ARCHES:-amd64 arm64}"

VERSION=${VERSION:-$(cat shared/cli/VERSION)}
if [ -e .git ]; then
  epoch=$(git log -1 --format=%ct)
else
  epoch=$(date -r shared/cli/VERSION +%s) # The files of a source archive have the time of its commit.
fi
export VERSION SOURCE_DATE_EPOCH=$epoch
echo "version $VERSION"

out=$root/dist work=$root/dist/work
rm -rf "$out"
mkdir -p "$work"
echo "building the tools; the first time this takes minutes"
GOWORK=off go -C deploy/release build -o "$work/tools/" tool .

# build OS ARCH PACKAGE...: into $work/OS-ARCH
build() {
  local os=$1 arch=$2; shift 2
  echo "building for $os/$arch"
  GOOS=$os GOARCH=$arch go build -ldflags "-s -w -X apiproxy.internal/shared/cli.release=$VERSION" -o "$work/$os-$arch/" "$@"
}

# pages: the manual. The servers' pages are their --help.
pages() {
  local bin=$1 man=$2 program
  mkdir -p "$man"
  "$bin/apiproxy" man "$man"
  for program in dataplane controlplane; do
    "$bin/$program" --help | awk -v name="$program" -v version="$VERSION" '
      NR == 1 { about = $0; sub(/^[a-z]*: /, "", about); first = about; sub(/\. .*/, "", first)
        printf "%% %s 8 \"\" \"%s\" \"API Proxy\"\n# NAME\n%s - %s\n\n# SYNOPSIS\n**%s** [flags]\n\n# DESCRIPTION\n%s\n\n", toupper(name), version, name, first, name, about; next }
      /^Usage:/ { next }
      /^A flag can be set/ { print; print "\n# OPTIONS"; next }
      /^  --/ { $0 = substr($0, 3); flag = $1; $1 = ""; gsub(/[<>_*\[\]]/, "\\\\&"); printf "\n**%s**%s\n", flag, $0; next }
      /^        / { text = substr($0, 9); gsub(/[<>_*\[\]]/, "\\\\&", text); print ":   " text; next }
      { print }
      END { print "\n# SIGNALS\n**SIGTERM** stops the program without losing a request. **SIGHUP** reads configuration, certificates and tokens again. **SIGUSR1** opens the log files anew.\n\n# SEE ALSO\n**apiproxy**(1), /usr/share/doc/api-proxy/" }
    ' | "$work/tools/go-md2man" >"$man/$program.8"
  done
  gzip -n9 "$man"/*
}

# pack FOLDER NAME: a folder of $work/archives as NAME.tar.gz. It needs GNU tar for the same bytes.
pack() {
  "$(command -v gtar || echo tar)" -c -C "$work/archives" --format=gnu --sort=name --mtime="@$epoch" --owner=0 --group=0 --numeric-owner \
    --mode=u=rwX,go=rX "$1" | gzip -n >"$out/$2.tar.gz"
}

# archive OS ARCH PROGRAM...: one folder with the programs and the manual.
archive() {
  local name=api-proxy_${VERSION}_$1_$2 built=$work/$1-$2 program; shift 2
  mkdir -p "$work/archives/$name"
  for program; do cp "$built/$program" "$work/archives/$name/"; done
  cp -R LICENSE THIRD_PARTY_NOTICES "$work/doc" "$work/archives/$name/"
  pack "$name" "$name"
}

programs=(./dataplane/cmd/dataplane ./controlplane/cmd/controlplane ./controlplane/cmd/apiproxy ./deploy/cmd/apiproxy-run ./loadtest/cmd/allinone)
for arch in "${arches[@]}"; do
  build linux "$arch" "${programs[@]}" ./deploy/cmd/ops ./loadtest/cmd/fakeprovider
done
if [ -z "${ARCHES:-}" ]; then
  for arch in amd64 arm64; do build darwin "$arch" ./controlplane/cmd/apiproxy ./deploy/cmd/apiproxy-run; done
fi
host=$work/linux-$(go env GOHOSTARCH)
if [ ! -d "$host" ] || [ "$(go env GOHOSTOS)" != linux ]; then host=$work/host; go build -o "$host/" "${programs[@]}"; fi
pages "$host" "$work/man"
"$host/apiproxy" completion bash >"$work/completion"

# Of the sample for Compose, without what is said of Compose: on a machine nobody's word
# about a caller's address is believed.
sed -e '/^# yaml-language-server/d' -e '/# Peers whose/,/trusted_proxies:/d' \
  -e 's/make apply/systemctl reload api-proxy-controlplane/' \
  -e 's#docs/reference/configuration.md#/usr/share/doc/api-proxy/docs/reference/configuration.md#' deploy/config/config.yaml >"$work/config.yaml"
deploy/release/manual.sh "$work/doc"
cp -r deploy/release/{nfpm.yaml,debian,logrotate,*.service,*.env} "$work/"
find "$work" -type f -not -path "$work/tools/*" -exec chmod u=rw,go=r {} +
find "$work/doc" -type d -exec chmod 755 {} +
chmod 755 "$work"/*-*/* "$work"/debian/*

for arch in "${arches[@]}"; do
  echo "packing for linux/$arch"
  ln -sfn "linux-$arch" "$work/bin"
  (cd "$work" && ARCH=$arch tools/nfpm package --packager deb --target "$out/" >/dev/null)
  archive linux "$arch" apiproxy apiproxy-run controlplane dataplane
  [ ! -d "$work/darwin-$arch" ] || archive darwin "$arch" apiproxy apiproxy-run
  "$work/tools/release" -programs "$work/linux-$arch" -doc "$work/doc" -arch "$arch" -version "$VERSION" -time "$epoch" -out "$out/api-proxy_${VERSION}_images_linux_$arch.tar"
done
# Compose names its volumes after the folder, so that name must not change with the version.
deploy/release/compose.sh "$work/archives/api-proxy" "$VERSION"
pack api-proxy "api-proxy_${VERSION}_compose"

for file in "$work"/{linux,darwin}-*/*; do
  name=${file##*/} platform=${file%/*}
  case $name in ops | fakeprovider | '*') continue ;; esac
  "$work/tools/cyclonedx-gomod" bin -json -std -noserial -notimestamp -version "v$VERSION" -output "$work/sbom.json" "$file" 2>/dev/null
  platform=${platform##*/}
  mv "$work/sbom.json" "$out/${name}_${VERSION}_${platform/-/_}.cdx.json"
  [ "$name" != apiproxy-run ] || continue # apiproxy finds it only under this name, as in the archive
  mv "$file" "$out/${name}_${VERSION}_${platform/-/_}"
done
rm -rf "$work"
cp LICENSE THIRD_PARTY_NOTICES "$out/" # for the programs that are published by themselves
(cd "$out" && sha256sum -- * >SHA256SUMS)
echo "made in dist/:"
(cd "$out" && du -h --apparent-size -- *)
