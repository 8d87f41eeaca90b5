import { guestsOf } from '@muster/clusters/planning/cloud-guests.ts'
import { roomIn } from '@muster/clusters/planning/cloud-share.ts'
import { describePrice, describeRoom } from '@muster/clusters/planning/offer-words.ts'
import { withPeer } from '@muster/contexts/join/multiaddr.ts'
import { ApiError } from '@muster/protocol/api/api-error.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { allItems } from '@muster/protocol/api/paging.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import type { Cloud, StoredOffer } from '@muster/protocol/wire/cloud-agents.ts'
import type { Cluster } from '@muster/protocol/wire/clusters.ts'
import { referenceOf } from '@muster/protocol/wire/sharing.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { timeAgo } from '../age.ts'
import { findCloud, stateOfCloud } from '../cloud.ts'
import { guestTable } from '../cloud-guests.ts'
import type { CommandHost } from '../command-host.ts'
import { openServer } from '../server.ts'
import { formatFields, formatTable } from '../table.ts'
import type { CliWorld } from '../world.ts'

/** `muster cloud show` */
export function addCloudShow(parent: Command, host: CommandHost): void {
  const command = parent
    .command('show')
    .description('show the state of a cloud, what it offers, and which clusters use it')
    .argument('<cloud>', 'name or id')
  command.action((wanted: string) => host.run(command, (world) => show(world, wanted)))
}

async function show(world: CliWorld, wanted: string): Promise<ExitCode> {
  const api = await openServer(world)
  const cloud = await findCloud(world, api, wanted)
  const stored = await findOffer(api, cloud, world.signal)
  const clusters = await allItems((page) => api.clusters.list(page), { signal: world.signal })
  const users = clusters.filter((cluster) => uses(cluster, cloud)).map(({ name }) => name)
  const parts = [
    formatFields(world.terminal, fieldsOf(world, cloud, stored, users)),
    ...troubleOf(world, cloud),
    ...userTable(world, cloud),
    ...(stored === undefined ? [] : offerTables(world, stored)),
  ]
  world.terminal.print(parts.join('\n\n'))
  world.terminal.printJson({ cloud, ...stored, clusters: users })
  return EXIT.done
}

async function findOffer(api: ApiClient, { id }: Cloud, signal: AbortSignal): Promise<StoredOffer | undefined> {
  try {
    return await api.clouds.offer(id, { signal })
  } catch (error) {
    if (error instanceof ApiError && error.code === 'no-offer') return undefined
    throw error
  }
}

function uses({ definition }: Cluster, { peer }: Cloud): boolean {
  return definition.clouds.some(({ agents = [] }) => agents.some((agent) => agent.peer === peer))
}

function fieldsOf(
  world: CliWorld,
  cloud: Cloud,
  stored: StoredOffer | undefined,
  users: readonly string[],
): readonly (readonly [string, string | undefined])[] {
  const { report, seenAt } = cloud
  const account = report?.account
  return [
    ['name', referenceOf(cloud)],
    ['id', cloud.id],
    ['state', stateOfCloud(cloud)],
    ['last seen', seenAt === undefined ? 'never' : timeAgo(world, seenAt)],
    ['kind', report?.driver],
    ['account', account === undefined ? undefined : [account.id, account.region].filter(Boolean).join(', ')],
    ['agent', report?.program],
    ['addresses', addressesOf(cloud)],
    ['machines', report === undefined ? undefined : String(report.machines)],
    ['room left', stored === undefined ? undefined : describeRoom(roomIn(cloud, stored.offer.room))],
    ['clusters', users.join(', ') || 'none'],
  ]
}

/** As `--via` takes them. */
function addressesOf({ peer, report }: Cloud): string | undefined {
  if (peer === undefined) return undefined
  return report?.addresses.map((address) => withPeer(address, peer)).join(', ') || undefined
}

/** Who may use the cloud, as its agent says; for one of them, only the own line. */
function userTable({ terminal }: CliWorld, cloud: Cloud): readonly string[] {
  const guests = guestsOf(cloud, undefined)
  return guests.length === 0 ? [] : [guestTable(terminal, guests)]
}

/** In the words of the cloud or its agent, with the next step. */
function troubleOf(world: CliWorld, { report }: Cloud): readonly string[] {
  return (report?.trouble ?? []).map(({ code, message, hint, since }) => {
    const label = world.terminal.paint('yellow', 'trouble')
    const next = hint === undefined ? '' : `\n  next: ${printable(hint)}`
    return `${label}[${printable(code)}], ${timeAgo(world, since)}: ${printable(message)}${next}`
  })
}

function offerTables({ terminal }: CliWorld, { offer }: StoredOffer): readonly string[] {
  const flavors = offer.flavors.map(({ name, cpus, memoryMiB, diskGiB, price, tags }) => [
    name,
    ...[String(cpus), String(memoryMiB), diskGiB === undefined ? '' : String(diskGiB)],
    ...[price === undefined ? '' : describePrice(price), tags.join(', ')],
  ])
  const images = offer.images.map(({ id, name, tags }) => [
    name,
    id === offer.defaultImage ? 'yes' : '',
    tags.join(', '),
  ])
  return [
    formatTable(terminal, ['FLAVOR', 'CPUS', 'MEMORY MIB', 'DISK GIB', 'PRICE PER HOUR', 'TAGS'], flavors),
    formatTable(terminal, ['IMAGE', 'DEFAULT', 'TAGS'], images),
  ]
}
