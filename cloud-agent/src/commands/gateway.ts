import { ConnectRequest, InstallRequest, MAX_GATEWAY_MESSAGE_CHARS } from '@muster/clouds/cloud/gateway-setup.ts'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { stretched } from '@muster/protocol/time/timeout-factor.ts'
import { print } from '@muster/runtime/commands/command-io.ts'
import { EXIT } from '@muster/runtime/lifecycle/exit.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import type { Command } from 'commander'
import type { Static, TSchema } from 'typebox'
import { type AgentFlags, loadAgentSettings, requireDriver } from '../config/agent-settings.ts'
import { AgentError } from '../enrollment/agent-error.ts'
import { requireEnrollment, writeEnrollment } from '../enrollment/enrollment.ts'
import { readGatewayStatus } from '../gateway/gateway-status.ts'
import { installGateway } from '../gateway/install-gateway.ts'
import { invalidRequestError, serveRequests } from '../gateway/serve-requests.ts'
import type { AgentIo } from './agent-io.ts'
import { runCommand } from './run-command.ts'

const CHECK_TIMEOUT_MS = 30_000

/** Registers `gateway` and its subcommands. */
export function registerGateway(program: Command, io: AgentIo): void {
  const gateway = program
    .command('gateway')
    .description('set up this machine as a gateway; "muster up" runs these commands, with JSON on standard input')
  const add = (name: string, description: string, work: (flags: AgentFlags) => Promise<object>) =>
    gateway
      .command(name)
      .description(description)
      .action((flags: AgentFlags) =>
        runCommand(io, true, async () => {
          print(io, JSON.stringify(await work(flags)))
          return EXIT.done
        }),
      )
  add('status', 'show what is installed and running', readGatewayStatus)
  gateway
    .command('serve')
    .description('handle requests, one per line, to set up, back up or restore the gateway')
    .action(() =>
      runCommand(io, true, async () => {
        // An empty line ends any text that root's profile has printed.
        print(io, '')
        await serveRequests(io.input.setEncoding('utf8'), (line) => print(io, line))
        return EXIT.done
      }),
    )
  add('install', 'create users, configuration and services, and start them', async () =>
    installGateway(await readRequest(io, InstallRequest)),
  )
  add('check', "test the cloud credential; run it as the agent's user", () => check(io))
  add('replace-keys', "replace the keys of the stopped agent; run it as the agent's user", async (flags) => {
    const { replaceAgentKeys } = await import('../enrollment/agent-keys.ts')
    await replaceAgentKeys((await loadAgentSettings(flags)).stateFolder, systemRandom)
    return {}
  }).option('--config <file>', 'configuration file')
  add(
    'connect',
    "enroll the agent or set its coordinator's URL, and show its keys; run it as the agent's user",
    (flags) => connect(io, flags),
  ).option('--config <file>', 'configuration file')
}

async function check({ environment, signal }: AgentIo): Promise<object> {
  const settings = await loadAgentSettings({})
  const driver = requireDriver(settings)
  const cloud = await driver.open(driver.settings, {
    clock: systemClock,
    environment,
    stateFolder: settings.stateFolder,
  })
  const timeout = AbortSignal.timeout(stretched(systemClock, CHECK_TIMEOUT_MS))
  try {
    return { instances: (await cloud.list(AbortSignal.any([signal, timeout]))).length }
  } catch (cause) {
    if (!timeout.aborted) throw cause
    throw new AgentError(
      'not-ready',
      `The API did not respond within ${stretched(systemClock, CHECK_TIMEOUT_MS) / 1000} s`,
      { cause },
    )
  }
}

async function connect(io: AgentIo, flags: AgentFlags): Promise<object> {
  const { coordinatorUrl, token } = await readRequest(io, ConnectRequest)
  const { stateFolder } = await loadAgentSettings(flags)
  if (token !== undefined) {
    const { enrollAgent } = await import('./enroll.ts')
    return (await enrollAgent(stateFolder, coordinatorUrl, async () => new Secret(token))).publicKeys
  }
  const enrollment = await requireEnrollment(stateFolder)
  if (enrollment.coordinatorUrl !== coordinatorUrl)
    await writeEnrollment(stateFolder, { ...enrollment, coordinatorUrl })
  // Imported lazily, because `status` should be fast.
  const { requireAgentKeys } = await import('../enrollment/agent-keys.ts')
  const { identity, sealing } = await requireAgentKeys(stateFolder, enrollment)
  return { peer: identity.peer, sealing }
}

async function readRequest<S extends TSchema>({ input }: AgentIo, schema: S): Promise<Static<S>> {
  let text = ''
  for await (const chunk of input.setEncoding('utf8')) {
    text += chunk
    if (text.length > MAX_GATEWAY_MESSAGE_CHARS) break
  }
  const request = text.length > MAX_GATEWAY_MESSAGE_CHARS ? undefined : decodeJson(schema, text)
  if (request !== undefined) return request
  throw invalidRequestError()
}
