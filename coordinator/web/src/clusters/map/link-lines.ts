import { compareStrings } from '@muster/protocol/compare-strings.ts'
import type { ClusterMesh } from '@muster/protocol/wire/clusters/cluster-mesh.ts'
import type { Box, MapLink, Point } from './map-model.ts'
import { SIZES } from './map-model.ts'

/** Vertical distance in pixels from the coordinator to the horizontal line that leads to the clouds. */
const BUS = 28

/**
 * Computes the links between visible boxes. Links to members of a collapsed group attach to the group, and a connection
 * reported by both ends is drawn once.
 */
export function layOutLinks(mesh: Pick<ClusterMesh, 'members' | 'links'>, boxes: readonly Box[]): readonly MapLink[] {
  const drawn = new Map(boxes.map((box) => [box.id, box]))
  const members = new Map(mesh.members.map((member) => [member.peer, member]))
  const boxOf = (peer: string) => {
    const member = members.get(peer)
    return drawn.get(peer) ?? (member && drawn.get(`group:${member.cloud}/${member.service}`))
  }
  const found = new Map<string, MapLink>()
  for (const { from, to, isRelayed } of mesh.links) {
    const start = boxOf(from)
    const end = boxOf(to)
    // A group box represents its members only while it is collapsed.
    if (start === undefined || end === undefined || start === end || isTitle(start) || isTitle(end)) continue
    const id = `link:${[start.id, end.id].toSorted(compareStrings).join(' ')}`
    const known = found.get(id)
    const points = known?.points ?? lineBetween(start, end, boxes)
    const isWholly = isRelayed && (known?.isRelayed ?? true)
    found.set(id, { id, from: known?.from ?? start.id, to: known?.to ?? end.id, isRelayed: isWholly, points })
  }
  return [...found.values()]
}

function isTitle(box: Box): boolean {
  return box.kind === 'group' && box.fold !== 'folded'
}

/** Routes coordinator links alongside the clouds and between rows. Other links run straight from center to center. */
function lineBetween(one: Box, other: Box, boxes: readonly Box[]): readonly Point[] {
  if (isAbove(other)) return lineBetween(other, one, boxes)
  const cloud = boxes.find((box) => box.kind === 'cloud' && box.name === cloudOf(other))
  if (!isAbove(one) || cloud === undefined) return [middleOf(one), middleOf(other)]
  const start = { x: one.x + one.width / 2, y: one.y + one.height }
  const end = { x: other.x + SIZES.tileWidth / 2, y: other.y }
  const trunk = cloud.x - SIZES.trunk / 2
  const bus = start.y + BUS
  const row = end.y - SIZES.gap / 2
  return [start, { x: start.x, y: bus }, { x: trunk, y: bus }, { x: trunk, y: row }, { x: end.x, y: row }, end]
}

/** Whether this is a coordinator's box, which is drawn above the clouds. */
function isAbove(box: Box): boolean {
  return box.kind === 'member' && box.y === 0
}

function cloudOf(box: Box): string | undefined {
  if (box.kind === 'member') return box.member.cloud
  return box.kind === 'group' ? box.cloud : undefined
}

function middleOf({ x, y, width, height }: Box): Point {
  return { x: x + width / 2, y: y + height / 2 }
}
