import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { userInfo } from 'node:os'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { quoteForDisplay } from '@muster/protocol/encoding/shell-quote.ts'
import { stretched } from '@muster/protocol/time/timeout-factor.ts'
import { readIfPresent } from '@muster/runtime/files/read-file.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { explainHop, hasGateway, PROBE_OPTIONS } from '@muster/runtime/workstation/explain-hop.ts'
import { portableRsyncOptions } from '@muster/runtime/workstation/platform.ts'
import { type KeptLoginOptions, keepLogin, type SharedLogin } from '@muster/runtime/workstation/shared-login.ts'
import { readSshSettings, sshFilesOf } from '@muster/runtime/workstation/ssh-config.ts'
import { findWakeNotice, NO_REASON, parseSshFailure } from '@muster/runtime/workstation/ssh-failure.ts'
import type { ComputerDeps } from '../deps.ts'
import { readStore } from '../laptop/local-state.ts'
import type { Connection } from './connection-types.ts'
import { parseDestination } from './destination.ts'
import { LOCALHOST } from './local-connection.ts'
import { createSession } from './session.ts'
import {
  findStoppedBatchSystem,
  isDiskFull,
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
/** Drops what the user's shell prints before rsync starts, which would corrupt its protocol. */
const SKIP_NOISE = {
  // cat would fail on the non-blocking output that rsync gives its remote shell by default.
  options: ['--blocking-io', '--rsync-path=echo;echo muster-rsync;rsync'],
  local: ['sh', '-c', '"$@" | { while read -r line && [ "$line" != muster-rsync ]; do :; done; exec cat; }', 'sh'],
} as const
/** A login that takes longer may be waiting for its cluster to wake. */
const SLOW_LOGIN_MS = 2000
/** Idle time after which a login ends. At another institution, each new one may need a second factor. */
const IDLE_SECONDS = { own: 600, foreign: 3600 } as const
/** Means that the program has not started, and that the next attempt logs in again. */
const STALE_LOGIN = new CliError('cluster-unreachable', 'The kept ssh connection does not respond', {
  hint: 'Try again.',
})

/** How to log in to a host. */
export interface LoginOptions {
  /** Whether the host is one that Muster has not set up. @default false */
  readonly isForeign?: boolean
  /** Logs in again, because a kept login goes on working when new ones fail. @default false */
  readonly isSeparate?: boolean
}

/** Prepares a connection, which is opened on first use and kept for later commands. */
export async function openSshConnection(
  deps: ComputerDeps,
  host: string,
  { isForeign = false, isSeparate = false }: LoginOptions = {},
): Promise<Connection> {
  const { environment, terminal } = deps
  const config = join(environment.home, '.ssh', 'config')
  const { login, portOptions, rsyncHost, command: sshCommand } = parseDestination(host)
  const common = [
    ...portOptions,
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
  const kept = isSeparate ? undefined : await keepLogin(deps, await describeLogin(deps, common, login, isForeign))
  const sharing = isSeparate ? ['-oControlPath=none'] : (kept?.options ?? [])
  const isKept = () => kept?.isOpen() === true
  const options = [...common, '-oClearAllForwardings=yes', ...sharing]
  /** Undefined until the first success. */
  let failures: number | undefined
  let [hasSeenOutage, isKeyRefused] = [false, false]

  function onLogin(): void {
    failures = 0
    hasSeenOutage = false
    isKeyRefused = false
  }

  async function execute(
    program: 'ssh' | 'rsync',
    args: readonly string[],
    request: ProgramRequest,
    responded?: AbortSignal,
  ): Promise<void> {
    const ended = new AbortController()
    // The login below reports any failure.
    announceWake(AbortSignal.any([ended.signal, responded ?? ended.signal])).catch(() => undefined)
    const { code, errors } = await start(deps, program, args, request).finally(() => ended.abort())
    if (code === 0) return onLogin()
    const reason = summarizeErrors(errors) || `${program} exited with ${code}`
    // The login works, but the site has not started rsync.
    const isRefused = code !== SSH_FAILED && isKept() && errors.includes('(0 bytes received so far)')
    const isBroken = program === 'ssh' ? code === SSH_FAILED : RSYNC_DISCONNECTED.includes(code) && !isRefused
    if (isBroken && !isForeign) await explainLogin(errors, request)
    throw explainFailure({
      program,
      host,
      reason,
      isPassing: isBroken && !LASTING.test(reason),
      isNew: isForeign && failures === undefined,
    })
  }

  /** ssh discards the errors of its proxy when it shares a connection, so another login has to show them. */
  function probe(request: ProgramRequest) {
    return start(deps, 'ssh', [...PROBE_OPTIONS, ...common, login, 'true'], request)
  }

  async function announceWake(signal: AbortSignal): Promise<void> {
    if (isKept() || !(await hasGateway(environment.home, host))) return
    await deps.clock.sleep(SLOW_LOGIN_MS, signal)
    const onErrors = (text: string) => {
      const notice = findWakeNotice(text)
      if (notice !== undefined) terminal.note(notice)
    }
    if (!isKept()) await probe({ signal, onErrors })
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

  /** Fails within seconds if the kept login is dead, as after a change of network or a new head. */
  async function startProgram(command: string, { signal = deps.signal, onLine, ...request }: ProgramRequest) {
    const [responded, dead] = [new AbortController(), new AbortController()]
    async function checkLogin(shared: SharedLogin): Promise<void> {
      await deps.clock.sleep(SLOW_LOGIN_MS, responded.signal)
      if (!(await shared.isAlive(responded.signal))) dead.abort()
    }
    function onOutput(line: string): void {
      responded.abort()
      onLogin()
      onLine?.(line)
    }
    const running = { ...request, signal: AbortSignal.any([signal, dead.signal]), onLine: onOutput }
    if (!kept?.isOpen()) return await execute('ssh', [...options, login, command], running, responded.signal)
    checkLogin(kept).catch(() => undefined)
    try {
      // Reading the configuration may look up the head's address, which takes longer than all the rest.
      const { code, errors } = await start(deps, 'ssh', [...kept.directOptions, '-T', login, command], running)
      if (code === 0) return
      const failure = {
        program: 'ssh',
        host,
        reason: summarizeErrors(errors) || `ssh exited with ${code}`,
        isNew: false,
      }
      if (responded.signal.aborted || code !== SSH_FAILED)
        throw explainFailure({ ...failure, isPassing: code === SSH_FAILED })
    } catch (error) {
      if (!dead.signal.aborted) throw error
    } finally {
      responded.abort()
    }
    await kept.discard()
    throw STALE_LOGIN
  }

  const session = createSession({
    host,
    signal: deps.signal,
    readStore: () => readStore(deps, host),
    execute: startProgram,
    explain: (reason) => explainFailure({ program: undefined, host, reason, isPassing: false, isNew: false }),
  })

  return {
    host,
    isKeyRefused: () => isKeyRefused,
    formatCommand: (command) => `${sshCommand} ${command}`,
    call: (...args) =>
      session
        .call(...args)
        .catch((error: unknown) => (error === STALE_LOGIN ? session.call(...args) : Promise.reject(error))),
    execute: (command, request) => execute('ssh', [...options, login, command], request),
    async rsync(args, request) {
      if (isForeign) await session.suspend()
      const shell = [...(session.isNoisy() ? SKIP_NOISE.local : []), 'ssh', ...options].map(quoteForDisplay).join(' ')
      const paths = args.map((arg) => (arg.startsWith(`${host}:`) ? rsyncHost + arg.slice(host.length) : arg))
      await execute(
        'rsync',
        [...portableRsyncOptions(environment), ...(session.isNoisy() ? SKIP_NOISE.options : []), '-e', shell, ...paths],
        request,
      )
    },
    async session(command, signal) {
      if (isForeign) await session.suspend()
      const env = { ...environment.childEnv, TERM: environment.variables['TERM'] }
      await once(spawn('ssh', ['-q', ...options, '-tt', login, command], { env, stdio: 'inherit', signal }), 'exit')
    },
    async forward({ local, node, remote }, signal) {
      const tunnel = ['-oExitOnForwardFailure=yes', '-oStreamLocalBindUnlink=yes']
      // Unlike -N, cat ends when standard input closes, so the tunnel cannot outlive a killed CLI.
      const direct = ['-oControlPath=none', `-L${local}:127.0.0.1:${remote}`, '--', `${node}.${host}`, 'cat']
      // A site's workers accept only its login node, which therefore makes the second hop.
      const relay = `/tmp/muster-${Buffer.from(deps.random.bytes(12)).toString('hex')}`
      const hop = `ssh -oBatchMode=yes -oStrictHostKeyChecking=accept-new -L${relay}:127.0.0.1:${remote} ${node} cat`
      const relayed = [...sharing, `-L${local}:${relay}`, login, `sh -c 'trap "rm -f ${relay}" EXIT; ${hop}'`]
      const toLoginNode = [...sharing, `-L${local}:127.0.0.1:${remote}`, login, 'cat']
      const route = node === LOCALHOST ? toLoginNode : isForeign ? relayed : direct
      if (isForeign) await rm(local, { force: true })
      await execute('ssh', [...common, ...tunnel, ...route], {
        signal,
        input: new PassThrough(),
      })
      throw new CliError('cluster-unreachable', `${node} closed the connection`)
    },
    [Symbol.asyncDispose]: async () => session.close(),
  }
}

/** The route includes the user and the keys, so that no login outlives those. */
async function describeLogin(
  deps: ComputerDeps,
  options: readonly string[],
  host: string,
  isForeign: boolean,
): Promise<KeptLoginOptions> {
  const { home } = deps.environment
  if (isForeign) {
    const settings = await readSshSettings(deps, host, options)
    const hops = ['user', 'hostname', 'port', 'proxyjump', 'proxycommand'].map((keyword) => settings.get(keyword))
    return { route: `${home} ${hops}`, idleSeconds: IDLE_SECONDS.foreign, settings }
  }
  const { hosts, knownHosts } = sshFilesOf(join(home, '.ssh', 'config'), host)
  const files = [host, await readIfPresent(hosts), await readIfPresent(knownHosts)]
  return { route: `${home} ${files}`, idleSeconds: IDLE_SECONDS.own }
}

function explainFailure(
  failure: Readonly<
    { program: string | undefined } & Record<'host' | 'reason', string> & Record<'isPassing' | 'isNew', boolean>
  >,
): CliError {
  const { program, host, reason } = failure
  const ssh = parseDestination(host).command
  if (failure.isNew && reason.includes('Could not resolve hostname')) {
    return new CliError('not-found', `"${host}" is not set up on this computer, and ssh cannot find it: ${reason}`, {
      hint: `Check the name and your network. For a cluster of Muster's, run: muster cluster ssh-config ${host}`,
    })
  }
  const stopped = findStoppedBatchSystem(reason)
  if (stopped !== undefined) {
    return new CliError('job-failed', `ssh works, but ${stopped.name} does not respond on ${host}`, {
      hint: `Try again in a minute. An administrator can restart it with: ${ssh} sudo systemctl restart ${stopped.unit}`,
    })
  }
  if (failure.isPassing) {
    return new CliError('cluster-unreachable', `Cannot reach ${host}: ${reason}`, {
      hint: `The head may be rebooting. Otherwise check your network, and that "${ssh}" works. Jobs that were submitted keep running.`,
    })
  }
  const hints: readonly (readonly [boolean, string])[] = [
    [
      isDiskFull(reason),
      `Free some space, for example in ~/muster-runs on ${host}, or choose another disk with --runs-folder.`,
    ],
    [
      /Permission denied \(|authentication failures/.test(reason),
      `Check that "${ssh}" works. A key with a passphrase may need ssh-add, and a second factor needs a terminal.`,
    ],
    [/Host key verification|Bad configuration/.test(reason), `Check that "${ssh}" works.`],
    [
      /python3 was not found|SyntaxError/.test(reason),
      'Muster needs Python 3.6 or later there. Export its path as MUSTER_PYTHON in ~/.bashrc.',
    ],
  ]
  const what = program === undefined ? `A request to ${host}` : `${program} to ${host}`
  return new CliError('job-failed', `${what} failed: ${reason}`, { hint: hints.find(([applies]) => applies)?.[1] })
}

function accountHome(): string | undefined {
  try {
    return userInfo().homedir
  } catch {
    // The user has no entry in the password database, as in some containers.
    return undefined
  }
}
