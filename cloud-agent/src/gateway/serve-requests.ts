import {
  ConnectResult,
  GATEWAY_METHODS,
  GatewayFailure,
  type GatewayMethod,
  type GatewayRequest,
  type GatewayResponse,
  gatewayCoordinatorCommand,
  readMessages,
} from '@muster/clouds/cloud/gateway-setup.ts'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { Bootstrapped } from '@muster/protocol/wire/coordinator/bootstrap.ts'
import { waitForFileLock } from '@muster/runtime/files/file-lock.ts'
import type { Static, TSchema } from 'typebox'
import { readGatewayStatus } from './gateway-status.ts'
import { agentCommand, installError, lastLines, tryTool } from './host.ts'
import { installGateway, restart } from './install-gateway.ts'
import { lockOut, replaceKeys } from './replace-keys.ts'
import { changeLoginKeys, storeSshKeys, withAuthorized } from './ssh-keys.ts'
import { backUpState, restoreState } from './state-backup.ts'
import { mountStateVolume } from './state-volume.ts'

/** Locked during every request, so that a command waits for one that a killed `muster up` has left running. */
const GATEWAY_LOCK = '/run/muster-gateway.lock'

const HANDLERS: { readonly [M in GatewayMethod]: (request: GatewayRequest<M>) => Promise<GatewayResponse<M>> } = {
  async mount(request) {
    await mountStateVolume(request)
    await storeSshKeys()
    return await readGatewayStatus()
  },
  async restore(backup) {
    await restoreState(backup)
    await storeSshKeys()
    return await readGatewayStatus()
  },
  install: installGateway,
  bootstrap({ gateway, login, tokenName }) {
    const args = ['bootstrap', '--gateway', gateway, '--login', login, '--token-name', tokenName]
    return callProgram(gatewayCoordinatorCommand(args), Bootstrapped)
  },
  async approve({ login, userCode }) {
    const { exitCode, text } = await tryTool(gatewayCoordinatorCommand(['user', 'approve', login, userCode]))
    if (exitCode !== 0) throw installError(lastLines(text) || 'The coordinator was killed')
    return {}
  },
  async authorize(request) {
    await changeLoginKeys((lines) => withAuthorized(lines, request))
    return {}
  },
  async lockOut({ kept }) {
    await lockOut(kept)
    return {}
  },
  replaceKeys: ({ removal }) => replaceKeys(removal),
  connect: ({ agent = 'muster-cloud-agent', ...request }) =>
    callProgram(agentCommand(agent, 'connect'), ConnectResult, JSON.stringify(request)),
  async restartAgent({ agent = 'muster-cloud-agent' }) {
    await restart(agent)
    return {}
  },
  backup: backUpState,
  wait: async () => ({}),
}

/** Handles the CLI's requests in order, until its input ends. @throws {AgentError} install-failed */
export async function serveRequests(input: AsyncIterable<string>, respond: (line: string) => void): Promise<void> {
  for await (const line of readMessages(input)) {
    const [method = ''] = line.split(' ', 1)
    if (!Object.hasOwn(GATEWAY_METHODS, method)) throw invalidRequestError()
    respond(JSON.stringify(await handle(method as GatewayMethod, line.slice(method.length))))
  }
}

/** The error for input that this version does not understand. */
export function invalidRequestError(): Error {
  return installError(
    'The request on standard input is not valid',
    'Run "muster up" with a CLI that is at least as new as the gateway.',
  )
}

async function handle<M extends GatewayMethod>(method: M, text: string): Promise<GatewayResponse<M>> {
  const request = decodeJson<TSchema>(GATEWAY_METHODS[method].request, text) as GatewayRequest<M> | undefined
  if (request === undefined) throw invalidRequestError()
  // Not for the whole connection, which lasts for hours if the laptop goes to sleep.
  using _lock = await waitForFileLock(GATEWAY_LOCK)
  return await HANDLERS[method](request)
}

/** Runs a program that prints a line of JSON. Root must not write to a service's folder itself. */
async function callProgram<S extends TSchema>(argv: [string, ...string[]], schema: S, input = ''): Promise<Static<S>> {
  const { exitCode, text } = await tryTool(argv, input)
  const lines = text.split('\n')
  const response = lines.map((line) => decodeJson(schema, line)).findLast((one) => one !== undefined)
  if (response !== undefined) return response
  // The output of a success may contain a token.
  if (exitCode === 0) throw installError('A program on the gateway has printed an invalid response')
  const failure = decodeJson(GatewayFailure, lines.at(-1) ?? '')?.error
  throw installError(failure?.message ?? (lastLines(text) || 'A program on the gateway was killed'), failure?.hint)
}
