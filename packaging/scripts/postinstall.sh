# Restart running services with the new binary, unless Debian's local policy forbids it.
each_manager ctl daemon-reload
if [ -x /usr/sbin/policy-rc.d ]; then
  /usr/sbin/policy-rc.d lockstep restart
  [ $? -ne 101 ] || exit 0
fi
each_manager ctl_units --no-block try-restart
