import { type Edge, type Node, Position } from '@xyflow/react'
import type { Box, MapLayout, Point } from './map-model.ts'

/** A box as a React Flow node. */
export type BoxNode = Node<{ readonly box: Box }, 'box'>

/** A link as a React Flow edge. */
export type LinkEdge = Edge<{ readonly points: readonly Point[]; readonly isRelayed: boolean }, 'line'>

/** Z-order: clouds are drawn below links, and all other boxes above them. */
const LAYERS = { cloud: 0, link: 1, chosenLink: 2, other: 3 } as const

/** Converts boxes to nodes. Sizes and handles are explicit, so React Flow does not have to measure before drawing. */
export function toNodes({ boxes }: MapLayout): BoxNode[] {
  return boxes.map((box) => {
    const { id, x, y, width, height } = box
    const middle = { x: width / 2, width: 1, height: 1 }
    return {
      id,
      type: 'box',
      position: { x, y },
      width,
      height,
      measured: { width, height },
      handles: [
        { type: 'source', position: Position.Bottom, y: height, ...middle },
        { type: 'target', position: Position.Top, y: 0, ...middle },
      ],
      zIndex: box.kind === 'cloud' ? LAYERS.cloud : LAYERS.other,
      data: { box },
      // The button inside the box receives keyboard focus instead.
      focusable: false,
      domAttributes: { 'aria-roledescription': undefined },
    }
  })
}

/**
 * Converts links to edges and highlights those of the selected box. Edges are hidden from screen readers because each
 * member describes its own connection.
 */
export function toEdges({ links }: MapLayout, chosenId: string | undefined): LinkEdge[] {
  return links.map(({ id, from, to, isRelayed, points }) => {
    const isChosen = chosenId !== undefined && (from === chosenId || to === chosenId)
    return {
      id,
      type: 'line',
      source: from,
      target: to,
      zIndex: isChosen ? LAYERS.chosenLink : LAYERS.link,
      focusable: false,
      selectable: false,
      className: isChosen ? 'mesh-link mesh-link-chosen' : 'mesh-link',
      data: { points, isRelayed },
      domAttributes: { 'aria-hidden': true },
    }
  })
}
