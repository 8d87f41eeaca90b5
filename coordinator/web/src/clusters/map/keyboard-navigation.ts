import type { Box } from './map-model.ts'

/** Direction of an arrow key on the map. */
export type Direction = 'up' | 'down' | 'left' | 'right'

const KEYS: Readonly<Record<string, Direction>> = {
  ArrowUp: 'up',
  ArrowDown: 'down',
  ArrowLeft: 'left',
  ArrowRight: 'right',
}

/** Weight of off-axis distance. It makes navigation prefer the current row or column. */
const OFF_AXIS_WEIGHT = 3

/** Returns the direction of an arrow key, or undefined for other keys. */
export function directionOf(key: string): Direction | undefined {
  return KEYS[key]
}

/** Whether a box is interactive and can receive focus. */
export function isReachable(box: Box): boolean {
  return box.kind === 'member' || (box.kind === 'group' && box.fold !== 'none')
}

/**
 * Finds the nearest focusable box in the given direction.
 *
 * @returns its ID, or undefined if there is none
 */
export function nextBox(boxes: readonly Box[], fromId: string, direction: Direction): string | undefined {
  const from = boxes.find(({ id }) => id === fromId)
  if (from === undefined) return undefined
  const isVertical = direction === 'up' || direction === 'down'
  const sign = direction === 'up' || direction === 'left' ? -1 : 1
  const start = centerOf(from)
  let best: { readonly id: string; readonly cost: number } | undefined
  for (const box of boxes) {
    if (box.id === fromId || !isReachable(box)) continue
    const end = centerOf(box)
    const ahead = sign * (isVertical ? end.y - start.y : end.x - start.x)
    if (ahead < 1) continue
    const cost = ahead + OFF_AXIS_WEIGHT * Math.abs(isVertical ? end.x - start.x : end.y - start.y)
    if (best === undefined || cost < best.cost) best = { id: box.id, cost }
  }
  return best?.id
}

function centerOf({ x, y, width, height }: Box): { readonly x: number; readonly y: number } {
  return { x: x + width / 2, y: y + height / 2 }
}
