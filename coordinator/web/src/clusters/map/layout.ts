import { compareStrings } from '@muster/protocol/compare-strings.ts'
import type { ClusterMesh, MeshMember } from '@muster/protocol/wire/clusters/cluster-mesh.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import { bySlot } from '../members/member-list.ts'
import { layOutLinks } from './link-lines.ts'
import { type Box, type BoxContent, cloudWidth, type MapLayout, type PendingSlot, SIZES } from './map-model.ts'

/** A service with more members than this in one cloud is collapsed into a single box until it is expanded. */
export const COLLAPSE_ABOVE = 24

/** Input for the map layout. */
export interface MapInput {
  readonly mesh: Pick<ClusterMesh, 'members' | 'links' | 'awaited'>
  readonly definition: ClusterDefinition
  /** IDs of expanded groups. */
  readonly opened: ReadonlySet<string>
  /** Number of tile columns in a cloud. */
  readonly columns: number
  /** Maximum number of clouds in a row. */
  readonly cloudsPerRow: number
}

/**
 * Lays out a mesh with the coordinator on top and one box per cloud. Each cloud lists its services in definition order
 * and their members by slot. The layout is deterministic and stable: a member that joins, leaves or changes state does
 * not move other members unless its service needs another row.
 */
export function layOutMesh(input: MapInput): MapLayout {
  const { columns, cloudsPerRow } = input
  const names = cloudNames(input)
  const perRow = Math.max(1, Math.min(cloudsPerRow, names.length))
  const step = cloudWidth(columns) + SIZES.cloudGap
  const width = SIZES.trunk + perRow * step - SIZES.cloudGap
  const boxes: Box[] = coordinatorBoxes(input, width)
  let y = boxes.length === 0 ? 0 : SIZES.tileHeight + SIZES.coordinatorGap
  for (let start = 0; start < names.length; start += perRow) {
    const row = names.slice(start, start + perRow)
    const clouds = row.map((name, index) => layOutCloud(input, name, SIZES.trunk + index * step, y))
    boxes.push(...clouds.flat())
    y += Math.max(...clouds.map(([cloud]) => cloud?.height ?? 0)) + SIZES.cloudGap
  }
  return { boxes, links: layOutLinks(input.mesh, boxes), width, height: Math.max(SIZES.tileHeight, y - SIZES.cloudGap) }
}

function coordinatorBoxes({ mesh }: MapInput, width: number): Box[] {
  const own = mesh.members.filter(isCoordinator)
  const step = SIZES.coordinatorWidth + SIZES.gap
  const left = (width - own.length * step + SIZES.gap) / 2
  return own.map((member, index) => ({
    kind: 'member',
    id: member.peer,
    member,
    formerHolders: 0,
    x: left + index * step,
    y: 0,
    width: SIZES.coordinatorWidth,
    height: SIZES.tileHeight,
  }))
}

function isCoordinator(member: MeshMember): boolean {
  return member.isSelf || member.role === 'coordinator'
}

/** Returns the clouds in definition order, followed by any other clouds that still have members. */
function cloudNames({ mesh, definition }: MapInput): readonly string[] {
  const standing = [...mesh.members.filter((member) => !isCoordinator(member)), ...mesh.awaited]
  const others = standing.map(({ cloud }) => cloud).toSorted(compareStrings)
  return [...new Set([...definition.clouds.map(({ name }) => name), ...others])]
}

/** Returns the cloud's own box first, so that its contents are drawn on top of it. */
function layOutCloud(input: MapInput, cloud: string, x: number, y: number): readonly Box[] {
  const members = input.mesh.members.filter((member) => member.cloud === cloud && !isCoordinator(member))
  const inside: Box[] = []
  let bottom = y + SIZES.cloudTitle
  for (const service of serviceNames(input, cloud, members)) {
    const group = layOutGroup(input, { cloud, service, x: x + SIZES.padding, y: bottom })
    inside.push(...group.boxes)
    bottom = group.bottom + SIZES.groupGap
  }
  const height = bottom - y + (inside.length === 0 ? 0 : SIZES.padding - SIZES.groupGap)
  const width = cloudWidth(input.columns)
  return [{ kind: 'cloud', id: `cloud:${cloud}`, name: cloud, x, y, width, height }, ...inside]
}

/**
 * Returns the cloud agent, then services in definition order, then other services by name. Services without members are
 * omitted.
 */
