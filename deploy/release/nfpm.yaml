# The Debian package; build.sh puts the files of src together. nfpm, because it runs
# wherever Go does; dpkg-deb is on Debian only.
name: api-proxy
version: ${VERSION}
arch: ${ARCH}
platform: linux
section: net
priority: optional
maintainer: API Proxy <root@localhost>
license: Apache-2.0
description: |
  egress gateway for third-party HTTP APIs
  Adds the providers' keys to requests, keeps all nodes together within the providers'
  quotas, and protects callers with circuit breakers, retries and a cache.
depends: [adduser]
recommends: [logrotate, ca-certificates]
deb:
  compression: gzip
scripts:
  postinstall: debian/postinst
  preremove: debian/prerm
  postremove: debian/postrm
contents:
  - {src: bin/dataplane, dst: /usr/sbin/dataplane}
  - {src: bin/controlplane, dst: /usr/sbin/controlplane}
  - {src: bin/apiproxy, dst: /usr/bin/apiproxy}
  - {src: bin/allinone, dst: /usr/lib/api-proxy/allinone} # the demo with fake providers
  - {src: bin/apiproxy-run, dst: /usr/lib/api-proxy/apiproxy-run} # "apiproxy run" executes it
  - {src: man/*.1.gz, dst: /usr/share/man/man1/}
  - {src: man/*.8.gz, dst: /usr/share/man/man8/}
  - {src: completion, dst: /usr/share/bash-completion/completions/apiproxy}
  - {src: doc, dst: /usr/share/doc/api-proxy, type: tree}
  - {src: api-proxy*.service, dst: /usr/lib/systemd/system/}
  - {src: logrotate, dst: /etc/logrotate.d/api-proxy, type: config}
  - {src: config.yaml, dst: /etc/api-proxy/config.yaml, type: config}
  - {src: controlplane.env, dst: /etc/api-proxy/controlplane.env, type: config, file_info: {mode: 0600}}
  - {src: dataplane.env, dst: /etc/api-proxy/dataplane.env, type: config, file_info: {mode: 0600}}
  - {src: run.env, dst: /etc/api-proxy/.env, type: config, file_info: {mode: 0600}} # see postinst
