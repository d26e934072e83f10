#!/bin/sh
# The start of every package script, for both dpkg and rpm. A service that cannot be controlled
# does not fail the package operation.
[ -z "${DPKG_ROOT:-}" ] || exit 0

# each_manager COMMAND... runs COMMAND once for the system's service manager and once for each
# running user manager. COMMAND reaches that manager through ctl.
each_manager() {
  [ -d /run/systemd/system ] || return 0
  runtime=
  "$@"
  for runtime in /run/user/*; do
    [ ! -S "$runtime/systemd/private" ] || "$@"
  done
  return 0
}

ctl() {
  if [ -z "$runtime" ]; then
    systemctl "$@"
  else
    # The timeout keeps an unresponsive user manager from blocking the package manager.
    timeout 60 runuser -u "$(id -nu "${runtime##*/}")" -- \
      env -i PATH=/usr/bin:/bin XDG_RUNTIME_DIR="$runtime" systemctl --user "$@" </dev/null
  fi
}

# ctl_units ARGS... runs systemctl ARGS on each unit that runs the packaged binary, including those
# that `lockstep service` generated.
ctl_units() {
  for unit in $({ echo lockstep.service; ctl show --all -p Id --value 'lockstep*.service'; } | sort -u); do
    case $(ctl show -p ExecStart -- "$unit") in
      *"path=/usr/bin/lockstep "*) ctl "$@" -- "$unit" ;;
    esac
  done
}

