# This also runs during an upgrade. For a removal, dpkg passes "remove" and rpm passes 0.
case $1 in
  remove | 0)
    each_manager ctl_units disable --now
    systemctl --no-reload disable lockstep@.service 2>/dev/null || true # instances that are not loaded
    ;;
esac
