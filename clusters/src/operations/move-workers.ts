import { didYouMean } from '@muster/contexts/userdata/suggest.ts'
import type { ClusterCloud, ClusterDefinition } from '@muster/protocol/wire/clusters.ts'
import type { DeployedMachines, LeavingClouds } from '@muster/protocol/wire/deployments.ts'
import { queueOwner } from '../autoscaler/scalable-services.ts'
import { DeployError } from '../planning/deploy-error.ts'
import { type CountWish, isUsed } from '../planning/machine-targets.ts'

/** Which cloud workers leave, and where others come instead. */
export interface MoveWish {
  /** Name in the definition. */
  readonly from: string
  /** `NAME` or `OWNER/NAME` of a cloud; undefined: wherever there is room. */
  readonly to: string | undefined
}

/** A cluster whose workers move. */
interface MovingCluster {
  readonly definition: ClusterDefinition
  readonly machines: readonly DeployedMachines[]
}

/** What a new deployment has to say so that workers move. */
export interface Move {
  /** Clouds of the cluster afterwards, as `onClouds` takes them. */
  readonly on: readonly string[]
  readonly counts: readonly CountWish[]
}

/** Where workers go that come and go by themselves. */
export interface Course {
  readonly leaving: LeavingClouds
  /** Where new ones start first. */
  readonly destination?: string
}

/** Services of which the cluster has one place only, in this cloud: they hold what cannot be had twice, and stay. */
export function stayingServices({ definition, machines }: MovingCluster, cloud: string): readonly string[] {
  const isHere = (name: string) => machines.some((one) => one.service === name && one.cloud === cloud && one.count > 0)
  return definition.services.filter(({ name, kind }) => kind === 'singleton' && isHere(name)).map(({ name }) => name)
}

/**
 * Clouds that workers leave after a move, and where they go. Without a queue, each cloud fills its own share: none comes first.
 *
 * @param before - those that they leave already
 * @throws {DeployError} unknown-cloud, last-cloud
 */
export function courseAfter(
  { clouds, services }: ClusterDefinition,
  before: Readonly<LeavingClouds>,
  { from, to }: MoveWish,
): Course {
  const destination = nameOf(clouds, to)
  if (destination !== undefined) requireCloud(clouds, destination)
  requireLeft(clouds, from, to)
  const leaving = [...new Set([...before, from])].filter((name) => name !== destination)
  if (!hasCloudLeft(clouds, leaving)) throw noCloudLeft(from)
  return destination === undefined || queueOwner(services) === undefined ? { leaving } : { leaving, destination }
}

/** Whether workers have anywhere to go when they leave these clouds. */
export function hasCloudLeft(clouds: readonly ClusterCloud[], leaving: Readonly<LeavingClouds>): boolean {
  return clouds.some((cloud) => isUsed(cloud) && !leaving.includes(cloud.name))
}

/** Clouds that workers of a queue leave once one is used again. @throws {DeployError} unknown-cloud */
export function leavingWithout(
  { clouds }: ClusterDefinition,
  before: Readonly<LeavingClouds>,
  to: string,
): LeavingClouds {
  const name = nameOf(clouds, to) ?? to
  requireCloud(clouds, name)
  return before.filter((one) => one !== name)
}

/**
 * The numbers with which workers move that people count.
 *
 * @param keepsFixed - the fixed services of the cloud stay as well, so it remains in the definition
 * @throws {DeployError} unknown-cloud, last-cloud
 */
export function planMove(cluster: MovingCluster, { from, to }: MoveWish, keepsFixed = false): Move {
  const { definition, machines } = cluster
  const { clouds, services } = definition
  requireLeft(clouds, from, to)
  const others = clouds.filter((cloud) => isUsed(cloud) && cloud.name !== from)
  const [heaviest] = others.toSorted((one, other) => (other.weight ?? 1) - (one.weight ?? 1))
  const isEmptied = !keepsFixed && stayingServices(cluster, from).length === 0
  const target = to ?? (isEmptied ? undefined : heaviest && referenceOf(heaviest))
  if (others.length === 0 && target === undefined) throw noCloudLeft(from)
  const stays = clouds.filter((cloud) => isUsed(cloud) && (cloud.name !== from || !isEmptied)).map(referenceOf)
  const on = [...new Set([...stays, ...(target === undefined ? [] : [target])])]
  const there = nameOf(clouds, target)
  if (there === undefined) return { on, counts: [] }
  const countIn = (service: string, cloud: string) =>
    machines.find((one) => one.service === service && one.cloud === cloud)?.count ?? 0
  const counts = services
    .filter(({ name, kind }) => kind === 'scalable' && countIn(name, from) > 0)
    .flatMap(({ name: service }) => [
      ...(isEmptied ? [] : [{ service, cloud: from, count: 0 }]),
      { service, cloud: there, count: countIn(service, there) + countIn(service, from) },
    ])
  return { on, counts }
}

function referenceOf({ name, cloud = name }: ClusterCloud): string {
  return cloud
}

/** In the definition; a cloud that it does not have gets its own name there. */
function nameOf(clouds: readonly ClusterCloud[], reference: string | undefined): string | undefined {
  const known = clouds.find((cloud) => referenceOf(cloud) === reference || cloud.name === reference)
  return known?.name ?? reference?.split('/').at(-1)
}

function requireLeft(clouds: readonly ClusterCloud[], from: string, to: string | undefined): void {
  requireCloud(clouds, from)
  if (nameOf(clouds, to) === from) throw noCloudLeft(from)
}

function requireCloud(clouds: readonly ClusterCloud[], name: string): void {
  const names = clouds.map((cloud) => cloud.name)
  if (names.includes(name)) return
  const hint = didYouMean(name, names) ?? `It has ${names.join(', ')}.`
  throw new DeployError('unknown-cloud', `The cluster has no cloud "${name}"`, { hint })
}

function noCloudLeft(from: string): DeployError {
  return new DeployError('last-cloud', `Without ${from}, the cluster has no cloud for its workers`, {
    hint: 'Name another one with --to.',
  })
}
