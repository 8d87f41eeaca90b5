import type { MachineHome } from '@muster/protocol/wire/clusters/home.ts'
import { PREINSTALL_FILE } from '../bootstrap/layout.ts'
import type { SoftwareName } from '../distributions/distribution.ts'
import { DISTRIBUTIONS, PROGRAMS } from '../distributions/distributions.ts'
import { EXPORT_PROXY } from '../plugins/proxy-script.ts'

/*
 * A cluster's machine installs the packages of its role while its agent arrives, joins and waits for other services.
 * This only saves time: the apply installs whatever is still missing, and reports any error.
 */

/** What decides which packages a machine will need. */
export interface MachineRole {
  /** The service's context, as `[OWNER/]NAME[@VERSION]`. */
  readonly context: string | undefined
  readonly hasOverlay: boolean
  readonly hasUsers: boolean
  readonly home: MachineHome['type'] | undefined
}

/** Other distributions take these packages from repositories that only the apply adds. */
const DEBIAN = DISTRIBUTIONS['debian-13']

/** Any other context may choose its own repositories or versions, and the names in it must stay out of the user-data. */
const BUILT_IN_ROLES: readonly (readonly [context: RegExp, software: readonly SoftwareName[]])[] = [
  [/^muster\/slurm(-lhc)?-head(@|$)/, ['slurm-head', 'slurm-accounting']],
  [/^muster\/slurm(-lhc)?-worker(@|$)/, ['slurm-worker']],
  [/^muster\/condor(-lhc)?-(head|worker)(@|$)/, ['condor']],
]

/** Time for the package lists, after which the apply takes over. */
const UPDATE_TIMEOUT_SECONDS = 120

/** Lists the packages that a machine installs before its first apply, each with the program that makes it unnecessary. */
export function listPreinstalled({
  context = '',
  hasOverlay,
  hasUsers,
  home,
}: MachineRole): ReadonlyMap<string, string> {
  const packages = new Map<string, string>()
  const [, software] = BUILT_IN_ROLES.find(([pattern]) => pattern.test(context)) ?? []
  if (software === undefined) return packages
  for (const name of hasOverlay ? [...software, 'wireguard' as const] : software) {
    const source = DEBIAN.software[name]
    for (const one of 'packages' in source ? source.packages : []) packages.set(one, PROGRAMS[one] ?? one)
  }
  if (hasUsers) packages.set('rsync', 'rsync')
  if (home === 'server') packages.set(DEBIAN.layout.nfsPackages.server, 'rpc.nfsd')
  if (home === 'client' || home === 'share') packages.set(DEBIAN.layout.nfsPackages.client, 'mount.nfs')
  return packages
}

/**
 * Returns shell commands that start the installation once cloud-init has configured the mirror and finished its own
 * packages. It locks `PREINSTALL_FILE` while it runs.
 */
export function renderPreinstall(role: MachineRole): string {
  const packages = listPreinstalled(role)
  if (packages.size === 0) return ''
  return `  cat >${PREINSTALL_FILE} <<'END_OF_PREINSTALL'
${renderScript(packages)}
END_OF_PREINSTALL
  systemd-run --quiet --no-block --collect --unit=muster-preinstall -p Wants=network-online.target \\
    -p 'After=network-online.target cloud-final.service' flock --close ${PREINSTALL_FILE} sh ${PREINSTALL_FILE} || true
`
}

/**
 * With SYSTEMD_OFFLINE, the packages neither start their unconfigured daemons nor reload systemd. Nothing would start a
 * new D-Bus then, so an image without one is left to the apply.
 */
function renderScript(packages: ReadonlyMap<string, string>): string {
  return `. /etc/os-release
[ "$ID $VERSION_ID" = '${DEBIAN.os.id} ${DEBIAN.os.version}' ] && [ -S /run/dbus/system_bus_socket ] || exit 0
for pair in ${Array.from(packages, ([name, program]) => `${name}:${program}`).join(' ')}; do
  command -v "\${pair#*:}" >/dev/null || set -- "$@" "\${pair%:*}"
done
[ $# -gt 0 ] || exit 0
${EXPORT_PROXY}
export DEBIAN_FRONTEND=noninteractive APT_LISTCHANGES_FRONTEND=none NEEDRESTART_SUSPEND=1 SYSTEMD_OFFLINE=1
apt='apt-get -qq -o Acquire::Languages=none -o Acquire::IndexTargets::deb-src::Sources::DefaultEnabled=false'
timeout ${UPDATE_TIMEOUT_SECONDS} $apt update || exit
$apt -o Dpkg::Use-Pty=0 -o Dpkg::Options::=--force-confold install --no-install-recommends --no-remove --no-upgrade "$@"`
}
