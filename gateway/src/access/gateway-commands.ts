import { GatewayFailure, GatewayStatus } from '@muster/clouds/cloud/gateway-setup.ts'
import { quoteShell } from '@muster/contexts/bootstrap/shell-quote.ts'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import type { Static, TSchema } from 'typebox'
import type { Computer } from '../deps.ts'
import { GatewayError } from '../gateway-error.ts'
import { type RemoteResult, runOnGateway, type SshTarget } from './gateway-ssh.ts'

/** The installed cloud agent. */
export const INSTALLED_AGENT = '/usr/bin/muster-cloud-agent'
const MAX_REASON_CHARS = 1000

/** A shell command that first waits for any that a killed `muster up` has left running. */
export function exclusively(argv: readonly string[]): string {
  return ['flock', '--close', '/run/muster-gateway.lock', ...argv].map(quoteShell).join(' ')
}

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

/** Runs a command that reads a request as JSON and prints one line of JSON. @throws {GatewayError} */
export async function callGateway<S extends TSchema>(
  deps: Computer,
  target: SshTarget,
  argv: readonly string[],
  schema: S,
  request?: object,
): Promise<Static<S>> {
  const input = request === undefined ? '' : JSON.stringify(request)
  const output = requireSuccess(await runOnGateway(deps, target, exclusively(argv), input))
  const response = decodeJson(schema, output.trim().split('\n').at(-1) ?? '')
  if (response !== undefined) return response
  throw new GatewayError('gateway-failed', 'The gateway sent a response that this CLI does not understand', {
    hint: 'Upgrade Muster on this computer.',
  })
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
