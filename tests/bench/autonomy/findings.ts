import type { BenchResult } from '../report.ts'
import { median } from '../statistics.ts'

/** What one part of a benchmark has found. */
export type Findings = Pick<BenchResult, 'rows' | 'targets' | 'notes'>

/** Several measurements of one time, the longest of which has a target. */
export function timeFindings(what: string, times: readonly number[], limit: number, unit: 's' | 'ms'): Findings {
  const longest = Math.max(...times)
  return {
    rows: [{ what: `${what}, ${unit}`, numbers: { times: times.length, median: median(times), longest } }],
    targets: [{ goal: `${what} ≤ ${limit} ${unit}`, measured: longest, isMet: longest <= limit }],
    notes: [],
  }
}

/** The findings of several parts as one. */
export function joinFindings(parts: readonly Findings[], ...notes: readonly string[]): Findings {
  return {
    rows: parts.flatMap(({ rows }) => rows),
    targets: parts.flatMap(({ targets }) => targets),
    notes: [...parts.flatMap((part) => part.notes), ...notes],
  }
}
