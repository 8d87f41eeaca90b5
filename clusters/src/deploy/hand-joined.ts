import { renderAdmission } from '@muster/contexts/join/join-section.ts'
import { encodeBase64url } from '@muster/protocol/encoding/bytes.ts'
import { isSameJson } from '@muster/protocol/encoding/json.ts'
import { machineNameIn } from '@muster/protocol/network/machine-name.ts'
import type { OwnerClient } from '@muster/protocol/orders/client.ts'
import { keyringFingerprint } from '@muster/protocol/orders/keyring.ts'
import { signerOf } from '@muster/protocol/orders/party.ts'
import { chainHeadOf } from '@muster/protocol/orders/signed-definition.ts'
import { Secret } from '@muster/protocol/secret.ts'
import type {
  Cluster,
  ClusterDefinition,
  ClusterSlot,
  JoinToken,
  NewClusterMachine,
} from '@muster/protocol/wire/clusters/clusters.ts'
import type { OverlayNetwork } from '@muster/protocol/wire/clusters/network.ts'
import type { Admission } from '@muster/protocol/wire/clusters/signed-clusters.ts'
import { compareDefinitions, type DefinitionDifference } from '../definition/compare-definitions.ts'
import { isSameMachine } from '../definition/slots.ts'
import { DeployError } from '../planning/deploy-error.ts'
import { planNetwork } from '../planning/plan-network.ts'
import { findDeployment } from './deploy-cluster.ts'
import { type ClusterReference, type ReadOptions, readCluster, type VerifiedCluster } from './read-cluster.ts'
import { updateCluster } from './revise-deployment.ts'
import { type SignOptions, signCluster } from './sign-cluster.ts'

/*
 * Machines that are joined by hand follow the signed definition like all others. Their cluster may have no deployment, so
 * the owner's client signs the definition on its own, and lists each of them in it.
 */

/** A saved version of a cluster's definition. */
export type SavedCluster = ClusterReference & Pick<Cluster, 'version' | 'definition'>

/** A saved definition that the cluster's members do not follow yet. */
export interface UnsignedVersion {
  readonly saved: SavedCluster
  readonly current: VerifiedCluster
  /**
   * What the owner has to see before she signs it, because an editor, a token or the coordinator may have saved it: how it
   * differs from the signed definition, or, if there is none, its commands and agents.
   */
  readonly changes: readonly DefinitionDifference[]
}

/**
 * Compares a saved definition with the signed one.
 *
 * @returns undefined if they are the same, or if the cluster is deployed: then only deploying changes its definition
 * @throws as `readCluster`
 */
export async function findUnsignedVersion(
  client: OwnerClient,
  saved: SavedCluster,
  options: ReadOptions,
): Promise<UnsignedVersion | undefined> {
  const current = await readCluster(client, saved, options)
  const signed = current.active?.definition
  if (current.problem === undefined && isSameJson(signed, saved.definition)) return undefined
  if (
    current.deployment !== undefined &&
    (await findDeployment(client.api, saved.id, { signal: options.signal }))?.state !== 'ended'
  ) {
    return undefined
  }
  const changes = signed === undefined ? listCommands(saved.definition) : compareDefinitions(signed, saved.definition)
  return { saved, current, changes: [...changes, ...listNewAgents(signed, saved.definition)] }
}

/** Signs a version that the owner has written or reviewed. Members follow it within seconds. @throws as `signCluster` */
export async function signVersion(
  client: OwnerClient,
  { saved: { version, definition }, current }: UnsignedVersion,
  options: SignOptions,
): Promise<void> {
  const change = { definition: { version, definition }, network: networkOf(definition, current) }
  await signCluster(client, { ...current, deployment: undefined }, change, options)
}

/** Whoever joins machines by hand has connected them already, so they get an overlay only on request. */
function networkOf(definition: ClusterDefinition, { active }: VerifiedCluster): OverlayNetwork | null {
  if (definition.network === undefined) return null
  const { network, problems } = planNetwork(definition, { clouds: [], deployed: active?.signed })
  const error = problems.find(({ severity }) => severity === 'error')
  if (error !== undefined) throw new DeployError('plan-refused', error.message, { hint: error.hint })
  return network ?? null
}

/** A machine that may join, and the `[muster]` section that it needs. */
export interface AuthorizedMachine extends ClusterSlot, Pick<JoinToken, 'expiresAt' | 'addresses'> {
  readonly name: string
  readonly issuer: string
  /** Contains the join token and the admission's private key. */
  readonly section: string
}

