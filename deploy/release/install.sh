#!/bin/sh
# Builds the programs and installs them with the manual below a folder; see "make install".
set -eu
if ! mkdir -p "$1/bin" "$1/lib/api-proxy" "$1/share" || [ ! -w "$1/bin" ]; then
  echo "cannot write to $1; try: make install PREFIX=\$HOME/.local" >&2
  exit 1
fi
to=$(cd "$1" && pwd)
cd "$(dirname "$0")/../.."
version=${VERSION:-$(cat shared/cli/VERSION)}
built=$(mktemp -d)
trap 'rm -rf "$built"' EXIT
echo "building $version; the first time this takes minutes"
go build -ldflags "-s -w -X apiproxy.internal/shared/cli.release=$version" -o "$built/" \
  ./controlplane/cmd/apiproxy ./controlplane/cmd/controlplane ./dataplane/cmd/dataplane ./deploy/cmd/apiproxy-run ./loadtest/cmd/allinone
umask 022
install -m 755 "$built/apiproxy" "$built/controlplane" "$built/dataplane" "$to/bin/"
install -m 755 "$built/apiproxy-run" "$built/allinone" "$to/lib/api-proxy/" # as in the Debian package
"$built/apiproxy" man "$to/share/man/man1"
deploy/release/manual.sh "$to/share/doc/api-proxy"
echo "installed; next: $to/bin/apiproxy init"
