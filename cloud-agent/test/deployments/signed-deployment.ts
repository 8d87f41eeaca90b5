import { sealBundle } from '@muster/clusters/deploy/context-bundle.ts'
import { signDeployment, signNextDefinition } from '@muster/clusters/revisions/sign-revision.ts'
import { digestText } from '@muster/contexts/context/digest.ts'
import { createIdentity } from '@muster/mesh/trust/identity.ts'
import { keyringFingerprint, signKeyring } from '@muster/protocol/orders/keyring.ts'
import { generateParty, openParty, type Party } from '@muster/protocol/orders/party.ts'
import {
  openTrustedDefinition,
  type SignedDefinition,
  signDefinition,
} from '@muster/protocol/orders/signed-definition.ts'
import type { Keyring } from '@muster/protocol/wire/accounts/keyring.ts'
import type { ClusterDefinition, ClusterService } from '@muster/protocol/wire/clusters/clusters.ts'
import type { ContextBundle, DeployedMachines, DesiredState } from '@muster/protocol/wire/clusters/deployments.ts'
import type { DeploymentRequest } from '@muster/protocol/wire/clusters/signed-clusters.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { createSeededRandom } from '@muster/runtime/time/random.ts'
import { openOwnerKeyrings } from '../../src/access/owner-keyrings.ts'
import type { DeploymentsDeps } from '../../src/deployments/deployments.ts'
import { type Deployment, openDeployment } from '../../src/deployments/open-deployment.ts'
import { createMemoryEntries } from '../scaling/memory-entries.ts'

export const CLUSTER = 'clu_01jd0000000000000000000000'
export const OWNER = 'acc_01jd0000000000000000000000'
const random = createSeededRandom(7)

/** Generates the keys of a browser or CLI client. */
export async function drawClient(): Promise<Party> {
  return openParty(await generateParty(random))
}

/** A keyring version, which lists the clients that may sign deployments and orders. */
export function keyringOf(version: number, clients: readonly Party[], accountId = OWNER): Keyring {
  const addedAt = '2026-01-31T12:00:00Z'
  return {
    accountId,
    version,
    clients: clients.map(({ keys }, index) => ({ ...keys, name: `laptop ${index}`, addedAt })),
  }
}

/** Generates keys for a cluster's owner, a coordinator and an agent. */
export async function drawParties() {
  const coordinator = createIdentity(random.bytes(32))
  const seed = random.bytes(32)
  const self = createIdentity(seed)
  const party = await drawClient()
  const recipient = { self: self.peer, sealingSecret: party.identity }
  return { client: await drawClient(), coordinator, recipient, seed, sealing: party.keys.sealing }
}
type Parties = Awaited<ReturnType<typeof drawParties>>

/** Dependencies of `openDeployments` for an agent that lets everyone use its cloud. */
export function deploymentsDeps({ recipient }: Parties, journal: DeploymentsDeps['journal'] = createMemoryEntries()) {
  const clock = { now: () => 0 }
  const keyrings = openOwnerKeyrings(journal, clock, OWNER)
  const users = { whyAccessDenied: () => undefined }
  return {
    journal,
    recipient,
    keyrings,
    users,
    clock,
    log: silentLog,
    onChange: () => undefined,
  } satisfies DeploymentsDeps
}

/** Opens a deployment as an agent does that trusts its signer. */
export async function openOrder(
  request: DeploymentRequest,
  { recipient }: Pick<Parties, 'recipient'>,
): Promise<Deployment> {
  return await openDeployment(request, openTrustedDefinition(request.definition), recipient)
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
export const BUNDLE: Omit<ContextBundle, 'owner'> = {
  cluster: CLUSTER,
  seed: 'AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8',
  contexts: ['head@1', 'worker@2'].map(contextOf),
}

/** Overrides for the default deployment. */
export interface SignOptions extends Partial<Omit<DesiredState, 'machines'>> {
  readonly cluster?: string
  readonly revision?: number
  readonly services?: readonly ClusterService[]
  readonly machines?: readonly DeployedMachines[]
  readonly bundle?: Omit<ContextBundle, 'owner'> & Partial<ContextBundle>
  readonly agent?: string
  readonly owner?: string
  /** The client that signs, and the keyring that it presents. @default the parties' client, alone in version 1 */
  readonly by?: Party
  readonly keyring?: Keyring
  /** Replaces the keyrings and the list of co-administrators that the definition carries. */
  readonly proofs?: SignedDefinition['proofs']
  /** When it is signed, in epoch milliseconds. @default as many seconds as the revision number */
  readonly now?: number
  /** The agent of a second cloud, `there`. */
  readonly peerAgent?: string
  /** Recipients of the context bundle in addition to this agent. */
  readonly recipients?: readonly string[]
  /** Login name of the cluster's owner. */
  readonly login?: string
  /** When the cluster is terminated automatically. */
  readonly endsAt?: string
  readonly budget?: ClusterDefinition['budget']
}

/** Builds a signed deployment request, as the coordinator sends it. */
export async function signOrder(parties: Parties, options: SignOptions = {}): Promise<DeploymentRequest> {
  const { revision = 1, agent = parties.recipient.self, login = 'alice', cluster = CLUSTER } = options
  const { by = parties.client, keyring = keyringOf(1, [by], options.owner), now = revision * 1000 } = options
  const { bundle = { ...BUNDLE, cluster }, services = SERVICES, endsAt, budget } = options
  const cloudOf = (name: string, peer: string) => ({
    name,
    agents: [{ peer, addresses: ['/ip4/192.0.2.1/tcp/4002'] }],
  })
  const others = options.peerAgent === undefined ? [] : [cloudOf('there', options.peerAgent)]
  const content = {
    services: [...services],
    clouds: [cloudOf('here', agent), ...others],
    ...withoutUndefined({ endsAt, budget }),
  }
  const owner = { keyring, keyrings: [signKeyring(keyring, by.signer)] }
  const { signed, document } = signNextDefinition(
    { cluster, name: 'farm', version: 1, definition: content, coordinator: parties.coordinator.peer, ...owner, now },
    by.signer,
  )
  const { by: _by, authority: _authority, token: _token, proofs, ...unsigned } = signed
  const definition = openTrustedDefinition(signDefinition({ ...unsigned, ...(options.proofs ?? proofs) }, by.signer))
  const recipients = [parties.sealing, ...(options.recipients ?? [])]
  const sealed = await sealBundle({ owner: keyringFingerprint(keyring), ...bundle }, recipients)
  const { isEnding = false, drained = [], isPaused = false, leaving = [] } = options
  const { destination, stopped, restarts, deleteData, deleteDataAtEnd } = options
  const state = {
    ...{ isEnding, drained, isPaused, leaving },
    machines: [...(options.machines ?? [machines('head', 1), machines('worker', 2)])],
    ...withoutUndefined({ destination, stopped, restarts, deleteData, deleteDataAtEnd }),
  }
  const claims = { definition, revision, state, agents: [], bundle: sealed, sealedTo: digestText(''), now }
  const texts = {
    deployment: signDeployment(claims, by.signer),
    definition: definition.token,
    document,
    bundle: sealed,
  }
  return { cluster, revision, ...texts, user: { login, groups: [] } }
}
