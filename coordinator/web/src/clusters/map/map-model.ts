import type { ClusterMesh, MeshMember } from '@muster/protocol/wire/clusters/cluster-mesh.ts'

interface Rect {
  readonly x: number
  readonly y: number
  readonly width: number
  readonly height: number
}

/** A slot whose machine is authorized but has not joined yet. */
export type PendingSlot = ClusterMesh['awaited'][number]

/** Content of a box. IDs are stable for the lifetime of the item shown. */
export type BoxContent =
  | { readonly kind: 'cloud'; readonly name: string }
  | { readonly kind: 'member'; readonly member: MeshMember; readonly formerHolders: number }
  | { readonly kind: 'awaited'; readonly slot: PendingSlot }
  | {
      /** Heading for the members of one service in one cloud. */
      readonly kind: 'group'
      readonly service: string
      readonly cloud: string
      /** Number of members, including former ones. */
      readonly members: number
      readonly awaited: number
      /** Number of members connected to the coordinator. */
      readonly connected: number
      /** `none`: small group, always expanded. `folded`: members are hidden. `open`: expanded by the user. */
      readonly fold: 'none' | 'folded' | 'open'
    }

export type Box = Rect & BoxContent & { readonly id: string }

/** A point on the map. */
export interface Point {
  readonly x: number
  readonly y: number
}

/** A connection between two boxes. For a collapsed group, it stands for the connections of all its members. */
export interface MapLink {
  readonly id: string
  readonly from: string
  readonly to: string
  /** Whether all underlying connections are relayed. */
  readonly isRelayed: boolean
  /** Vertices of the line, including both ends. */
  readonly points: readonly Point[]
}

/** Positions of everything on the map. Boxes are in reading order: top to bottom, one cloud after another. */
export interface MapLayout {
  readonly boxes: readonly Box[]
  readonly links: readonly MapLink[]
  readonly width: number
  readonly height: number
}

/** Map dimensions, in pixels at zoom 1. */
export const SIZES = {
  tileWidth: 164,
  tileHeight: 54,
  gap: 12,
  padding: 16,
  cloudTitle: 40,
  groupTitle: 30,
  pile: 62,
  groupGap: 14,
  cloudGap: 36,
  /** Width of the gutter beside a cloud that coordinator links run through. */
  trunk: 16,
  coordinatorWidth: 220,
  coordinatorGap: 64,
} as const

/** Returns the width of a cloud with the given number of tile columns. */
export function cloudWidth(columns: number): number {
  return columns * SIZES.tileWidth + (columns - 1) * SIZES.gap + 2 * SIZES.padding
}
