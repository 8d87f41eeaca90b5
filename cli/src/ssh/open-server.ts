import { once } from 'node:events'
import { createReadStream } from 'node:fs'
import { connect, isIPv4, type Socket } from 'node:net'
import { createGzip } from 'node:zlib'
import type { Cloud } from '@muster/clouds/cloud/cloud.ts'
import { CloudError, sanitizeCloudMessage } from '@muster/clouds/cloud/cloud-error.ts'
import type { DriverSettings, Infrastructure } from '@muster/clouds/cloud/infrastructure.ts'
import { type CallServer, createServerClient, type Exchange } from '@muster/clouds/drivers/own/server-client.ts'
import { createServerCloud } from '@muster/clouds/drivers/own/server-cloud.ts'
import { createServerInfrastructure } from '@muster/clouds/drivers/own/server-infrastructure.ts'
import { readLines } from '@muster/protocol/encoding/lines.ts'
import { stretched } from '@muster/protocol/time/timeout-factor.ts'
import { MAX_SERVER_MESSAGE_CHARS, SERVER_PROGRAMS_FOLDER } from '@muster/protocol/wire/hosts/server.ts'
import { createMutex } from '@muster/runtime/async/mutex.ts'
import { executableDigest } from '@muster/runtime/files/executable-delta.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { parseSshUrl } from '@muster/runtime/workstation/ssh-address.ts'
import type { CliDeps } from '../deps.ts'
import { findShipped, programFinder } from '../platform/linux-programs.ts'
import { openRootShell, type RootShell } from './root-shell.ts'
import { resolveSshHost } from './ssh-host.ts'

/** A login to the machine of `muster up --cloud ssh://`. It ends with this process. */
export interface ServerLogin {
  readonly shell: RootShell
  readonly call: CallServer
}

const ARCHITECTURES: Readonly<Record<string, 'x64' | 'arm64'>> = { x86_64: 'x64', aarch64: 'arm64' }
const CONNECT_TIMEOUT_MS = 3000
/** One command opens its account several times, and must prompt for a password only once. */
const logins = new WeakMap<CliDeps['environment'], Map<string, Promise<ServerLogin>>>()

/** Logs in to a server, and uploads this Muster's VM agent unless it is there. @throws {CliError} */
export function logInToServer(deps: CliDeps, url: string): Promise<ServerLogin> {
  const known = logins.get(deps.environment) ?? new Map<string, Promise<ServerLogin>>()
  const login = known.get(url) ?? logIn(deps, url)
  logins.set(deps.environment, known.set(url, login))
  return login
}

/**
 * Opens a server as a cloud account.
 *
 * @param settings - `address` is where other machines reach it
 * @throws {CliError}
 */
export async function openServerAccount(
  deps: CliDeps,
  url: string,
  { address, ...unknown }: DriverSettings,
): Promise<{ readonly api: Cloud; readonly infrastructure: Infrastructure }> {
  if (Object.keys(unknown).length > 0 || (address !== undefined && !isIPv4(address)))
    throw new CliError('usage', 'The only setting of an own machine is --set address=IPV4-ADDRESS')
  const { call } = await logInToServer(deps, url)
  const resolved = await resolveSshHost(deps, parseSshUrl(url))
  const infrastructure = createServerInfrastructure({
    call,
    random: deps.random,
    address: address ?? (resolved?.startsWith('127.') ? undefined : resolved),
    isBlocked: (host, port, signal) => isBlocked(deps, connect(port, host), signal),
  })
  return { api: createServerCloud(call), infrastructure }
}

/** Nothing may listen at the port yet, so a refusal counts as open. */
async function isBlocked({ clock }: CliDeps, socket: Socket, signal: AbortSignal): Promise<boolean> {
  const limit = AbortSignal.any([signal, AbortSignal.timeout(stretched(clock, CONNECT_TIMEOUT_MS))])
  return await once(socket, 'connect', { signal: limit })
    .then(
      () => false,
      (error: unknown) => systemCode(error) !== 'ECONNREFUSED',
    )
    .finally(() => socket.destroy())
}

async function logIn(deps: CliDeps, url: string): Promise<ServerLogin> {
  const machine = parseSshUrl(url)
  const shell = await openRootShell(deps, machine)
  const found = await shell.run(`uname -sm; ls ${SERVER_PROGRAMS_FOLDER} 2>/dev/null; true`)
  const architecture = ARCHITECTURES[/^Linux (\w+)$/m.exec(found)?.[1] ?? '']
  if (architecture === undefined)
    throw new CliError('unsupported-platform', `${machine.host} does not run Linux on x86_64 or arm64`, {
      hint: 'Choose another machine.',
    })
  const sha256 = await executableDigest(await findShipped(deps, 'muster-agent', architecture))
  const program = `${SERVER_PROGRAMS_FOLDER}/${sha256}`
  if (!found.split('\n').includes(sha256)) {
    const file = await programFinder(deps)('muster-agent', architecture)
    deps.terminal.note(`Copying muster-agent to ${SERVER_PROGRAMS_FOLDER} on ${machine.host}`)
    const script = `set -e; umask 022; mkdir -p ${SERVER_PROGRAMS_FOLDER}; draft=$(mktemp ${program}.XXXXXX); gzip -dc >$draft; echo "${sha256}  $draft" | sha256sum --check --quiet; chmod 755 $draft; sync $draft; mv $draft ${program}`
    await shell.run(script, createReadStream(file).compose(createGzip({ level: 1 })))
  }
  return { shell, call: createServerClient(exchangeOver(shell, `exec ${program} server serve`)) }
}

/** Sends requests to one process, one at a time. It is started again if it has ended, and does not keep the CLI alive. */
function exchangeOver(shell: RootShell, script: string): Exchange {
  const inTurn = createMutex()
  const start = () => {
    const child = shell.start(script)
    const session = { child, lines: readLines(child.stdout.setEncoding('utf8'), MAX_SERVER_MESSAGE_CHARS), errors: '' }
    child.stderr.on('data', (bytes: Buffer) => {
      session.errors = bytes.toString()
    })
    for (const handle of [child, child.stdin as Socket, child.stderr as Socket]) handle.unref()
    return session
  }
  let session: ReturnType<typeof start> | undefined
  return (request, signal) =>
    inTurn(async () => {
      signal.throwIfAborted()
      session ??= start()
      const current = session
      const output = current.child.stdout as Socket
      const abort = () => output.push(null)
      signal.addEventListener('abort', abort)
      output.ref()
      try {
        current.child.stdin.write(`${JSON.stringify(request)}\n`)
        // Root's profile may print other lines.
        for (let line = await current.lines.next(); !line.done; line = await current.lines.next())
          if (line.value.startsWith('{')) return line.value
      } finally {
        signal.removeEventListener('abort', abort)
        output.unref()
      }
      session = undefined
      current.child.stdin.end()
      signal.throwIfAborted()
      throw new CloudError(
        'unavailable',
        `The connection to the server has ended: ${sanitizeCloudMessage(current.errors)}`,
      )
    })
}
