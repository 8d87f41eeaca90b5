import { sealBundle } from '@muster/clusters/deploy/context-bundle.ts'
import { digestText } from '@muster/contexts/context/digest.ts'
import { signDefinition } from '@muster/mesh/trust/definition.ts'
import { signDeployment } from '@muster/mesh/trust/deployment.ts'
import { createIdentity } from '@muster/mesh/trust/identity.ts'
import { generateParty, openParty } from '@muster/protocol/orders/party.ts'
import type { ClusterService } from '@muster/protocol/wire/clusters/clusters.ts'
import type {
  ContextBundle,
  DeployedMachines,
  DeploymentRequest,
  DrainedMachines,
} from '@muster/protocol/wire/clusters/deployments.ts'
import { createSeededRandom } from '@muster/runtime/time/random.ts'

export const CLUSTER = 'clu_01jd0000000000000000000000'
const random = createSeededRandom(7)

/** Generates keys for a coordinator and an agent. */
export async function drawParties() {
  const coordinator = createIdentity(random.bytes(32))
  const seed = random.bytes(32)
  const self = createIdentity(seed)
  const party = await openParty(await generateParty(random))
  const recipient = { coordinator: coordinator.peer, self: self.peer, sealingSecret: party.identity }
  return { coordinator, recipient, seed, sealing: party.keys.sealing }
}

export const SERVICES: readonly ClusterService[] = [
  { name: 'head', kind: 'singleton', count: 1, context: 'head@1' },
  { name: 'worker', kind: 'scalable', min: 0, max: 9, context: 'worker@2', dependsOn: ['head'] },
]

/** Machines of one service, in the cloud `here` by default. */
export function machines(service: string, count: number, cloud = 'here'): DeployedMachines {
  return { service, cloud, count, flavor: 'small', image: 'debian' }
}

const contextOf = (reference: string): ContextBundle['contexts'][number] => {
  const [name = '', version] = reference.split('@')
  return {
    reference,
    name,
    version: Number(version),
    text: `[hostname]\nhostname=${name}-{{cluster.secret.${name}}}\n`,
  }
}
export const BUNDLE: ContextBundle = {
  cluster: CLUSTER,
  seed: 'AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8',
  contexts: ['head@1', 'worker@2'].map(contextOf),
}

/** Overrides for the default deployment. */
export interface SignOptions {
  readonly cluster?: string
  readonly revision?: number
  readonly isEnding?: boolean
  readonly services?: readonly ClusterService[]
  readonly machines?: readonly DeployedMachines[]
  readonly drained?: DrainedMachines
  readonly bundle?: ContextBundle
  readonly agent?: string
  readonly owner?: string
  readonly keyring?: string
  /** The agent of a second cloud, `there`. */
  readonly peerAgent?: string
  /** Recipients of the context bundle in addition to this agent. */
  readonly recipients?: readonly string[]
  /** Login name of the cluster's owner. */
  readonly login?: string
  /** When the cluster is terminated automatically. */
  readonly endsAt?: string
}

/** Builds a signed deployment request, as the coordinator sends it. */
export async function signOrder(
  { coordinator, recipient, sealing }: Awaited<ReturnType<typeof drawParties>>,
  options: SignOptions = {},
): Promise<DeploymentRequest> {
  const { revision = 1, isEnding = false, agent = recipient.self, login = 'alice', cluster = CLUSTER } = options
  const { bundle = { ...BUNDLE, cluster }, services: defined = SERVICES } = options
  const cloudOf = (name: string, peer: string) => ({
    name,
    agents: [{ peer, addresses: ['/ip4/192.0.2.1/tcp/4002'] }],
  })
  const others = options.peerAgent === undefined ? [] : [cloudOf('there', options.peerAgent)]
  const clouds = [cloudOf('here', agent), ...others]
  const metadata = { name: 'farm' }
  const file = {
    apiVersion: 'muster/v1',
    kind: 'Cluster',
    metadata,
    services: defined,
    clouds,
    endsAt: options.endsAt,
  }
  const document = JSON.stringify(file)
  const shared = { cluster, issuedAt: 0 }
  const services = defined.map(({ name, kind }) => ({ name, kind, ownsDemand: false }))
  const content = { ...shared, name: 'farm', version: 1, clouds, services, document: digestText(document) }
  const { token: definition } = await signDefinition(content, coordinator)
  const sealed = await sealBundle(bundle, [sealing, ...(options.recipients ?? [])])
  const drained = options.drained === undefined ? {} : { drained: options.drained }
  const desired = { machines: [...(options.machines ?? [machines('head', 1), machines('worker', 2)])], ...drained }
  const claims = {
    ...shared,
    owner: options.owner ?? `acc_${login}`,
    login,
    ...(options.keyring === undefined ? {} : { keyring: options.keyring }),
    revision,
    definition: 1,
    isEnding,
    bundle: digestText(sealed),
    ...desired,
  }
  const order = await signDeployment(claims, coordinator)
  return { cluster, revision, order, definition, document, bundle: sealed }
}