function serviceNames(input: MapInput, cloud: string, members: readonly MeshMember[]): readonly string[] {
  const awaited = input.mesh.awaited.filter((position) => position.cloud === cloud)
  const present = new Set([...members, ...awaited].map(({ service }) => service))
  const agents = members.filter(({ role }) => role === 'cloud-agent').map(({ service }) => service)
  const defined = input.definition.services.toSorted((a, b) => rank(a.kind) - rank(b.kind)).map(({ name }) => name)
  const ordered = new Set([...agents, ...defined, ...[...present].toSorted(compareStrings)])
  return [...ordered].filter((service) => present.has(service))
}

/** Sorts fixed services before workers. */
function rank(kind: ClusterDefinition['services'][number]['kind']): number {
  return kind === 'scalable' ? 1 : 0
}

interface GroupPosition {
  readonly cloud: string
  readonly service: string
  readonly x: number
  readonly y: number
}

function layOutGroup(
  input: MapInput,
  position: GroupPosition,
): { readonly boxes: readonly Box[]; readonly bottom: number } {
  const { cloud, service, x, y } = position
  const isHere = (one: { readonly cloud: string; readonly service: string }) =>
    one.cloud === cloud && one.service === service
  const members = input.mesh.members.filter((member) => isHere(member) && !isCoordinator(member))
  const awaited = input.mesh.awaited.filter(isHere)
  const id = `group:${cloud}/${service}`
  const cells = gridCells(members, awaited)
  const isMany = cells.length > COLLAPSE_ABOVE
  const fold = isMany ? (input.opened.has(id) ? 'open' : 'folded') : 'none'
  const height = isMany ? SIZES.pile : SIZES.groupTitle
  const width = cloudWidth(input.columns) - 2 * SIZES.padding
  const connected = members.filter(({ connection }) => connection !== undefined).length
  const numbers = { members: members.length, connected, awaited: awaited.length }
  const title: Box = { kind: 'group', id, service, cloud, ...numbers, fold, x, y, width, height }
  if (fold === 'folded') return { boxes: [title], bottom: y + height }
  const top = y + height + (isMany ? SIZES.gap : 0)
  const tiles = cells.map(({ index, ...cell }): Box => {
    const column = index % input.columns
    const row = Math.floor(index / input.columns)
    const rect = {
      x: x + column * (SIZES.tileWidth + SIZES.gap),
      y: top + row * (SIZES.tileHeight + SIZES.gap),
      width: SIZES.tileWidth,
      height: SIZES.tileHeight,
    }
    return { ...cell, ...rect }
  })
  const rows = Math.floor(Math.max(...cells.map(({ index }) => index)) / input.columns) + 1
  return { boxes: [title, ...tiles], bottom: top + rows * (SIZES.tileHeight + SIZES.gap) - SIZES.gap }
}

/** One cell in a service's grid. */
type GridCell = Extract<BoxContent, { kind: 'member' | 'awaited' }> & {
  readonly id: string
  /** Zero-based position in the grid, in row-major order. */
  readonly index: number
}

/** Number of extra empty slots that a grid may show as gaps. Sparser services are drawn without gaps. */
const GAPS = 8

/**
 * Returns one cell per slot of a service in a cloud, showing the newest member or an awaited machine. A slot keeps its
 * cell as other members join and leave.
 */
function gridCells(members: readonly MeshMember[], awaited: readonly PendingSlot[]): readonly GridCell[] {
  const slots = new Map<number, MeshMember[]>()
  for (const member of members.toSorted(bySlot)) slots.set(member.slot, [...(slots.get(member.slot) ?? []), member])
  const contents = new Map<number, Extract<BoxContent, { kind: 'member' | 'awaited' }> & { id: string }>()
  for (const [slot, holders] of slots) {
    const [member, ...former] = holders
    if (member !== undefined)
      contents.set(slot, { kind: 'member', id: member.peer, member, formerHolders: former.length })
  }
  for (const awaitedSlot of awaited) {
    if (contents.has(awaitedSlot.slot)) continue
    const { cloud, service, slot } = awaitedSlot
    contents.set(slot, { kind: 'awaited', id: `awaited:${cloud}/${service}/${slot}`, slot: awaitedSlot })
  }
  const sorted = [...contents].toSorted(([a], [b]) => a - b)
  const highest = sorted.at(-1)?.[0] ?? 0
  const isDense = highest < 2 * sorted.length + GAPS
  return sorted.map(([slot, content], order) => ({ ...content, index: isDense ? slot : order }))
}
