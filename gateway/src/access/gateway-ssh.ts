import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { addAbortListener } from 'node:events'
import { readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { MAX_GATEWAY_MESSAGE_CHARS, SUCCESSIONS_USER } from '@muster/clouds/cloud/gateway-setup.ts'
import { GATEWAY_PORTS } from '@muster/clouds/cloud/infrastructure.ts'
import { keyFingerprint } from '@muster/clusters/definition/format-users.ts'
import { retry } from '@muster/protocol/time/retry.ts'
import { stretched, TIMEOUT_FACTOR_VARIABLE } from '@muster/protocol/time/timeout-factor.ts'
import { createFile, replaceFile } from '@muster/runtime/files/durable-file.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { runProgram } from '@muster/runtime/process/run-program.ts'
import { openScopedLogin, type ScopedLogin } from '@muster/runtime/workstation/shared-login.ts'
import { crowdedAddressHint, parseSshFailure } from '@muster/runtime/workstation/ssh-failure.ts'
import { generateSshKey, missingProgramError, sshKeygen } from '@muster/runtime/workstation/ssh-keygen.ts'
import type { Computer, GatewayLogins, SshTarget } from '../deps.ts'
import { GatewayError } from '../gateway-error.ts'
import { gatewaysFolder } from './gateway-records.ts'
import { currentHostKeys, followHostKey } from './host-keys.ts'

/** How a command on a gateway ended. */
export interface RemoteResult {
  readonly exitCode: number
  readonly output: string
  readonly errors: string
}

/** The exit code of ssh when it fails itself, as opposed to the remote command. */
const SSH_FAILED = 255
const LOGIN_KEY = 'ssh-key'
/** sshd closes its port for a moment when it is reloaded, which cloud-init, the setup and package updates all do. */
const CONNECT_ATTEMPTS = 4
const RECONNECT_DELAY_MS = 400
const BANNER_TIMEOUT_MS = 30_000
/** How ssh reports that, directly or through a jump host. The command has not run. */
const REFUSED =
  /^(ssh: connect to host|channel \d+: open failed).*Connection refused|^kex_exchange_identification: read: Connection reset/m

/** These override the user's ssh configuration, which is still read, because it may name a jump host. */
const OPTIONS = [
  'BatchMode=yes',
  'StrictHostKeyChecking=yes',
  'GlobalKnownHostsFile=/dev/null',
  'HostKeyAlgorithms=ssh-ed25519',
  'CheckHostIP=no',
  'UpdateHostKeys=no',
  'VerifyHostKeyDNS=no',
  'IdentitiesOnly=yes',
  'PreferredAuthentications=publickey',
  'PubkeyAuthentication=yes',
  'PubkeyAcceptedKeyTypes=+ssh-ed25519',
  'ClearAllForwardings=yes',
  'PermitLocalCommand=no',
  // Otherwise every host that the user forwards her agent to could log in as root.
  'AddKeysToAgent=no',
  'ForwardAgent=no',
  'ForwardX11=no',
  'ControlPath=none',
  'RemoteCommand=none',
  'RequestTTY=no',
  'ServerAliveInterval=10',
  // `parseSshFailure` needs this level.
  'LogLevel=INFO',
]

/**
 * The arguments of `ssh` for signing in to a gateway as root, with its host key pinned. They end with the destination,
 * so options such as `-N -L …` go before them, and a command after them.
 *
 * @throws {GatewayError} gateway-unreachable - it has no address yet
 */
export async function gatewaySshArguments(deps: Computer, target: SshTarget, user = 'root'): Promise<string[]> {
  const { id, addresses, identityFile } = target
  if (addresses === undefined) {
    throw new GatewayError('gateway-unreachable', `The gateway ${id} has no address yet`, { hint: 'Run "muster up".' })
  }
  const knownHosts = join(gatewaysFolder(deps), `${id}.known_hosts`)
  const lines = (await currentHostKeys(deps, target)).map((key) => `${id} ${key}\n`).join('')
  if ((await readFile(knownHosts, 'utf8').catch(() => undefined)) !== lines) await replaceFile(knownHosts, lines)
  const quote = (path: string) => `"${path.replaceAll('%', '%%')}"`
  const options = [
    ...OPTIONS,
    `ConnectTimeout=${stretched(deps.clock, 10)}`,
    `ServerAliveCountMax=${stretched(deps.clock, 6)}`,
    `HostKeyAlias=${id}`,
    `UserKnownHostsFile=${quote(knownHosts)}`,
    `IdentityFile=${quote(identityFile ?? join(gatewaysFolder(deps), LOGIN_KEY))}`,
    `Port=${(addresses.ports ?? GATEWAY_PORTS).ssh}`,
  ]
  return [...options.flatMap((option) => ['-o', option]), '--', `${user}@${addresses.public}`]
}

/**
 * Runs a shell command on a gateway as root. Secrets belong in `input`.
 *
 * @throws {GatewayError} gateway-unreachable, gateway-intercepted
 */
export async function runOnGateway(
  deps: Computer,
  target: SshTarget,
  command: string,
  input: string | (() => Iterable<Uint8Array>) = '',
): Promise<RemoteResult> {
  return await retryIfRefused(deps, async () => {
    const { stdin, ended } = await startOnGateway(deps, target, command)
    // A command that ends without reading its input breaks the pipe, and its exit code says why.
    pipeline(Readable.from(typeof input === 'string' ? [input] : input()), stdin).catch(() => undefined)
    return await ended
  })
}

/** Repeats `work` while sshd refuses the connection, for about a second. */
export async function retryIfRefused<T>({ clock, signal }: Computer, work: () => Promise<T>): Promise<T> {
  return await retry({ clock, signal }, work, (error, retries) => {
    const isRefused = error instanceof GatewayError && error.details['isRefused']
    return isRefused && retries + 1 < CONNECT_ATTEMPTS ? stretched(clock, RECONNECT_DELAY_MS) : undefined
  })
}

/** Starts a shell command on a gateway as root. It throws, and `ended` rejects, as `runOnGateway` does. */
export async function startOnGateway(deps: Computer, target: SshTarget, command: string) {
  const { environment, clock, signal, logins } = deps
  const prefix = clock.timeoutFactor === undefined ? '' : `export ${TIMEOUT_FACTOR_VARIABLE}=${clock.timeoutFactor}; `
  const login = logins && (await openLogin(logins, target, signal))
  const args = [...(login?.options ?? []), ...(await gatewaySshArguments(deps, target)), prefix + command]
  const child = spawn('ssh', args, { env: environment.childEnv, signal })
  return { stdin: child.stdin, stdout: child.stdout, ended: resultOf(deps, target, child) }
}

/**
 * Logs in to a gateway until `deps.signal` aborts. It follows a host key that the trusted one has signed.
 *
 * @throws {GatewayError} gateway-unreachable, gateway-intercepted
 */
export async function openTunnel(deps: Computer, target: SshTarget): Promise<ScopedLogin> {
  try {
    return await logIn(deps, target)
  } catch (error) {
    const hasOtherKey = error instanceof GatewayError && error.code === 'gateway-intercepted'
    if (!hasOtherKey || !(await followHostKey(deps, target, await readBanner(deps, target)))) throw error
    return await logIn(deps, target)
  }
}

/** Reads the list of replaced host keys from a host that is not verified. It offers no key, so it never logs in. */
async function readBanner(deps: Computer, target: SshTarget): Promise<string> {
  const { environment, clock, signal } = deps
  const anonymous = ['StrictHostKeyChecking=no', 'UserKnownHostsFile=/dev/null', 'PreferredAuthentications=none']
  const login = await gatewaySshArguments(deps, target, SUCCESSIONS_USER)
  const argv = ['ssh', ...anonymous.map((option) => `-o${option}`), ...login, 'true'] as const
  const { output } = await runProgram({ argv, env: environment.childEnv, clock, signal, timeoutMs: BANNER_TIMEOUT_MS })
  return new TextDecoder().decode(output)
}

async function logIn(deps: Computer, target: SshTarget): Promise<ScopedLogin> {
  return await openScopedLogin(deps, await gatewaySshArguments(deps, target), (errors) => sshError(target, errors))
}

/** Creates the logins of one CLI command. They outlast its signal, because it may still send requests after Ctrl-C. */
export function createGatewayLogins(computer: Computer): GatewayLogins & Disposable {
  const logins = new Map<string, { route: string; tunnel: Promise<ScopedLogin>; ended: AbortController }>()

  function end(gateway: string): void {
    logins.get(gateway)?.ended.abort()
    logins.delete(gateway)
  }

  return {
    open(target) {
      const { id, addresses, identityFile } = target
      // Host keys are left out, because the setup replaces the first one during its login.
      const route = JSON.stringify([addresses?.public, addresses?.ports?.ssh, identityFile])
      const known = logins.get(id)
      if (known?.route === route) return known.tunnel
      end(id)
      const ended = new AbortController()
      const tunnel = openTunnel({ ...computer, signal: ended.signal }, target)
      logins.set(id, { route, tunnel, ended })
      tunnel
        .then(({ closed }) => closed)
        .catch(() => {
          if (logins.get(id)?.tunnel === tunnel) logins.delete(id)
        })
      return tunnel
    },
    end,
    [Symbol.dispose]() {
      for (const id of logins.keys()) end(id)
    },
  }
}

/** Waits for a shared login. The signal ends only the wait, because others may need that login. */
export async function openLogin(logins: GatewayLogins, target: SshTarget, signal?: AbortSignal): Promise<ScopedLogin> {
  signal?.throwIfAborted()
  const { promise, reject } = Promise.withResolvers<never>()
  using _listener = signal && addAbortListener(signal, () => reject(signal.reason))
  return await Promise.race([logins.open(target), promise])
}

async function resultOf(
  deps: Computer,
  target: SshTarget,
  child: ChildProcessWithoutNullStreams,
): Promise<RemoteResult> {
  const texts = { output: '', errors: '' }
  const collect = (name: keyof typeof texts) => (chunk: string) => {
    if (texts[name].length < MAX_GATEWAY_MESSAGE_CHARS) texts[name] += chunk
  }
  child.stdout.setEncoding('utf8').on('data', collect('output'))
  child.stderr.setEncoding('utf8').on('data', collect('errors'))
  const exitCode = await new Promise<number>((resolve, reject) => {
    child.once('error', (error) => reject(systemCode(error) === 'ENOENT' ? missingProgramError('ssh') : error))
    child.once('close', (code) => resolve(code ?? SSH_FAILED))
  }).finally(() => {
    // A jump host's ssh has these pipes too, and would keep this process from exiting.
    for (const pipe of child.stdio) pipe?.destroy()
  })
  deps.signal.throwIfAborted()
  if (exitCode === SSH_FAILED) throw sshError(target, texts.errors)
  return { exitCode, ...texts }
}

/** Explains why ssh exited with 255, given its standard error. */
export function sshError({ id, addresses }: SshTarget, errors: string): GatewayError {
  const address = addresses?.public ?? id
  const { hopsBefore, reason } = parseSshFailure(errors)
  if (hopsBefore > 0) {
    return new GatewayError(
      'gateway-unreachable',
      `The jump host or proxy in front of ${address} has failed: ${reason}`,
      {
        hint: 'Check ProxyJump or ProxyCommand in ~/.ssh/config, and that you can log in to that host without a prompt.',
      },
    )
  }
  if (/Host key verification failed|no matching host key type/.test(errors)) {
    return new GatewayError(
      'gateway-intercepted',
      `Refused to connect: ${address} does not have the gateway's host key`,
      {
        hint: 'Nothing was sent to it. Someone may be intercepting the connection, the address may belong to another machine, or the image may not run cloud-init. Try again from another network.',
      },
    )
  }
  const isDenied = /Permission denied \(/.test(errors)
  return new GatewayError('gateway-unreachable', `Cannot reach the gateway at ${address} over ssh: ${reason}`, {
    details: { isDenied, isRefused: REFUSED.test(errors) },
    hint: isDenied
      ? "The gateway does not accept this computer's key. It may have been revoked. On a new gateway, the image may not run cloud-init, or may forbid root to sign in."
      : `Check that this network allows connections to port ${(addresses?.ports ?? GATEWAY_PORTS).ssh} of ${address}. A private address may need a VPN, or a ProxyJump in ~/.ssh/config. If the gateway hangs, reboot it in the cloud's dashboard.${crowdedAddressHint(errors)}`,
  })
}

/** Whether a gateway proved its identity, and then rejected this computer's key. */
export function isLoginDenied(error: unknown): boolean {
  return error instanceof GatewayError && error.details['isDenied'] === true
}

/** Returns the public key with which this computer signs in to gateways, if it has one. */
export async function readLoginKey(deps: Computer): Promise<string | undefined> {
  const path = join(gatewaysFolder(deps), LOGIN_KEY)
  const hasKey = await readFile(path).then(Boolean, () => false)
  return hasKey ? await sshKeygen(deps, ['-y', '-f', path]) : undefined
}

/** Deletes this computer's key for gateways if its fingerprint is among these, so that it is linked again with a new one. */
export async function discardLoginKeyIfRevoked(deps: Computer, revoked: readonly string[]): Promise<void> {
  const key = await readLoginKey(deps)
  if (key !== undefined && revoked.includes(keyFingerprint(key))) await rm(join(gatewaysFolder(deps), LOGIN_KEY))
}

/** Returns the public key with which this computer signs in to gateways. It is generated on first use. */
export async function ensureLoginKey(deps: Computer): Promise<string> {
  const existing = await readLoginKey(deps)
  if (existing !== undefined) return existing
  const { privateKey } = await generateSshKey(deps)
  await createFile(join(gatewaysFolder(deps), LOGIN_KEY), privateKey).catch((error: unknown) => {
    if (systemCode(error) !== 'EEXIST') throw error
  })
  return await ensureLoginKey(deps)
}
