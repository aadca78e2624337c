#!/bin/sh
# Copies the manual into a folder, with the runbooks and examples at the paths that it names.
set -eu
mkdir -p "$1"
to=$(cd "$1" && pwd)
cd "$(dirname "$0")/../.."
mkdir -p "$to/deploy"
cp -R ./*.md docs monitoring docker-compose.yml .env.example "$to/"
cp -R deploy/config deploy/examples deploy/nats deploy/compose.*.yml deploy/logrotate.conf "$to/deploy/"
mkdir -p "$to/deploy/k8s" "$to/loadtest"
for part in deploy/k8s/*/ deploy/k8s/*.example.yaml; do
  [ "$part" = deploy/k8s/check/ ] || cp -R "${part%/}" "$to/deploy/k8s/"
done
cp -R loadtest/k6 "$to/loadtest/"
rm -rf "$to/loadtest/k6/out" "$to/loadtest/k6/run.sh" # The script needs a checkout.
cp deploy/config/config.schema.json deploy/examples/haproxy.cfg "$to/"
cp LICENSE THIRD_PARTY_NOTICES "$to/"
cp LICENSE "$to/copyright"
