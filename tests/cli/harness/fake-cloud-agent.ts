import { isStateful } from '@muster/clusters/definition/stateful.ts'
import { openBundle } from '@muster/clusters/deploy/context-bundle.ts'
import { verifyDeployment, verifyDocument } from '@muster/clusters/revisions/verify-revision.ts'
import { digestText } from '@muster/contexts/context/digest.ts'
import { createIdentity } from '@muster/mesh/trust/identity.ts'
import { ApiError } from '@muster/protocol/api/api-error.ts'
import { createApiClient } from '@muster/protocol/api/client.ts'
import { decodeBase64url } from '@muster/protocol/encoding/bytes.ts'
import { machineName } from '@muster/protocol/network/machine-name.ts'
import { splitEnrollmentToken } from '@muster/protocol/orders/keyring-pin.ts'
import { generateParty, openParty } from '@muster/protocol/orders/party.ts'
import { sealFor } from '@muster/protocol/orders/sealed.ts'
import { openTrustedDefinition } from '@muster/protocol/orders/signed-definition.ts'
import { readStatement } from '@muster/protocol/orders/statement.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { CloudAccess } from '@muster/protocol/wire/clusters/cloud-access.ts'
import type {
  AgentExchange,
  CloudReport,
  ClusterReport,
  ReceivedDeployment,
} from '@muster/protocol/wire/clusters/cloud-agents.ts'
import { type CloudMachine, CloudOrder } from '@muster/protocol/wire/clusters/cloud-machines.ts'
import type { CloudCatalog } from '@muster/protocol/wire/clusters/clouds.ts'
import {
  ConsoleQuery,
  type ConsoleResponse,
  type PendingConsoleRequest,
} from '@muster/protocol/wire/clusters/consoles.ts'
import type { DayCosts } from '@muster/protocol/wire/clusters/costs.ts'
import type { ContextBundle, DesiredState, MachineReport } from '@muster/protocol/wire/clusters/deployments.ts'
import { OWN_CLOUD } from '@muster/protocol/wire/clusters/own-machines.ts'
import type { DeploymentRequest } from '@muster/protocol/wire/clusters/signed-clusters.ts'
import type { ClusterUse } from '@muster/protocol/wire/clusters/usage.ts'
import type { VolumeReport } from '@muster/protocol/wire/clusters/volumes.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'

const NOW = '2026-01-31T12:00:00Z'
const price = (amount: number) => ({ amount, currency: 'EUR' })

/** The fake agent's catalog. */
export const FAKE_CATALOG: CloudCatalog = {
  flavors: [
    { id: 'f-small', name: 'small', cpus: 1, memoryMiB: 1024, tags: [], price: price(0.01) },
    { id: 'f-large', name: 'large', cpus: 8, memoryMiB: 16_384, tags: [], price: price(0.1) },
  ],
  images: [{ id: 'i-debian', name: 'Debian 13', tags: [] }],
  quota: { instances: 10 },
  maxUserDataBytes: 16_384,
}

/** Returns the report of an idle cloud. */
function reportOf(name: string, access: CloudAccess | undefined): CloudReport {
  const users = access?.users.map(({ account, allowance }) => ({
    ...{ account, allowance, isSigned: true },
    ...{ machines: 0, cpus: 0, memoryMiB: 0, spent: [] },
  }))
  return {
    ...{
      driver: name === OWN_CLOUD ? name : 'played',
      program: 'played 1',
      addresses: ['/ip4/192.0.2.1/tcp/4001'],
      machines: 0,
      problems: [],
    },
    access: access?.version ?? 0,
    ...(users && { users }),
  }
}

