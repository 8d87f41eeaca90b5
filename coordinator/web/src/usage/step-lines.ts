import { HOUR_MS } from '@muster/protocol/time/units.ts'

/** A value that applies until the next step, or undefined if unknown. */
export interface Step {
  /** Epoch milliseconds. */
  readonly at: number
  readonly value: number | undefined
}

/** Maps times and values to chart coordinates. */
export interface Scale {
  x(at: number): number
  y(value: number): number
}

/**
 * Builds the SVG path for a step line, leaving gaps for unknown values.
 *
 * @param to - end time of the last step
 */
export function stepPath(steps: readonly Step[], to: number, { x, y }: Scale): string {
  const parts = steps.map(({ at, value }, index) => {
    if (value === undefined) return ''
    const end = x(steps[index + 1]?.at ?? to)
    const isJoined = index > 0 && steps[index - 1]?.value !== undefined
    return `${isJoined ? 'V' : `M${round(x(at))} `}${round(y(value))}H${round(end)}`
  })
  return parts.join('')
}

const TICK_STEPS = [1, 2, 5, 10]
const MAX_TICKS = 4

/**
 * Returns a few round tick values from 0 to at least `max`.
 *
 * @param isInteger - use whole numbers only
 */
export function valueTicks(max: number, isInteger: boolean): readonly number[] {
  const rough = Math.max(max, isInteger ? 1 : 0.01) / MAX_TICKS
  const magnitude = 10 ** Math.floor(Math.log10(rough))
  const leap = (TICK_STEPS.find((one) => one * magnitude >= rough) ?? 10) * magnitude
  const step = isInteger ? Math.max(1, leap) : leap
  const count = Math.ceil(Math.max(max, step) / step)
  return Array.from({ length: count + 1 }, (_, index) => Number((index * step).toPrecision(6)))
}

/** Returns round tick times between two timestamps, in the browser's time zone. */
export function timeTicks(from: number, to: number): readonly number[] {
  const hours = (to - from) / HOUR_MS
  const stepMs = hours <= 1 ? HOUR_MS / 4 : hours <= 24 ? 6 * HOUR_MS : 24 * HOUR_MS
  const midnight = new Date(from).setHours(0, 0, 0, 0)
  const first = Math.ceil((from - midnight) / stepMs)
  const last = Math.floor((to - midnight) / stepMs)
  return Array.from({ length: last - first + 1 }, (_, index) => midnight + (first + index) * stepMs)
}

function round(value: number): number {
  return Math.round(value * 10) / 10
}
