#!/usr/bin/env bash
# The first process of a private machine (.ci/machine): a systemd that starts nothing but its journal.
set -euo pipefail
[ $$ -eq 1 ] && [ "${container:-}" = nemcon ] || { echo "This runs only in a private machine." >&2 && exit 64; }

# The host's enabled services, and its steps of a boot, must not run here.
for folder in /etc/{init.d,systemd/system{,-generators}} /usr/local/lib/systemd /usr/lib/systemd/system{-generators,/*.wants}; do
  [ ! -d "$folder" ] || mount -t tmpfs -o mode=755 tmpfs "$folder"
done
for unit in systemd-{sysctl,udevd,udev-trigger,binfmt,modules-load,remount-fs,tmpfiles-setup,tmpfiles-setup-dev,timesyncd}.service \
  systemd-journald-audit.socket; do ln -s /dev/null "/etc/systemd/system/$unit"; done
ln -s ../systemd-journald.service /usr/lib/systemd/system/sysinit.target.wants/
printf '%s\n' '[Journal]' ReadKMsg=no Audit=no >/etc/systemd/journald.conf
# Without an id systemd takes this for a first boot, at which it enables every unit.
rm -f /etc/machine-id && openssl rand -hex 16 >/etc/machine-id
exec /usr/lib/systemd/systemd --system --unit=multi-user.target
