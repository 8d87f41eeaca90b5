import { spawn } from 'node:child_process'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { lstat, mkdir, mkdtemp, rm } from 'node:fs/promises'
import { devNull, tmpdir, userInfo } from 'node:os'
import { join } from 'node:path'
import { quoteForDisplay } from '@muster/contexts/bootstrap/shell-quote.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { stretched } from '@muster/protocol/time/timeout-factor.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { NO_REASON, parseSshFailure } from '@muster/runtime/workstation/ssh-failure.ts'
import { CliError } from '../../cli-error.ts'
import type { CliDeps } from '../../deps.ts'
import { installHint, PORTABLE_RSYNC } from '../../platform/platform.ts'
import { explainHop, hasGateway, PROBE_OPTIONS } from '../../ssh/explain-hop.ts'
import { findWakeNotice } from '../../ssh/wake.ts'

/** One line of a script's output: a tag and its fields. See `report` in `common.sh`. */
export type Report = readonly [tag: string, ...fields: string[]]

/** ssh and rsync to one cluster. Every method can throw a {@link CliError}: cluster-unreachable or job-failed. */
export interface Connection extends AsyncDisposable {
  /** The name that ssh knows the cluster by. */
  readonly host: string
  /** Whether the gateway has refused the user's key at the last attempt. */
  isKeyRefused(): boolean
  /** Runs a bash script on the head. It is sent on standard input, so no login shell parses it. */
  run(script: string, signal: AbortSignal): Promise<readonly Report[]>
  /** Like `run`, but passes on each report as it arrives. */
  stream(script: string, signal: AbortSignal, onReport: (report: Report) => void): Promise<void>
  /** Runs rsync in a local folder. */
  rsync(args: readonly string[], request: ProgramRequest): Promise<void>
  /** Runs a command on this process's terminal, until it exits or the connection is lost. */
  session(command: string, signal: AbortSignal): Promise<void>
  /** Forwards a Unix socket to a loopback port of a worker. Never resolves. */
  forward(ports: { local: string; node: string; remote: number }, signal: AbortSignal): Promise<void>
}

/** `bash -s` would read a pipe one byte at a time. */
const READ_SCRIPT = `env LC_ALL=C bash --norc -c 'eval "$(cat)"'`
const SSH_FAILED = 255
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
const MAX_LINE_CHARS = 4 * 2 ** 20
const MAX_ERROR_CHARS = 2000
/** Enough for a sweep in which every task has failed. */
const MAX_REPORT_CHARS = 32e6
/** A login that takes longer may be waiting for its cluster to wake. */
const SLOW_LOGIN_MS = 2000
const RETRY_MS = { first: 1000, max: 15_000 } as const

/**
 * Prepares a connection, which is opened on first use and shared, so that a key's passphrase is needed only once.
 *
 * @param isForeign - whether the host is one that Muster has not set up. Its connection outlasts the command
 */
export async function openConnection(deps: CliDeps, host: string, isForeign = false): Promise<Connection> {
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
    const reason = printable(errors.trim().split(/\r?\n/).slice(-3).join(' ')) || `${program} exited with ${code}`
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

  const stream: Connection['stream'] = (script, signal, onReport) =>
    execute('ssh', [...options, host, READ_SCRIPT], {
      signal,
      // The braces make bash read the whole script first, so that a truncated one does nothing.
      input: `{\n${script}\n} </dev/null\n`,
      onLine(line) {
        onLogin()
        // Shell startup files may print text too.
        const [prefix, tag, ...fields] = line.split('\t')
        if (prefix?.endsWith('muster') && tag !== undefined) onReport([tag, ...fields])
      },
    })

  return {
    host,
    stream,
    isKeyRefused: () => isKeyRefused,
    async run(script, signal) {
      const reports: Report[] = []
      let size = 0
      await stream(script, signal, (report) => {
        size += `muster ${report}`.length
        if (size < MAX_REPORT_CHARS) reports.push(report)
      })
      return reports
    },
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
  const isSlurmDown = reason.includes('Unable to contact slurm controller')
  if (isSlurmDown || /find address (of|for) (local )?schedd|Failed to fetch ads|condor_schedd/i.test(reason)) {
    const [name, unit] = isSlurmDown ? ['Slurm', 'slurmctld'] : ['HTCondor', 'condor']
    return new CliError('job-failed', `ssh works, but ${name} does not respond on ${host}`, {
      hint: `Try again in a minute. An administrator can restart it with: ssh ${host} sudo systemctl restart ${unit}`,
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

/** Repeats `work` until the connection lasts. `work` calls `onConnected` if it has a sign of that before it ends. */
export async function reconnecting<T>(
  { terminal, clock, signal }: CliDeps,
  name: string,
  work: (onConnected: () => void) => Promise<T>,
): Promise<T> {
  let failures = 0
  const onConnected = () => {
    if (failures > 0) terminal.note(`Reconnected to ${name}.`)
    failures = 0
  }
  for (;;) {
    try {
      return await work(onConnected)
    } catch (error) {
      if (!(error instanceof CliError && error.code === 'cluster-unreachable')) throw error
      // Wait first: Ctrl-C also ends ssh, possibly before this process has seen it.
      await clock.sleep(Math.min(RETRY_MS.first * 2 ** failures, RETRY_MS.max), signal)
      if (failures === 0) terminal.note(`Lost the connection to ${name}. Reconnecting…`)
      if (failures === 3) terminal.note(`Still trying. ${error.message}`)
      failures += 1
    }
  }
}

function accountHome(): string | undefined {
  try {
    return userInfo().homedir
  } catch {
    // The user has no entry in the password database, as in some containers.
    return undefined
  }
}

/** How ssh or rsync is run. */
export interface ProgramRequest {
  readonly signal?: AbortSignal
  readonly folder?: string
  readonly input?: string
  readonly isInputOpen?: boolean
  readonly onLine?: (line: string) => void
  readonly onErrors?: (text: string) => void
}

/** Unlike `runProgram`, this leaves the program on the terminal, where ssh prompts for a passphrase. */
async function start(
  { environment }: CliDeps,
  program: 'ssh' | 'rsync',
  args: readonly string[],
  { signal, folder, input = '', isInputOpen = false, onLine, onErrors }: ProgramRequest,
): Promise<{ readonly code: number; readonly errors: string }> {
  signal?.throwIfAborted()
  const child = spawn(program, args, { env: environment.childEnv, cwd: folder, signal })
  let [rest, errors] = ['', '']
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    // rsync redraws its progress.
    const lines = (rest + text).split(/[\r\n]/)
    rest = (lines.pop() ?? '').slice(0, MAX_LINE_CHARS)
    if (signal?.aborted !== true) for (const line of lines) onLine?.(line)
  })
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    onErrors?.(text)
    errors = (errors + text).slice(-MAX_ERROR_CHARS)
  })
  child.stdin.on('error', () => undefined).write(input)
  if (!isInputOpen) child.stdin.end()
  try {
    const code = await new Promise<number | null>((resolve, reject) => child.on('error', reject).on('close', resolve))
    return { code: code ?? SSH_FAILED, errors }
  } catch (cause) {
    // The process that shares the connection has these pipes too, and would keep the CLI from exiting.
    for (const pipe of [child.stdin, child.stdout, child.stderr]) pipe.destroy()
    signal?.throwIfAborted()
    if (systemCode(cause) !== 'ENOENT') throw cause
    throw new CliError('not-found', `${program} is not installed`, { cause, hint: installHint(environment, program) })
  }
}
