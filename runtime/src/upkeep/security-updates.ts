/** The service and the timer that install a distribution's security updates. */
export const UPDATES_UNIT = 'muster-updates'
/** Exists while that service runs. */
export const UPDATES_RUNNING = `/run/${UPDATES_UNIT}`
/** Exists once an update needs a reboot. Debian's own tools use the same file. */
export const REBOOT_REQUIRED = '/run/reboot-required'
/** How long logins may postpone that reboot. */
export const REBOOT_DEADLINE_DAYS = 7
/** Written by every run. It has the reason while updates fail. */
export const UPDATES_PROBLEM = `/var/lib/${UPDATES_UNIT}/problem`

const SCRIPT = `#!/bin/sh
# Installs security updates. It restarts only daemons that logins and jobs survive. The others get theirs with a reboot.
export LC_ALL=C.UTF-8 DEBIAN_FRONTEND=noninteractive UCF_FORCE_CONFFOLD=1 APT_LISTCHANGES_FRONTEND=none NEEDRESTART_SUSPEND=1
# A shutdown waits for the current command, so that no package stays half installed.
trap exit TERM

# With this variable, systemctl ignores the requests of package scripts.
offline() { SYSTEMD_OFFLINE=1 "$@"; }
apt() {
  offline apt-get -qy -o DPkg::Lock::Timeout=900 -o APT::Update::Error-Mode=any \\
    -o Dpkg::Options::=--force-confdef -o Dpkg::Options::=--force-confold "$@"
}

problem=
if command -v apt-get >/dev/null; then
  offline dpkg --force-confdef --force-confold --configure --pending
  apt --allow-releaseinfo-change-suite update || problem='a package source cannot be read'
  plan=$(apt --simulate --with-new-pkgs upgrade) || problem='the installed packages are inconsistent'
  # Debian moves fixes into the release itself with each point release.
  names=$(echo "$plan" | sed -nE 's/^Inst ([^ ]+) \\[[^ ]+ \\([^)]*(-[Ss]ecurity| Debian:).*/\\1/p')
  # Jobs could not use the GPUs with libraries that are newer than the loaded driver.
  if pgrep --exact 'slurmd|condor_startd' >/dev/null 2>&1; then names=$(echo "$names" | grep -vE 'nvidia|^libnv|cuda'); fi
  if [ -n "$names" ]; then
    apt --only-upgrade --no-remove --no-install-recommends install $names || problem='apt cannot install them'
    kernels=$(apt --simulate autoremove | sed -nE 's/^Remv (linux-[^ ]+).*/\\1/p')
    [ -z "$kernels" ] || apt purge $kernels
    apt clean
  fi
else
  offline dnf -qy --refresh upgrade --security || problem='dnf cannot install them'
fi
echo "$problem" >${UPDATES_PROBLEM}

has_old_code() { grep -qsE ' r-xp .* /(usr|lib)[^ ]* \\(deleted\\)$' "$@"; }
for unit in munge slurmdbd slurmctld slurmd; do
  has_old_code "/proc/$(systemctl show --property=MainPID --value $unit)/maps" || continue
  systemctl daemon-reload
  systemctl try-restart $unit
done

boot=@$(sed -n 's/^btime //p' /proc/stat)
if has_old_code /proc/[0-9]*/maps ||
  find /boot -maxdepth 1 -name 'vmlinuz-*' -newerct "$boot" 2>/dev/null | grep -q .; then
  # The deadline counts from the file's time.
  [ -e ${REBOOT_REQUIRED} ] || touch ${REBOOT_REQUIRED}
  systemctl daemon-reload
  # It executes itself again, and keeps its connections.
  systemctl try-reload-or-restart ssh.service 2>/dev/null || systemctl try-reload-or-restart sshd.service
fi
[ -z "$problem" ]
`

/**
 * The files of {@link UPDATES_UNIT}, by path. The first run is late, so that it delays neither a machine's setup nor
 * the login that has woken it.
 */
export function securityUpdateFiles(unitsFolder: string, script: string): ReadonlyMap<string, string> {
  const service = `[Unit]
Description=Install security updates
After=network-online.target

[Service]
Type=oneshot
ExecStart=/bin/sh ${script}
EnvironmentFile=-/etc/environment
StateDirectory=${UPDATES_UNIT}
RuntimeDirectory=${UPDATES_UNIT}
Nice=19
CPUWeight=10
IOSchedulingPriority=7
KillMode=mixed
TimeoutStartSec=2h
TimeoutStopSec=10min
`
  return new Map([
    [script, SCRIPT],
    [`${unitsFolder}/${UPDATES_UNIT}.service`, service],
    [
      `${unitsFolder}/${UPDATES_UNIT}.timer`,
      '[Timer]\nOnActiveSec=30min\nOnUnitInactiveSec=6h\n\n[Install]\nWantedBy=timers.target\n',
    ],
  ])
}
