import { PassThrough } from 'node:stream'
import {
  GATEWAY_METHODS,
  GatewayFailure,
  type GatewayMethod,
  type GatewayRequest,
  type GatewayResponse,
  GatewayStatus,
  readMessages,
} from '@muster/clouds/cloud/gateway-setup.ts'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { quoteShell } from '@muster/protocol/encoding/shell-quote.ts'
import type { TSchema } from 'typebox'
import type { Computer, SshTarget } from '../deps.ts'
import { GatewayError } from '../gateway-error.ts'
import { type RemoteResult, retryIfRefused, runOnGateway, startOnGateway } from './gateway-ssh.ts'

/** The installed cloud agent. */
const INSTALLED_AGENT = '/usr/bin/muster-cloud-agent'
const MAX_REASON_CHARS = 1000

/** Returns the output of a command that must have succeeded. @throws {GatewayError} gateway-failed */
export function requireSuccess({ exitCode, output, errors }: RemoteResult): string {
  if (exitCode === 0) return output
  const lines = errors.trim().split('\n')
  const failure = decodeJson(GatewayFailure, lines.at(-1) ?? '')?.error
  const reason = lines.slice(-4).join(' | ').slice(-MAX_REASON_CHARS) || `a command exited with code ${exitCode}`
  throw new GatewayError('gateway-failed', failure?.message ?? reason, {
    hint: failure?.hint ?? likelyCause(exitCode, `${failure?.message ?? ''} ${errors}`),
  })
}

function likelyCause(exitCode: number, text: string): string {
  if (/GLIBC_|libatomic|error while loading shared/.test(text))
    return "The gateway's image lacks libraries that Muster needs. Choose Debian 12, Ubuntu 22.04, EL 9 or later."
  if (/Exec format error|cannot execute binary/.test(text))
    return "The gateway's image has another processor architecture than its name suggests. Choose another image."
  if (/No space left/.test(text)) return "The gateway's disk is full. Choose a flavor with a larger disk."
  if (exitCode === 137) return 'The gateway probably ran out of memory. Choose a larger flavor.'
  return 'Run the same command again.'
}

/** Requests to one process on a gateway. It starts with the first request, and ends when this is disposed. */
export interface GatewayClient extends Disposable {
  /** Requests must not overlap. @throws {GatewayError} */
  call<M extends GatewayMethod>(method: M, request: GatewayRequest<M>): Promise<GatewayResponse<M>>
}

/** Creates a client. @param program - path of the cloud agent that handles the requests */
export function createGatewayClient(deps: Computer, target: () => SshTarget, program = INSTALLED_AGENT): GatewayClient {
  let server: Awaited<ReturnType<typeof start>> | undefined

  async function start() {
    const { stdin, stdout, ended } = await startOnGateway(deps, target(), `${quoteShell(program)} gateway serve`)
    const output = stdout.pipe(new PassThrough({ encoding: 'utf8' }))
    // The request that gets no response reports why.
    stdin.on('error', () => undefined)
    ended.finally(() => output.end()).catch(() => undefined)
    return { stdin, stdout, ended, lines: readMessages(output) }
  }

  async function exchange(request: string): Promise<string> {
    server ??= await start()
    const { stdin, ended, lines } = server
    stdin.write(`${request}\n`)
    for (let line = await lines.next(); !line.done; line = await lines.next()) {
      // Root's profile may print other lines.
      if (line.value.startsWith('{')) return line.value
    }
    stop()
    requireSuccess(await ended)
    return ''
  }

  function stop(): void {
    server?.stdin.end()
    server?.stdout.unpipe().resume()
    server = undefined
  }

  return {
    async call<M extends GatewayMethod>(method: M, request: GatewayRequest<M>) {
      const line = await retryIfRefused(deps, () => exchange(`${method} ${JSON.stringify(request)}`))
      const response = decodeJson<TSchema>(GATEWAY_METHODS[method].response, line)
      if (response !== undefined) return response as GatewayResponse<M>
      throw new GatewayError('gateway-failed', 'The gateway sent a response that this CLI does not understand', {
        hint: 'Upgrade Muster on this computer.',
      })
    },
    [Symbol.dispose]: stop,
  }
}

/** Makes a single request. @throws {GatewayError} */
export async function callGateway<M extends GatewayMethod>(
  deps: Computer,
  target: SshTarget,
  method: M,
  request: GatewayRequest<M>,
): Promise<GatewayResponse<M>> {
  using client = createGatewayClient(deps, () => target)
  return await client.call(method, request)
}

/**
 * Connects to a gateway and reads its status. The status is undefined if no working program is installed.
 *
 * @throws {GatewayError} gateway-unreachable, gateway-intercepted
 */
export async function probeGateway(
  deps: Computer,
  target: SshTarget,
): Promise<{ readonly status: GatewayStatus | undefined }> {
  const { output } = await runOnGateway(deps, target, `${INSTALLED_AGENT} gateway status`)
  return { status: decodeJson(GatewayStatus, output.trim().split('\n').at(-1) ?? '') }
}
