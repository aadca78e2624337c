#!/bin/sh
# Copies what Compose needs beside the images of a release into a folder:
#   deploy/release/compose.sh FOLDER VERSION
# The commands of the manual work there as they do in a checkout.
set -eu
"$(dirname "$0")/manual.sh" "$1"
to=$(cd "$1" && pwd) version=$2
cd "$(dirname "$0")/../.."

cp deploy/*.sh "$to/deploy/"
for file in docker-compose.yml deploy/compose.*.yml; do
  sed "s/{VERSION:-[^}]*}/{VERSION:-$version}/" "$file" >"$to/$file"
done
printf '.PHONY: help apply backup rollout\nhelp:\n\t@echo "make apply, make backup, or make rollout"\napply backup rollout:\n\t@deploy/$@.sh\n' >"$to/Makefile"

# A release does not redistribute nginx, so Compose adds ops to the official image.
echo '*' >"$to/.dockerignore"
{
  echo "# Load these images first: docker load -i api-proxy_${version}_images_linux_ARCH.tar"
  for image in dataplane controlplane fakeprovider; do
    echo "FROM api-proxy/$image:$version AS $image"
  done
  sed -n -e 's#--from=build /out/bin#--from=dataplane /usr/local/bin#' \
    -e 's#--from=build /out/doc#--from=dataplane /usr/share/doc/api-proxy#' -e '/AS nginx-lb$/,/^ENTRYPOINT/p' deploy/Dockerfile
} >"$to/deploy/Dockerfile"
