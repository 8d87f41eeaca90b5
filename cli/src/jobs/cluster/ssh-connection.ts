import { spawn } from 'node:child_process'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { lstat, mkdir, mkdtemp, rm } from 'node:fs/promises'
import { devNull, tmpdir, userInfo } from 'node:os'
import { join } from 'node:path'
import { quoteForDisplay } from '@muster/contexts/bootstrap/shell-quote.ts'
import { stretched } from '@muster/protocol/time/timeout-factor.ts'
import { NO_REASON, parseSshFailure } from '@muster/runtime/workstation/ssh-failure.ts'
import { CliError } from '../../cli-error.ts'
import type { CliDeps } from '../../deps.ts'
import { PORTABLE_RSYNC } from '../../platform/platform.ts'
import { explainHop, hasGateway, PROBE_OPTIONS } from '../../ssh/explain-hop.ts'
import { findWakeNotice } from '../../ssh/wake.ts'
import type { Connection } from './connection.ts'
import {
  createScriptRunner,
  findStoppedBatchSystem,
  type ProgramRequest,
  SSH_FAILED,
  start,
  summarizeErrors,
} from './transport.ts'

/** rsync's exit codes for a broken connection: socket, data stream, signal, timeouts, and ssh's own. */
const RSYNC_DISCONNECTED = [10, 12, 20, 30, 35, SSH_FAILED]
/** Errors that a later attempt would meet again, although their exit code is that of a broken connection. */
const LASTING =
  /Permission denied|authentication failures|Host key verification failed|Bad configuration|No space left|quota exceeded|not found/i
/** Attempts after a login has worked. A head or a gateway that has just been replaced has no host key and no users yet. */
const MAX_REFUSED_LOGINS = 20
/** The same for a gateway that refuses the key without an outage, as after the user's removal. They take half a minute. */
const MAX_REFUSED_KEYS = 6
/** Time for which the login to a foreign cluster is reused, because each one may need a second factor. */
const LOGIN_SECONDS = 3600
/** Socket paths are limited to 104 bytes on macOS, of which ssh needs 17 for a temporary name, and our names 35. */
const SAFE_SOCKETS_FOLDER = /^\/[\w./-]{1,50}$/
/** A login that takes longer may be waiting for its cluster to wake. */
const SLOW_LOGIN_MS = 2000

/**
 * Prepares a connection, which is opened on first use and shared, so that a key's passphrase is needed only once.
 *
 * @param isForeign - whether the host is one that Muster has not set up. Its connection outlasts the command
 */
