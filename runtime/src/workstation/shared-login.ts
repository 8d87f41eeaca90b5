import { spawn } from 'node:child_process'
import { createHash } from 'node:crypto'
import { addAbortListener, once } from 'node:events'
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { lstat, mkdir, rm } from 'node:fs/promises'
import { devNull, tmpdir } from 'node:os'
import { join } from 'node:path'
import { systemCode } from '../files/system-error.ts'
import { runProgram } from '../process/run-program.ts'
import type { Clock } from '../time/clock.ts'
import { missingProgramError } from './ssh-keygen.ts'

/*
 * A login takes many round trips, may need a second factor, and a jump host may allow only a few per minute. So ssh
 * commands share one, through OpenSSH's control socket. `openScopedLogin` ends it with this process, and `keepLogin` leaves it
 * open for later commands.
 */

/** Socket paths are limited to 104 bytes on macOS, of which ssh needs 17 for a temporary name, and our names 35. */
const SAFE_SOCKETS_FOLDER = /^\/[\w./-]{1,50}$/
const LIVENESS_TIMEOUT_MS = 4000
const FORWARD_TIMEOUT_MS = 60_000
const MAX_ERROR_CHARS = 64 * 1024

/** What running ssh takes. */
export interface SshComputer {
  readonly environment: { readonly childEnv: Readonly<Record<string, string>> }
  readonly clock: Clock
  readonly signal: AbortSignal
}

/** An ssh login that several ssh commands use. */
export interface SharedLogin {
  /** With these options, ssh uses the login if it is open, and otherwise logs in. */
  readonly options: readonly string[]
  /** With these, it reads no configuration, and fails unless the login is open. */
  readonly directOptions: readonly string[]
  isOpen(): boolean
  /** Whether the server responds. A command cannot show that, because a login profile may take any time. */
  isAlive(signal: AbortSignal): Promise<boolean>
  /** Forwards a socket's path, or `HOST:PORT`, to a port on the server's loopback. @returns false if that is in use */
  forward(local: string, remotePort: number): Promise<boolean>
  /** Makes the next command log in again. Those that are using this login find out by themselves. */
  discard(): Promise<void>
}

/** A login that cannot outlive this process. */
export interface ScopedLogin extends SharedLogin {
  /** A private folder for sockets, which is deleted with the login. */
  readonly folder: string
  /** Rejects with the reason why the login has ended. */
  readonly closed: Promise<never>
}

/** The temporary folder, unless ssh could not have a socket in it. */
export function socketsFolder(): string {
  return SAFE_SOCKETS_FOLDER.test(tmpdir()) ? tmpdir() : '/tmp'
}

/**
 * Logs in until `computer.signal` aborts.
 *
 * @param login - the arguments of ssh, which end with the destination
 * @param explain - creates the error for a login that has failed or ended, given ssh's standard error
 * @throws that error; the signal's reason; {CliError} if ssh is not installed
 */
export async function openScopedLogin(
  computer: SshComputer,
  login: readonly string[],
  explain: (errors: string) => Error,
): Promise<ScopedLogin> {
  const { environment, signal } = computer
  // Unlike a kept login, this one cannot do without its socket, and TMPDIR may be missing or unable to have one.
  const folder = mkdtempSync('/tmp/muster-ssh-')
  const remove = () => rmSync(folder, { recursive: true, force: true })
  // The process may exit right after the signal.
  addAbortListener(signal, remove)
  const socket = join(folder, 'control')
  const path = `-oControlPath=${socket}`
  // The command ends with its input, even if this process is killed.
  const args = [path, '-oControlMaster=yes', '-oControlPersist=no', ...login, 'echo; cat']
  const child = spawn('ssh', args, { env: environment.childEnv, signal })
  let errors = ''
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    errors = (errors + text).slice(-MAX_ERROR_CHARS)
  })
  async function untilClosed(): Promise<never> {
    try {
      await once(child, 'close')
    } catch (error) {
      throw systemCode(error) === 'ENOENT' ? missingProgramError('ssh') : error
    } finally {
      // A jump host's ssh has these pipes too, and would keep this process from exiting.
      for (const pipe of child.stdio) pipe?.destroy()
      remove()
    }
    signal.throwIfAborted()
    throw explain(errors)
  }
  const closed = untilClosed()
  await Promise.race([once(child.stdout, 'data'), closed])
  child.stdout.resume()
  return { ...loginAt(computer, socket, [path, '-oControlMaster=no']), folder, closed }
}

/** Describes a login that outlives this process. */
export interface KeptLoginOptions {
  /** Only commands with the same text share a login. */
  readonly route: string
  /** Idle time after which it ends. */
  readonly idleSeconds: number
  /** The result of `readSshSettings`, if the user's own shared connection may be used. */
  readonly settings?: ReadonlyMap<string, string>
}

/** Prepares a login that its first command opens. @returns undefined if there is no safe place for its socket */
export async function keepLogin(
  computer: SshComputer,
  { route, idleSeconds, settings }: KeptLoginOptions,
): Promise<SharedLogin | undefined> {
  const persist = `-oControlPersist=${idleSeconds}`
  // The user shares her connections already, and may be logged in.
  const own = settings?.get('controlpath')
  if (own !== undefined)
    return loginAt(computer, own, [
      '-oControlMaster=auto',
      ...(settings?.get('controlpersist') === 'no' ? [persist] : []),
    ])

  const uid = process.getuid?.()
  const folder = join(socketsFolder(), `muster-${uid}`)
  await mkdir(folder, { mode: 0o700 }).catch(() => undefined)
  const stats = await lstat(folder).catch(() => undefined)
  if (!stats?.isDirectory() || stats.uid !== uid || (stats.mode & 0o077) !== 0) return undefined
  const socket = join(folder, createHash('sha256').update(route).digest('hex').slice(0, 16))
  return loginAt(computer, socket, ['-oControlMaster=auto', `-oControlPath=${socket}`, persist])
}

function loginAt(computer: SshComputer, socket: string, options: readonly string[]): SharedLogin {
  const { environment, clock } = computer
  const directOptions = ['-F', devNull, '-S', socket, '-oProxyCommand=false']
  const request = (args: readonly string[], timeoutMs: number, signal: AbortSignal) =>
    runProgram({
      argv: ['ssh', ...directOptions, ...args, 'shared'],
      env: environment.childEnv,
      clock,
      timeoutMs,
      signal,
    })

  return {
    options,
    directOptions,
    isOpen: () => existsSync(socket),
    async isAlive(signal) {
      // sshd refuses a forwarding to a closed port at once.
      const { isTimedOut } = await request(['-W', '127.0.0.1:1'], LIVENESS_TIMEOUT_MS, signal)
      signal.throwIfAborted()
      return !isTimedOut
    },
    async forward(local, remotePort) {
      // Not part of the login, because ClearAllForwardings would drop it along with those in the user's configuration.
      const { exitCode } = await request(
        ['-O', 'forward', '-L', `${local}:127.0.0.1:${remotePort}`],
        FORWARD_TIMEOUT_MS,
        computer.signal,
      )
      computer.signal.throwIfAborted()
      return exitCode === 0
    },
    discard: () => rm(socket, { force: true }),
  }
}
