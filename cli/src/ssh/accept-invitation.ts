import { existsSync } from 'node:fs'
import { devNull } from 'node:os'
import { dirname, join } from 'node:path'
import { readIfPresent } from '@muster/runtime/files/read-file.ts'
import { runProgram } from '@muster/runtime/process/run-program.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import {
  definesHost,
  INVITED_HEADER,
  includeClusters,
  listSshHosts,
  sshFilesOf,
  updateFile,
} from '@muster/runtime/workstation/ssh-config.ts'
import type { CliDeps } from '../deps.ts'
import { entryOf, loadUpState } from '../files/up-state.ts'
import { formatHosts, formatKnownHosts, type SshTarget } from './format-config.ts'

/** Names that an invitation cannot choose, because `MACHINE.NAME` would match real hosts. */
const DOMAINS = /^(..|\d+|com|org|net|edu|gov|mil|int|info|dev|app|cloud|cern|lan|internal|local(host|domain)?)$/
const UNUSED_HOST = 'zz0unused0zz'
const SSH_TIMEOUT_MS = 20_000

/** Options of `acceptInvitation`. */
export interface AcceptOptions {
  /** The user's ssh configuration. */
  readonly config: string
  /** These are set if the user has chosen the configuration or the name herself. */
  readonly sshConfig?: string
  readonly host?: string
  readonly yes?: boolean
}

/** Sets up `ssh NAME`, unless that name already leads elsewhere. @throws {CliError} usage, declined */
export async function acceptInvitation(deps: CliDeps, target: SshTarget, options: AcceptOptions): Promise<void> {
  const { terminal } = deps
  const { host, user, head } = target
  const { config } = options
  const files = sshFilesOf(config, host)
  const knownHosts = formatKnownHosts(target)
  if ((await readIfPresent(files.entry)).startsWith(INVITED_HEADER)) {
    const prompt = `"ssh ${host}" leads to a cluster with other host keys. Has its owner sent you this invitation to replace it?`
    const isSame = (await readIfPresent(files.knownHosts)) === knownHosts
    if (!isSame && options.yes !== true && !(await terminal.confirm(prompt, deps.signal)))
      throw new CliError('declined', 'Nothing was changed', { hint: 'To keep both, add --host NAME.' })
  } else if ((options.host === undefined && DOMAINS.test(host)) || (await isTaken(deps, config, host))) {
    throw new CliError('usage', `The name "${host}" already means something else to ssh on this computer`, {
      hint: 'Choose another name for this cluster with --host NAME.',
    })
  }
  const paths = { knownHosts: files.knownHosts, config: options.sshConfig && config }
  await updateFile(files.knownHosts, knownHosts)
  await updateFile(files.hosts, formatHosts(target, paths, deps.clock))
  await updateFile(files.entry, `${INVITED_HEADER}\nInclude "${files.hosts}"\n`)
  if (await includeClusters(config)) terminal.note(`Added an Include line to ${config}.`)
  if (target.identity === undefined)
    terminal.warn(
      `no key in ~/.ssh is that of ${user}. Unless your ssh agent has it, repeat this with --identity FILE.`,
    )
  const run = (await listSshHosts(config)).length > 1 ? `muster run --cluster ${host}` : 'muster run'
  terminal.print(`Log in to ${head.address} as ${user} with "ssh ${host}", or run a job with "${run} -- COMMAND".`)
  terminal.printJson({ host, user, address: head.address, port: head.port, bastion: head.bastion, file: files.entry })
}

/** Whether a name is that of a cluster, of a host that the user has logged in to, or of one with settings of its own. */
async function isTaken(deps: CliDeps, config: string, host: string): Promise<boolean> {
  const { environment, clock, signal } = deps
  if (existsSync(sshFilesOf(config, host).entry) || (await definesHost(config, host))) return true
  if (entryOf((await loadUpState(deps)).clusters, host) !== undefined) return true
  const run = (...argv: [string, ...string[]]) =>
    runProgram({ argv, env: environment.childEnv, clock, signal, timeoutMs: SSH_TIMEOUT_MS })
  if ((await run('ssh-keygen', '-F', host, '-f', join(dirname(config), 'known_hosts'))).exitCode === 0) return true
  // ssh itself evaluates patterns and included files. A control path may have a hash of the name.
  const settingsOf = async (name: string) => {
    const { output } = await run('ssh', '-GT', '-oControlPath=none', '-F', existsSync(config) ? config : devNull, name)
    return new TextDecoder().decode(output).replaceAll(UNUSED_HOST, host)
  }
  return (await settingsOf(host)) !== (await settingsOf(UNUSED_HOST))
}