/**
 * Lets one machine join by hand: gets a slot and a token from the coordinator, and admits a new key for that slot in the
 * signed definition. It also drops the admissions that are no longer needed.
 *
 * @throws {DeployError} unverified - the coordinator chose a slot that was not requested; as `updateCluster`
 * @throws {ApiError} not-signed, no-such-slot, no-free-slot, mesh-off
 */
export async function authorizeMachine(
  client: OwnerClient,
  cluster: ClusterReference,
  request: NewClusterMachine,
  options: SignOptions,
): Promise<AuthorizedMachine> {
  client.requireAdmitted()
  const issued = await client.api.clusters.authorize(cluster.id, request, { signal: options.signal })
  const { service, cloud, slot, generation, expiresAt, addresses } = issued
  const seed = client.random.bytes(32)
  const admission = { service, cloud, slot, generation, key: signerOf(seed).publicKey }
  const admit = ({ active }: VerifiedCluster) => {
    const others = (active?.signed.admissions ?? []).filter(({ key }) => !issued.unusedAdmissions.includes(key))
    requireRequestedSlot(request, admission, others)
    return { admissions: [...others.filter((other) => !isSameMachine(other, admission)), admission] }
  }
  const signed = await updateCluster(client, cluster, admit, options)
  if (signed === undefined) throw new Error('the admission was not signed')
  const issuer = signed.coordinator
  const secrets = { token: new Secret(issued.token), key: new Secret(encodeBase64url(seed)) }
  const owner = keyringFingerprint(chainHeadOf(signed))
  const section = renderAdmission({ cluster: cluster.id, owner, issuer, addresses, ...secrets }).reveal()
  return {
    name: machineNameIn(signed, admission),
    service,
    cloud,
    slot,
    generation,
    expiresAt,
    issuer,
    addresses,
    section,
  }
}

/**
 * Removes a member for good. The coordinator revokes its certificate, and a linked client also removes its admission, so
 * that the coordinator cannot let it in again.
 *
 * @throws {ApiError} mesh-off, too-many-revoked; as `updateCluster`
 */
export async function revokeMember(
  client: OwnerClient,
  cluster: ClusterReference,
  peer: string,
  options: SignOptions,
): Promise<void> {
  const call = { signal: options.signal }
  const member = (await client.api.clusters.mesh(cluster.id, call)).members.find((other) => other.peer === peer)
  // This needs no signature, so it comes first: an unlinked client can cut off a machine too.
  await client.api.clusters.revoke(cluster.id, peer, call)
  if (member === undefined) return
  const remove = ({ active }: VerifiedCluster) => {
    const listed = active?.signed.admissions ?? []
    const admissions = listed.filter((admission) => !isSameMachine(admission, member))
    return admissions.length === listed.length ? undefined : { admissions }
  }
  if (client.isLinked()) await updateCluster(client, cluster, remove, options)
}

/** Otherwise the coordinator could turn a worker into the head, or have it replace a machine that is in use. */
function requireRequestedSlot(request: NewClusterMachine, chosen: ClusterSlot, others: readonly Admission[]): void {
  const isFree = !others.some((other) => isSameMachine({ ...other, generation: chosen.generation }, chosen))
  const isRequested = request.slot === undefined ? isFree : request.slot === chosen.slot
  if (chosen.service === request.service && chosen.cloud === request.cloud && isRequested) return
  const message = `The coordinator assigned slot ${chosen.slot} of ${chosen.service} in ${chosen.cloud}, which was not requested or is in use`
  throw new DeployError('unverified', message, {
    hint: "No machine was admitted. Choose the slot yourself with --slot, and tell the coordinator's operator.",
  })
}

function listCommands({ services }: ClusterDefinition): readonly DefinitionDifference[] {
  return services.flatMap(({ name, provides = [], demand }) => {
    const probes = provides.map(({ probe }) => (probe?.type === 'command' ? probe.command : undefined))
    const details = [...probes, demand?.command].flatMap((argv) => (argv ? [`Runs as root: ${argv.join(' ')}`] : []))
    return details.length === 0 ? [] : [{ change: 'added', subject: `service ${name}`, details } as const]
  })
}

/** `compareDefinitions` leaves agents out, but an agent can admit any machine. */
function listNewAgents(
  signed: ClusterDefinition | undefined,
  next: ClusterDefinition,
): readonly DefinitionDifference[] {
  return next.clouds.flatMap(({ name, agents = [] }) => {
    const known = signed?.clouds.find((cloud) => cloud.name === name)?.agents ?? []
    const added = agents.filter(({ peer }) => !known.some((agent) => agent.peer === peer))
    const details = added.map(({ peer }) => `May admit machines: ${peer}`)
    return details.length === 0 ? [] : [{ change: 'added', subject: `agent in ${name}`, details } as const]
  })
}
