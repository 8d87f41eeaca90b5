import { HOUR_MS } from '@muster/protocol/time/units.ts'

/** A value that holds until the next one; undefined where it is not known. */
export interface Step {
  /** Epoch milliseconds. */
  readonly at: number
  readonly value: number | undefined
}

/** Places values on the picture, in its own units. */
export interface Scale {
  x(at: number): number
  y(value: number): number
}

/** Path of a line in steps, as SVG has it; gaps stay empty. @param to - where the last value ends */
export function stepPath(steps: readonly Step[], to: number, { x, y }: Scale): string {
  const parts = steps.map(({ at, value }, index) => {
    if (value === undefined) return ''
    const end = x(steps[index + 1]?.at ?? to)
    const isJoined = index > 0 && steps[index - 1]?.value !== undefined
    return `${isJoined ? 'V' : `M${round(x(at))} `}${round(y(value))}H${round(end)}`
  })
  return parts.join('')
}

const LEAPS = [1, 2, 5, 10]
const MAX_TICKS = 4

/** A few round values from 0 up to at least `most`. @param isWhole - without fractions */
export function valueTicks(most: number, isWhole: boolean): readonly number[] {
  const rough = Math.max(most, isWhole ? 1 : 0.01) / MAX_TICKS
  const magnitude = 10 ** Math.floor(Math.log10(rough))
  const leap = (LEAPS.find((one) => one * magnitude >= rough) ?? 10) * magnitude
  const step = isWhole ? Math.max(1, leap) : leap
  const count = Math.ceil(Math.max(most, step) / step)
  return Array.from({ length: count + 1 }, (_, index) => Number((index * step).toPrecision(6)))
}

/** Round times of day between two moments, in the zone of the reader. */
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
