# shellcheck shell=sh disable=SC2154
# The checks that apply.sh makes before it replaces a container. They read its $settings (the output
# of "compose config") and $containers. They must also work with the programs of the previous release.

refuse() { fail "$*
${halted:+This run has stopped $halted. }${started:+This run has started $started. }Nothing ${started:+else }was changed."; }

containers_of() { echo "$containers" | grep "^$1 " | cut -d ' ' -f 2; }
first_of() { containers_of "$1" | head -n 1; }

# A trial is a container with a service's new settings, but without its ports and DNS name.
trial=api-proxy-trial-$(pwd | cksum | cut -d ' ' -f 1)
remove_trial() { docker rm -fv "$trial" >/dev/null 2>&1 || true; }

# address_taken SERVICE: whether its trial has failed, by $result, on the fixed address that the running container holds.
address_taken() {
  case $result in *'Address already in use'*) echo "apply: cannot check $1 beforehand, because it has a fixed address" >&2 ;; *) return 1 ;; esac
}

# Compose 1 stops the old container, and then fails on a field that Docker 26 has dropped.
check_compose() {
  $COMPOSE version --short | grep -q '^1\.' || return 0
  engine=$(docker version -f '{{.Server.Version}}')
  [ "${engine%%.*}" -lt 26 ] || refuse "Compose 1 cannot replace a container on Docker $engine.
Install the Compose plugin, and run: COMPOSE='docker compose' make apply"
}

check_options() {
  case ${BALANCER:-keep} in keep) ;; *) refuse "BALANCER must be keep, or empty." ;; esac
  case $balancer_drain in [0-9] | [1-5][0-9] | 60) ;; *) refuse "BALANCER_DRAIN must be a number of seconds from 0 to 60." ;; esac
}

# The manual of earlier releases has left .env.bak behind.
check_modes() {
  find -L .env .env.bak -perm -004 2>/dev/null | while read -r file; do
    echo "apply: warning: every user of this machine may read the keys in $file. Run: chmod o-rw $file" >&2
  done
}

# planned WORD: the rest of the plan's lines that begin with it.
planned() { printf '%s\n' "$plan" | sed -n "s/^$1 //p"; }

make_plan() {
  if ! find_ops "$(first_of api-proxy)"; then # as in a clone that was updated, but not built
    VERSION=$(files_release) $COMPOSE build init </dev/null || true
    find_ops '' || refuse "cannot build an image of $(files_release), which makes the checks. With a release, load its images first."
  fi
  plan=$(decide plan settings "$settings" containers "$containers" release "$(files_release)")
  [ -z "$(planned refuse)" ] || refuse "$(planned refuse)"
  direction=$(planned direction)
}

prepare_images() {
  planned image | while read -r service name built; do
    [ -z "$(image_id "$name")" ] || continue
    # A build would put the new programs under the old tag.
    [ "$direction" != rollback ] || refuse "the image $name is missing. Check VERSION in .env, or build it with the files of that release."
    [ "$built" = true ] || continue
    $COMPOSE build "$service" </dev/null || refuse "cannot build $name. With a release, load its images first."
  done
}

# check_ports lets Docker bind each new port once.
check_ports() {
  planned port | while read -r service port; do
    held=$(docker port "$(first_of "$service")" 2>/dev/null | sed 's/.* //')
    if echo "$held" | grep -qxF "$port"; then continue; fi
    probe=$port
    if echo "$held" | grep -q ":${port##*:}\$"; then probe=${port%:*}:; fi # Only the address is new.
    docker run --name "$trial" -p "$probe:1" --entrypoint true "$(planned balancer)" ||
      refuse "$service cannot listen on $port. Choose a free port, and an address of this machine, in .env."
    remove_trial
  done
}

check_closing() {
  reason=$(decide closing settings "$settings" exported "${PROXY_BIND:-}" kept "$kept" \
    ports "$(docker inspect -f '{{range .HostConfig.PortBindings}}{{range .}}{{or .HostIp "0.0.0.0"}} {{end}}{{end}}' "$(first_of nginx-lb)" 2>/dev/null)")
  [ -z "$reason" ] || refuse "$reason"
}

check_network() {
  reason=$(decide network settings "$settings" \
    project "$(docker inspect -f '{{index .Config.Labels "com.docker.compose.project"}}' "$(first_of nginx-lb)")" \
    networks "$(docker inspect -f '{{range $name, $_ := .NetworkSettings.Networks}}{{$name}} {{end}}' "$(first_of nginx-lb)")")
  [ -z "$reason" ] || refuse "$reason"
}

check_balancer() {
  echo "apply: checking the new balancer"
  path=/ready
  # This run may be the repair of nodes that are down.
  docker exec "$(first_of nginx-lb)" ops health /ready >/dev/null 2>&1 || path=/lb-health
  result=$($COMPOSE run -d --name "$trial" --no-deps nginx-lb 2>&1) || {
    if address_taken nginx-lb; then remove_trial; return; fi
    refuse "$result"
  }
  (ROLLOUT_PATIENCE=${ROLLOUT_PATIENCE:-30} && await_ready "$trial" $path) || refuse "the balancer does not work with these settings; its log is above."
  remove_trial
}

# check_service SERVICE: lets its program check the new settings, and prints the variables that it got.
check_service() {
  result=$($COMPOSE run -T --name "$trial" --no-deps "$1" --check 2>&1 </dev/null) || address_taken "$1" || refuse "$1 does not accept .env or the configuration file:
$result"
  variables_of "$trial"
  remove_trial
}

check_configuration() {
  echo "apply: checking .env and the configuration file"
  node_variables=$(check_service api-proxy)
  control_variables=$(check_service control-plane)
  if [ "$direction" = rollback ]; then check_published; fi
  if checks_keys; then check_keys; fi
}

# check_published: the older release must also know the settings that commands have made, or its controller
# does not start. The short form hides only the values of presets, which the previous release always reads.
check_published() {
  published=$(docker exec "$control" apiproxy config get --short 2>/dev/null) || return 0 # A failed upgrade may leave no controller.
  result=$(printf '%s\n' "$published" | $COMPOSE run -T --name "$trial" --no-deps --entrypoint apiproxy control-plane check - 2>&1) ||
    address_taken control-plane ||
    refuse "$(decide unreadable to "$(planned to)" check "$result")"
  remove_trial
}

check_keys() {
  echo "apply: checking that no key in use is lost"
  reasons=$(decide lost-keys direction "$direction" published "$published_before" status "$status_before" \
    old-nodes "$old_variables" new-node "$node_variables" \
    old-controller "$(variables_of "$control")" new-controller "$control_variables" \
    file "$(docker exec "$control" ops print "$(planned file)" 2>/dev/null)" \
    edits "$(docker exec "$control" apiproxy reload --dry-run -o json 2>/dev/null)") ||
    echo "apply: cannot check the keys; that needs a node and a running controller" >&2
  [ -z "$reasons" ] || refuse "$reasons
To go on anyway: CHECK_KEYS=no make apply"
}
