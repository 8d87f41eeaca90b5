import { hostKeyAlias } from '@muster/contexts/cluster/host-key.ts'
import type { SshFiles } from '@muster/runtime/workstation/ssh-config.ts'
import { quote } from '@muster/runtime/workstation/ssh-config.ts'

/** Minimum time between two refreshes. No head is replaced faster. */
const REFRESH_INTERVAL_SECONDS = 10

/** What an ssh client needs to know about a cluster. */
export interface SshTarget {
  /** The name to give to ssh. */
  readonly host: string
  /** The cluster's own name. */
  readonly cluster: string
  readonly user: string
  /** Path of the private key, unless ssh finds it by itself. */
  readonly identity?: string | undefined
  /** The machine that people log in to. */
  readonly head: { readonly service: string; readonly address: string; readonly port?: number }
  /** The public host key of each service. */
  readonly hostKeys: ReadonlyMap<string, string>
}

/** Where ssh finds its files. */
export interface SshPaths {
  readonly knownHosts: string
  /** The configuration that includes this one, unless it is the default. */
  readonly config?: string | undefined
}

/** Formats the entries for the head and, through it, every other machine. @see ssh_config(5) */
export function formatHosts({ host, cluster, user, identity, head, hostKeys }: SshTarget, paths: SshPaths): string {
  const options = paths.config === undefined ? '' : ` -F ${quoteForShell(paths.config)}`
  // A machine's name resolves only on the head, and without the suffix.
  const proxy = `ProxyCommand sh -c 'name=$1; shift; exec ssh "$@" -W "$(basename "$name" .${host}):22" ${host}' sh '%h'${options}`
  // ssh uses the first value that matches, and `worker-*` also matches the machines of `worker-large`.
  const services = [...hostKeys.keys()].toSorted((left, right) => right.length - left.length)
  const block = (patterns: string, ...lines: readonly string[]) => [
    `Host ${patterns}`,
    ...lines.map((line) => `  ${line}`),
  ]
  const lines = [
    ...block(
      host,
      `HostName ${head.address}`,
      ...(head.port === undefined ? [] : [`Port ${head.port}`]),
      `HostKeyAlias ${hostKeyAlias(cluster, head.service)}`,
    ),
    ...services.flatMap((service) =>
      block(`${service}-*.${host}`, proxy, `HostKeyAlias ${hostKeyAlias(cluster, service)}`),
    ),
    ...block(
      [host, ...services.map((service) => `${service}-*.${host}`)].join(' '),
      `User ${user}`,
      ...(identity === undefined ? [] : [`IdentityFile ${quote(identity)}`]),
      `UserKnownHostsFile ${quote(paths.knownHosts)}`,
      'StrictHostKeyChecking yes',
      'CheckHostIP no',
      'UpdateHostKeys no',
      'ServerAliveInterval 30',
      // A worker that was deleted still has a name and an address, which nobody responds at.
      'ConnectTimeout 30',
    ),
  ]
  return `${lines.join('\n')}\n`
}

/** Formats known_hosts. A machine shows its service's key, or one that this key has certified. */
export function formatKnownHosts({ cluster, hostKeys }: Pick<SshTarget, 'cluster' | 'hostKeys'>): string {
  const lines = [...hostKeys].map(([service, key]) => `${hostKeyAlias(cluster, service)} ${key}\n`)
  return lines.map((line) => `@cert-authority ${line}${line}`).join('')
}

/**
 * Formats the file that brings the entries up to date before ssh reads them. If the command fails, the old ones are used. It is
 * skipped right after another run, because one connection to a worker, or one start of an editor, runs ssh several times.
 *
 * @param refresh - the command's arguments
 */
export function formatRefreshing(
  host: string,
  files: Pick<SshFiles, 'hosts' | 'refreshed'>,
  refresh: readonly string[],
): string {
  const isRecent = `find ${quoteForShell(files.refreshed)} -newermt '${REFRESH_INTERVAL_SECONDS} seconds ago' 2>/dev/null | grep -q .`
  return `# Written by "muster cluster ssh-config". To undo it, add --remove.
Match originalhost ${host},*.${host} exec "${isRecent} || ${refresh.map(quoteForShell).join(' ')} >/dev/null 2>&1"
Match all
Include "${files.hosts}"
`
}

/** Reads the cluster and its coordinator back from the text of {@link formatRefreshing}. */
export function parseRefreshing(text: string): {
  readonly reference: string | undefined
  readonly server: string | undefined
} {
  const after = (argument: string) => new RegExp(`'${argument}' '([^']+)'`).exec(text)?.[1]?.replaceAll('%%', '%')
  return { reference: after('ssh-config'), server: after('--server') }
}

/** Whether a path or an argument can be written into an ssh configuration. */
export function isQuotable(text: string): boolean {
  return !/["'\\\p{Cc}]|\$\{/u.test(text)
}

function quoteForShell(text: string): string {
  return `'${text.replaceAll('%', '%%')}'`
}
