import { existsSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { readIfPresent } from '@muster/runtime/files/read-file.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { timeoutSignal } from '@muster/runtime/time/clock.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { requirePosix } from '@muster/runtime/workstation/platform.ts'
import {
  definesHost,
  includeClusters,
  isInvited,
  removeSshFiles,
  sshFilesOf,
  updateFile,
} from '@muster/runtime/workstation/ssh-config.ts'
import { findServer } from '../auth/server.ts'
import type { CliDeps } from '../deps.ts'
import { acceptInvitation } from '../ssh/accept-invitation.ts'
import {
  formatHosts,
  formatKnownHosts,
  formatRefreshing,
  isQuotable,
  parseRefreshing,
  type SshTarget,
} from '../ssh/format-config.ts'
import { INVITATION_PREFIX, keyId, parseInvitation } from '../ssh/invitation.ts'
import { findLocalKeys } from '../ssh/public-keys.ts'
import { openCluster } from './cluster-control.ts'
import { findSshTarget } from './ssh-target.ts'

/** The options of `muster cluster ssh-config`. */
export interface SshFlags {
  readonly user?: string
  readonly identity?: string
  readonly host?: string
  readonly sshConfig?: string
  readonly print?: boolean
  readonly remove?: boolean
  readonly refresh?: boolean
  readonly yes?: boolean
}

/** How long a connection waits for the coordinator before it uses the last known address. */
const REFRESH_TIMEOUT_MS = 5000

/** Installs, refreshes, prints or removes the ssh settings of a cluster. @throws {CliError} */
export async function configureSsh(deps: CliDeps, reference: string, flags: SshFlags): Promise<ExitCode> {
  const { terminal } = deps
  const invitation = reference.includes(INVITATION_PREFIX) ? parseInvitation(reference) : undefined
  const host = flags.host ?? invitation?.cluster ?? reference.replace(/^.*\//, '')
  if (!/^[a-z0-9][a-z0-9_-]*$/.test(host)) throw new CliError('usage', 'This is not the name of a cluster')
  const config = resolve(flags.sshConfig ?? join(deps.environment.home, '.ssh', 'config'))
  if (flags.remove === true) {
    await removeSshFiles(sshFilesOf(config, host))
    terminal.print(`Removed the ssh settings for ${host}.`)
    terminal.printJson({ host, isRemoved: true })
  } else if (flags.print === true) {
    print(deps, {
      ...(invitation ?? (await findTarget(deps, reference, flags))),
      host,
      identity: flags.identity,
    })
  } else if (invitation !== undefined) {
    requirePosix(deps.environment, 'muster cluster ssh-config without --print')
    const own = (await findLocalKeys(deps)).find(({ key }) => invitation.keyIds.includes(keyId(key)))
    const identity = flags.identity === undefined ? own?.identity : resolve(flags.identity)
    requireQuotable(config, identity ?? '')
    await acceptInvitation(deps, { ...invitation, host, identity }, { ...flags, config })
  } else if (flags.refresh === true) await refreshHosts(deps, reference, { ...flags, host, config })
  else await install(deps, reference, { ...flags, host, config })
  return EXIT.done
}

/** Sets up `ssh NAME` without printing instructions. @returns the user that it logs in as */
export async function installSshConfig(deps: CliDeps, name: string, user: string | undefined): Promise<string> {
  const config = join(deps.environment.home, '.ssh', 'config')
  const quiet = { ...deps, terminal: { ...deps.terminal, print: () => undefined } }
  return await install(quiet, name, {
    host: name.replace(/^.*\//, ''),
    config,
    ...(user === undefined ? {} : { user }),
  })
}

/** Brings the ssh settings of a cluster up to date at once. They keep their user and their key file, if that is valid. */
export async function refreshSshConfig(deps: CliDeps, name: string): Promise<void> {
  const config = join(deps.environment.home, '.ssh', 'config')
  const { user, identity } = parseRefreshing(await readIfPresent(sshFilesOf(config, name).entry))
  const { key } = (await findLocalKeys(deps)).find((one) => one.identity === identity) ?? {}
  const isRevoked = key === undefined && existsSync(`${identity}.pub`)
  const quiet = { ...deps, terminal: { ...deps.terminal, print: () => undefined, printJson: () => undefined } }
  await install(quiet, name, {
    host: name,
    config,
    ...withoutUndefined({ user, identity: isRevoked ? undefined : identity }),
  })
}

type Settings = SshFlags & { readonly host: string; readonly config: string }

async function findTarget(deps: CliDeps, reference: string, { user }: SshFlags) {
  return await findSshTarget(deps, await openCluster(deps, reference), reference, user)
}

async function refreshHosts(deps: CliDeps, reference: string, settings: Settings): Promise<void> {
  const limit = timeoutSignal(deps.clock, REFRESH_TIMEOUT_MS, deps.signal)
  try {
    await writeHosts({ ...deps, signal: limit.signal }, reference, settings)
  } catch (error) {
    if (!limit.signal.aborted || deps.signal.aborted) throw error
    throw new CliError('agent-silent', 'The coordinator has not responded in time', {
      hint: 'ssh uses the last known address. To wait longer, run this without --refresh.',
    })
  } finally {
    limit.cancel()
    await writeFile(sshFilesOf(settings.config, settings.host).refreshed, '')
  }
}

async function writeHosts(deps: CliDeps, reference: string, { host, config, ...flags }: Settings) {
  const found = await findTarget(deps, reference, flags)
  const target = { ...found, host, identity: flags.identity === undefined ? found.identity : resolve(flags.identity) }
  requireQuotable(config, target.identity ?? '')
  const { hosts, knownHosts } = sshFilesOf(config, host)
  await updateFile(knownHosts, formatKnownHosts(target))
  await updateFile(hosts, formatHosts(target, { knownHosts, config: flags.sshConfig && config }, deps.clock))
  return target
}

async function install(deps: CliDeps, reference: string, settings: Settings): Promise<string> {
  const { terminal, environment } = deps
  requirePosix(environment, 'muster cluster ssh-config')
  const { host, config } = settings
  const { user, head, hostKeys } = await writeHosts(deps, reference, settings)
  if (await isInvited(environment.home, host))
    terminal.warn(`this replaces the "ssh ${host}" of an invitation. To keep both, accept that again with --host NAME.`)
  const options = {
    '--server': await findServer(deps),
    '--host': host,
    '--user': user,
    '--identity': settings.identity && resolve(settings.identity),
    '--ssh-config': settings.sshConfig && config,
  }
  const refresh = [
    // The program that runs ssh may have another environment than this shell.
    ...['env', `HOME=${environment.home}`, `XDG_CONFIG_HOME=${resolve(environment.configFolder, '..')}`],
    ...[...environment.command, 'cluster', 'ssh-config', reference, '--refresh'],
    ...Object.entries(options).flatMap(([option, value]) => (value === undefined ? [] : [option, value])),
  ]
  requireQuotable(...refresh)
  const files = sshFilesOf(config, host)
  await updateFile(files.entry, formatRefreshing(host, files, refresh, head.bastion && 'bastion'))
  if (head.bastion !== undefined) await writeFile(files.refreshed, '')
  if (await includeClusters(config)) terminal.note(`Added an Include line to ${config}.`)
  if (await definesHost(config, host)) {
    terminal.warn(
      `This overrides "Host ${host}" in ${config}. To keep that, run this with --remove, and then with --host NAME.`,
    )
  }
  terminal.print(`Log in as ${user} with "ssh ${host}". To reach another machine, use "ssh MACHINE.${host}".`)
  terminal.printJson({
    host,
    user,
    address: head.address,
    port: head.port,
    bastion: head.bastion,
    hostKeys: Object.fromEntries(hostKeys),
    file: files.entry,
  })
  return user
}

function print({ terminal }: CliDeps, target: SshTarget): void {
  const path = `~/.ssh/${target.host}.known_hosts`
  const [config, knownHosts] = [formatHosts(target, { knownHosts: path }), formatKnownHosts(target)]
  terminal.printText(`# Add this to the top of ~/.ssh/config:\n${config}\n# Save this as ${path}:\n${knownHosts}`)
  terminal.printJson({
    host: target.host,
    user: target.user,
    address: target.head.address,
    port: target.head.port,
    bastion: target.head.bastion,
    config,
    knownHosts,
  })
}

/** @throws {CliError} usage */
function requireQuotable(...texts: readonly string[]): void {
  const text = texts.find((one) => !isQuotable(one))
  if (text === undefined) return
  throw new CliError('usage', `ssh's configuration cannot refer to ${JSON.stringify(text)}`, {
    hint: 'Use --print, and add the settings by hand.',
  })
}
