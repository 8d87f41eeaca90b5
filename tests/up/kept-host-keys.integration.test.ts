import { PassThrough } from 'node:stream'
import { openOwnerClient } from '@muster/cli/auth/owner-client.ts'
import { openServer } from '@muster/cli/auth/server.ts'
import type { CliDeps } from '@muster/cli/deps.ts'
import { loadCarryOver, saveCarryOver } from '@muster/cli/files/carry-over.ts'
import { findGatewayHostKey, keepHostKeys } from '@muster/cli/up/kept-host-keys.ts'
import type { DownPlan } from '@muster/cli/up/plan-down.ts'
import { GATEWAY_FORMAT } from '@muster/clouds/cloud/gateway-names.ts'
import { GATEWAY_HOST_KEY } from '@muster/clouds/cloud/gateway-setup.ts'
import { sealBundle } from '@muster/clusters/deploy/context-bundle.ts'
import { backupPaths } from '@muster/gateway/access/gateway-records.ts'
import { sealFor } from '@muster/protocol/orders/sealed.ts'
import { ALL_SCOPES } from '@muster/protocol/wire/accounts/accounts.ts'
import { replaceFile } from '@muster/runtime/files/durable-file.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { readEnvironment } from '@muster/runtime/workstation/environment.ts'
import { createTerminal } from '@muster/runtime/workstation/terminal/terminal.ts'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { createCommandLine } from '../cli/harness/command-line.ts'
import { type CoordinatorHere, startCoordinatorHere } from '../cli/harness/in-process-coordinator.ts'
import { signUp } from '../running/account.ts'

/* Which host keys `down` keeps for the next `up`. */

const GATEWAY_KEY = { [GATEWAY_HOST_KEY]: 'private' }

let coordinator: CoordinatorHere
let owners = 0
beforeAll(async () => {
  coordinator = await startCoordinatorHere()
})
afterAll(() => coordinator.stop())

function createComputer(variables: NodeJS.ProcessEnv): CliDeps {
  const cli = createCommandLine()
  onTestFinished(() => cli[Symbol.dispose]())
  const streams = { input: new PassThrough(), output: new PassThrough(), errors: new PassThrough() }
  return {
    environment: readEnvironment(variables, { home: cli.folder, hostname: 'laptop', workingFolder: cli.folder }),
    terminal: createTerminal(streams, { isQuiet: true, isJson: false }),
    ...{ fetch, clock: systemClock, random: systemRandom, signal: new AbortController().signal, server: undefined },
  }
}

/** A linked computer with the backup of the gateway `gw`, and a running cluster `lab`. */
async function createOwner() {
  owners += 1
  const { accounts } = (await signUp(coordinator.url, `ada-${owners}`)).api
  const { token } = await accounts.createToken({ name: 'cli', scopes: [...ALL_SCOPES], expiresInDays: 1 })
  const variables = { MUSTER_SERVER: coordinator.url, MUSTER_TOKEN: token }
  const deps = createComputer(variables)
  const api = await openServer(deps)
  const client = await openOwnerClient(deps, api)
  const recipients = [client.party.keys.sealing]
  const backup = Buffer.from(JSON.stringify({ format: GATEWAY_FORMAT, files: GATEWAY_KEY }))
  await replaceFile(backupPaths(deps, 'gw').sealed, await sealFor(recipients, backup))
  const keys = { cluster: `clu_${'1'.repeat(26)}`, owner: 'A'.repeat(43), seed: 'A'.repeat(43) }
  const deployment = { state: { roster: {} }, bundle: await sealBundle({ ...keys, contexts: [] }, recipients) }
  const verified = async () => ({ client, active: { definition: { services: [], clouds: [] } }, deployment })
  return {
    deps,
    now: { account: client.accountId, epoch: 0 },
    createUnlinked: () => createComputer(variables),
    /** @returns whether the keys of the gateway and of the cluster are kept */
    async takeDown(owner?: string, computer = deps) {
      const control = { cluster: { name: 'lab', owner }, verified }
      const plan = {
        coordinator: { state: 'ready', api },
        stored: [{ control, deployment: { state: 'running', clouds: [] } }],
        removed: [{ inventory: { gateway: 'gw' } }],
      }
      await keepHostKeys(computer, plan as unknown as DownPlan)
      const { gateways, clusters } = await loadCarryOver(computer)
      return [gateways['gw'], clusters['lab']].map((entry) => entry?.kept !== undefined)
    },
  }
}

test("only a linked computer keeps host keys, and not those of somebody else's cluster", async () => {
  const { takeDown, createUnlinked } = await createOwner()
  expect(await takeDown(undefined, createUnlinked())).toEqual([false, false])
  expect(await takeDown('bob')).toEqual([true, false])
  expect(await takeDown()).toEqual([true, true])
})

test('host keys that a removed device knows are not kept', async () => {
  const { deps, now, takeDown } = await createOwner()
  await saveCarryOver(deps, 'gateways', 'gw', { since: { ...now, epoch: 1 } })
  await saveCarryOver(deps, 'clusters', 'lab', { since: now, isRevoked: true })
  expect(await takeDown()).toEqual([false, false])
})

test.each([
  [0, GATEWAY_KEY],
  [1, undefined],
])(
  "a gateway's kept key is used only if no device was removed while it was down: epoch %i",
  async (epoch, expected) => {
    const { deps, now } = await createOwner()
    await saveCarryOver(deps, 'gateways', 'gw', { since: { ...now, epoch }, kept: GATEWAY_KEY })
    expect(await findGatewayHostKey(deps, 'gw', coordinator.url)).toEqual(expected)
  },
)