/** A fake cloud agent whose machines are created and deleted instantly. */
export interface PlayedAgent extends AsyncDisposable {
  /** Context bundles received, newest last. */
  readonly bundles: readonly ContextBundle[]
  /** The key that opens them, as root on its host could read it. */
  readonly sealingKey: Secret
  /** The volumes in its cloud. An order deletes one at once. */
  volumes: readonly VolumeReport[]
  /** The machines that its owner sees in its cloud. An order deletes them at once. */
  cloudMachines: readonly CloudMachine[]
  /** The desired state that it has received last. */
  state?: DesiredState
  /** The context outcome that its machines report, starting with the next deployment. @default 'configured' */
  outcome: 'configured' | 'failed'
  /** The output of failed steps, by the name of their machine. @default none */
  failedSteps?: Readonly<Record<string, string>>
  /** Whether the machines of stateful services report data on their disks. @default false */
  hasData?: boolean
  /** Overrides the cluster usage that it reports, starting with the next deployment. */
  use: Partial<ClusterUse>
  /** The network that it reports, starting with the next deployment. @default none */
  network?: NonNullable<ClusterReport['network']>
  /** Changes or delays its reports, starting with the next deployment. */
  editReport?: (report: ClusterReport) => ClusterReport | Promise<ClusterReport>
  /** The cluster costs that it reports, starting with the next deployment. */
  costs: readonly DayCosts[]
}