export async function openSshConnection(deps: CliDeps, host: string, isForeign: boolean): Promise<Connection> {
  const { environment, terminal } = deps
  const folder = await mkdtemp(join(socketsFolder(), 'muster-'))
  const socket = join(folder, 's')
  const config = join(environment.home, '.ssh', 'config')
  const common = [
    // ssh ignores HOME, which "ssh-config" honors.
    ...(environment.home === accountHome() || !existsSync(config) ? [] : ['-F', config]),
    // After a laptop wakes up, the dead connection is noticed within half a minute.
    ...[
      '-T',
      '-oServerAliveInterval=10',
      `-oServerAliveCountMax=${stretched(deps.clock, 3)}`,
      '-oRemoteCommand=none',
      '-oLogLevel=ERROR',
    ],
    // Whatever the user's configuration says: root on the cluster could use her keys and her screen.
    ...['-oForwardAgent=no', '-oForwardX11=no', '-oPermitLocalCommand=no'],
    ...(terminal.isInteractive ? [] : ['-oBatchMode=yes']),
  ]
  const sharing = (isForeign ? await shareLogin(deps, common, host) : undefined) ?? shareThrough(socket, 30)
  const options = [...common, '-oClearAllForwardings=yes', ...sharing]
  /** Undefined until the first success. */
  let failures: number | undefined
  let [hasSeenOutage, isKeyRefused] = [false, false]

  function onLogin(): void {
    failures = 0
    hasSeenOutage = false
    isKeyRefused = false
  }

  async function execute(program: 'ssh' | 'rsync', args: readonly string[], request: ProgramRequest): Promise<void> {
    const ended = new AbortController()
    // The login below reports any failure.
    announceWake(ended.signal).catch(() => undefined)
    const { code, errors } = await start(deps, program, args, request).finally(() => ended.abort())
    if (code === 0) return onLogin()
    const reason = summarizeErrors(errors) || `${program} exited with ${code}`
    const isBroken = program === 'ssh' ? code === SSH_FAILED : RSYNC_DISCONNECTED.includes(code)
    if (isBroken && !isForeign) await explainLogin(errors, request)
    throw explainFailure({
      program,
      host,
      reason,
      isPassing: isBroken && !LASTING.test(errors),
      isNew: isForeign && failures === undefined,
    })
  }

  /** ssh discards the errors of its proxy when it shares a connection, so another login has to show them. */
  function probe(request: ProgramRequest) {
    return start(deps, 'ssh', [...PROBE_OPTIONS, ...common, host, 'true'], request)
  }

  async function announceWake(signal: AbortSignal): Promise<void> {
    if (existsSync(socket) || !(await hasGateway(environment.home, host))) return
    await deps.clock.sleep(SLOW_LOGIN_MS, signal)
    const onErrors = (text: string) => {
      const notice = findWakeNotice(text)
      if (notice !== undefined) terminal.note(notice)
    }
    if (!existsSync(socket)) await probe({ signal, onErrors })
  }

  /** Throws if the login to a cluster of Muster's has failed for a known reason. */
  async function explainLogin(errors: string, { signal = deps.signal }: ProgramRequest): Promise<void> {
    const hop = await explainHop(
      environment.home,
      host,
      parseSshFailure(errors).reason === NO_REASON ? (await probe({ signal })).errors : errors,
    )
    isKeyRefused = hop?.isKeyRefused === true
    if (hop === undefined) return
    hasSeenOutage ||= hop.isPassing
    const limit = isKeyRefused && !hasSeenOutage ? MAX_REFUSED_KEYS : MAX_REFUSED_LOGINS
    if (failures !== undefined && !hop.isPassing) failures += 1
    const isPassing = hop.isPassing || (failures !== undefined && failures < limit)
    throw new CliError(isPassing ? 'cluster-unreachable' : 'job-failed', hop.message, { hint: hop.hint })
  }

  return {
    host,
    isKeyRefused: () => isKeyRefused,
    formatCommand: (command) => `ssh ${host} ${command}`,
    ...createScriptRunner((command, request) => execute('ssh', [...options, host, command], request), onLogin),
    rsync: (args, request) =>
      execute('rsync', [...PORTABLE_RSYNC, '-e', ['ssh', ...options].map(quoteForDisplay).join(' '), ...args], request),
    async session(command, signal) {
      const env = { ...environment.childEnv, TERM: environment.variables['TERM'] }
      await once(spawn('ssh', ['-q', ...options, '-tt', host, command], { env, stdio: 'inherit', signal }), 'exit')
    },
    async forward({ local, node, remote }, signal) {
      const tunnel = ['-oExitOnForwardFailure=yes', '-oStreamLocalBindUnlink=yes']
      // Unlike -N, cat ends when standard input closes, so the tunnel cannot outlive a killed CLI.
      const direct = ['-oControlPath=none', `-L${local}:127.0.0.1:${remote}`, '--', `${node}.${host}`, 'cat']
      // A site's workers accept only its login node, which therefore makes the second hop.
      const relay = `/tmp/muster-${Buffer.from(deps.random.bytes(12)).toString('hex')}`
      const hop = `ssh -oBatchMode=yes -oStrictHostKeyChecking=accept-new -L${relay}:127.0.0.1:${remote} ${node} cat`
      const relayed = [...sharing, `-L${local}:${relay}`, host, `sh -c 'trap "rm -f ${relay}" EXIT; ${hop}'`]
      if (isForeign) await rm(local, { force: true })
      await execute('ssh', [...common, ...tunnel, ...(isForeign ? relayed : direct)], { signal, isInputOpen: true })
      throw new CliError('cluster-unreachable', `${node} closed the connection`)
    },
    async [Symbol.asyncDispose]() {
      await start(deps, 'ssh', ['-F', devNull, '-S', socket, '-O', 'exit', host], {}).catch(() => undefined)
      await rm(folder, { recursive: true, force: true })
    },
  }
}