/** Enrolls with a token and acts as an agent, using the real API and real keys but no cloud. */
export async function startFakeAgent(
  url: string,
  token: string,
  catalog: CloudCatalog = FAKE_CATALOG,
): Promise<PlayedAgent> {
  const party = await openParty(await generateParty(systemRandom))
  const { peer } = createIdentity(systemRandom.bytes(32))
  const api = createApiClient({ baseUrl: url, fetch: (target, init) => fetch(target, init), random: systemRandom })
  const enrolled = await api
    .withToken(new Secret(splitEnrollmentToken(token).token))
    .clouds.enroll({ peer, sealing: party.keys.sealing })
  const { clouds } = api.withToken(new Secret(enrolled.token))
  const bundles: ContextBundle[] = []
  const stop = new AbortController()
  const agent: Omit<PlayedAgent, keyof AsyncDisposable> = {
    bundles,
    sealingKey: party.identity,
    volumes: [],
    cloudMachines: [],
    outcome: 'configured',
    use: {},
    costs: [],
  }
  const holding = new Map<string, ReceivedDeployment>()

  async function follow(request: DeploymentRequest): Promise<ClusterReport> {
    const { cluster, revision, bundle } = request
    const signed = openTrustedDefinition(request.definition)
    const definition = verifyDocument(signed, request.document)
    const { state: deployment } = verifyDeployment(signed, request.deployment)
    const isEnding = deployment.isEnding || !signed.clouds.some(({ agents }) => agents.some((one) => one.peer === peer))
    if (bundle !== undefined) bundles.push(await openBundle(party.identity, bundle))
    agent.state = deployment
    holding.set(cluster, { cluster, revision, digest: digestText(request.deployment) })
    const machines = deployment.machines.flatMap(({ service, cloud, count }) => {
      if (cloud !== enrolled.name || isEnding) return []
      const defined = definition.services.find(({ name }) => name === service)
      const drained = deployment.drained.filter((one) => one.service === service && one.cloud === cloud)
      return Array.from({ length: count }, (_, slot) => ({
        name: machineName({ service, cloud, slot }, defined?.kind),
        ...machineOf(service, slot, defined?.context ?? (deployment.roster && 'cluster@1')),
        ...(agent.hasData && defined && isStateful(defined) ? { hasData: true } : {}),
        ...(drained.some((one) => one.slot === slot) ? { maintenance: 'drained' as const } : {}),
      }))
    })
    const use = { desired: machines.length, running: machines.length, draining: 0, hourly: [], ...agent.use }
    const report = { cluster, revision, isEnding, machines, use, ...(agent.network && { network: agent.network }) }
    return (await agent.editReport?.(report)) ?? report
  }

  function machineOf(service: string, slot: number, reference: string | undefined): Omit<MachineReport, 'name'> {
    const [name = '', version] = reference?.replace(/^.*\//, '').split('@') ?? []
    const source = reference?.startsWith('./') ? { version: 1 } : { id: `ctx_${name}`, version: Number(version) }
    const context = { name, ...source, state: agent.outcome }
    return {
      ...{ service, slot, generation: 0, phase: 'joined', since: NOW, instance: `vm-${service}-${slot}` },
      addresses: ['10.0.0.7', `192.0.2.${slot + 1}`],
      ...(reference === undefined ? {} : { context }),
    }
  }

  /** Only the first machine of each service has a console. */
  async function response({ id, request }: PendingConsoleRequest): Promise<void> {
    const order = readOrder(request)
    if (order !== undefined) {
      const deleted = order.request.type === 'delete-volume' ? order.request.volume : undefined
      agent.volumes = agent.volumes.filter((volume) => volume.id !== deleted)
      const { request: ordered } = order
      if (ordered.type === 'terminate' && (ordered.deleteData || !agent.cloudMachines.some(({ hasData }) => hasData)))
        agent.cloudMachines = agent.cloudMachines.filter(
          (machine) => !ordered.machines.some((one) => one.id === machine.id),
        )
      const outcome = deleted === undefined ? { type: 'machines', machines: agent.cloudMachines } : { type: 'accepted' }
      const sealed = await sealFor([order.sealing], new TextEncoder().encode(JSON.stringify(outcome)))
      return await clouds.sendConsoleResponse(id, { response: sealed }).catch(ignoreNotFound)
    }
    const query = readStatement('console', ConsoleQuery, decodeBase64url(request)).value
    const sealed = await sealFor([query.sealing], new TextEncoder().encode(JSON.stringify(consoleOf(query))))
    await clouds.sendConsoleResponse(id, { response: sealed })
  }

  function consoleOf({ machine, failedStepOf = '' }: ConsoleQuery): ConsoleResponse {
    const name = machine === undefined ? failedStepOf : machineName(machine, undefined)
    if (machine?.slot === 0) return { type: 'console', text: `\u001b[32m${name}\u001b[0m login: ` }
    const text = machine === undefined ? agent.failedSteps?.[name] : undefined
    if (text !== undefined) return { type: 'console', text }
    return { type: 'refused', code: 'console-empty', message: `${name} has written nothing`, hint: 'Wait a moment.' }
  }

  async function run(): Promise<void> {
    let updates: Pick<AgentExchange, 'clusters' | 'events' | 'costs'> = { clusters: [], events: [] }
    let number = 0
    let access: CloudAccess | undefined
    while (!stop.signal.aborted) {
      const received = [...holding.values()]
      const waitMs = updates.clusters.length > 0 ? 0 : 20_000
      const report = {
        ...reportOf(enrolled.name, access),
        ...(agent.volumes.length > 0 && { volumes: [...agent.volumes] }),
      }
      const exchange = { report, access: access?.version ?? 0, catalog, ...updates, received, waitMs }
      const duty = await clouds.exchange(exchange, { signal: stop.signal })
      const { deployments, ended, consoleRequests = [] } = duty
      if (duty.access !== undefined) {
        access = readStatement('cloud-access', CloudAccess, decodeBase64url(duty.access)).value
      }
      for (const cluster of ended) holding.delete(cluster)
      await Promise.all(consoleRequests.map(response))
      const clusters = await Promise.all(deployments.map(follow))
      const events = clusters.map(({ cluster, machines: all }) => {
        number += 1
        const machine = agent.outcome === 'failed' ? all[0]?.name : undefined
        return {
          number,
          cluster,
          at: NOW,
          text: `has ${all.length} machines now`,
          isProblem: false,
          ...(machine && { machine }),
        }
      })
      const costs = clusters.flatMap(({ cluster }) => agent.costs.map((day) => ({ cluster, ...day })))
      updates = { clusters, events, costs }
    }
  }

  // The first exchange sends the catalog.
  await clouds.exchange({
    report: reportOf(enrolled.name, undefined),
    ...{ catalog, clusters: [], events: [], received: [], waitMs: 0 },
  })
  const running = run().catch((error: unknown) => {
    const isRemoved = error instanceof ApiError && error.code === 'not-signed-in'
    if (!stop.signal.aborted && !isRemoved) throw error
  })
  return Object.assign(agent, {
    async [Symbol.asyncDispose]() {
      stop.abort()
      await running
    },
  })
}

/** Returns undefined for a console request, which is signed for another purpose. */
function readOrder(request: string): CloudOrder | undefined {
  try {
    return readStatement('cloud-order', CloudOrder, decodeBase64url(request)).value
  } catch {
    return undefined
  }
}

/** A page that was closed no longer waits for its response. */
function ignoreNotFound(error: unknown): void {
  if (!(error instanceof ApiError && error.code === 'not-found')) throw error
}