/** The temporary folder, unless ssh could not have a socket in it. */
export function socketsFolder(): string {
  return SAFE_SOCKETS_FOLDER.test(tmpdir()) ? tmpdir() : '/tmp'
}

function shareThrough(socket: string, seconds: number): readonly string[] {
  return ['-oControlMaster=auto', `-oControlPath=${socket}`, `-oControlPersist=${seconds}`]
}

/** Returns the options with which all commands share one login, or undefined if there is no safe place for its socket. */
async function shareLogin(
  deps: CliDeps,
  options: readonly string[],
  host: string,
): Promise<readonly string[] | undefined> {
  const settings: string[] = []
  await start(deps, 'ssh', [...options, '-G', host], { onLine: (line) => settings.push(line) })
  // The user shares her connections already, and may be logged in.
  if (settings.some((line) => line.startsWith('controlpath ')))
    return settings.includes('controlpersist no')
      ? ['-oControlMaster=auto', `-oControlPersist=${LOGIN_SECONDS}`]
      : ['-oControlMaster=auto']
  const uid = process.getuid?.()
  const folder = join(socketsFolder(), `muster-${uid}`)
  await mkdir(folder, { mode: 0o700 }).catch(() => undefined)
  const stats = await lstat(folder).catch(() => undefined)
  if (!stats?.isDirectory() || stats.uid !== uid || (stats.mode & 0o077) !== 0) return undefined
  const route = settings.filter((line) => /^(user|hostname|port|proxyjump|proxycommand) /.test(line))
  const name = createHash('sha256').update(`${deps.environment.home} ${route}`).digest('hex').slice(0, 16)
  return shareThrough(join(folder, name), LOGIN_SECONDS)
}

function explainFailure(
  failure: Readonly<Record<'program' | 'host' | 'reason', string> & Record<'isPassing' | 'isNew', boolean>>,
): CliError {
  const { program, host, reason } = failure
  if (failure.isNew && reason.includes('Could not resolve hostname')) {
    return new CliError('not-found', `"${host}" is not set up on this computer, and ssh cannot find it: ${reason}`, {
      hint: `Check the name and your network. For a cluster of Muster's, run: muster cluster ssh-config ${host}`,
    })
  }
  const stopped = findStoppedBatchSystem(reason)
  if (stopped !== undefined) {
    return new CliError('job-failed', `ssh works, but ${stopped.name} does not respond on ${host}`, {
      hint: `Try again in a minute. An administrator can restart it with: ssh ${host} sudo systemctl restart ${stopped.unit}`,
    })
  }
  if (failure.isPassing) {
    return new CliError('cluster-unreachable', `Cannot reach ${host}: ${reason}`, {
      hint: `The head may be rebooting. Otherwise check your network, and that "ssh ${host}" works. Jobs that were submitted keep running.`,
    })
  }
  return new CliError('job-failed', `${program} to ${host} failed: ${reason}`, {
    hint: /No space left|quota exceeded/i.test(reason)
      ? `Free some space, for example in ~/muster-runs on ${host}, or choose another disk with --runs-folder.`
      : `Check that "ssh ${host}" works. A key with a passphrase may need ssh-add.`,
  })
}

function accountHome(): string | undefined {
  try {
    return userInfo().homedir
  } catch {
    // The user has no entry in the password database, as in some containers.
    return undefined
  }
}
