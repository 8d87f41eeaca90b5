import type { BenchResult } from '../report.ts'
import { median } from '../statistics.ts'

/** The results of one part of a benchmark. */
export type Findings = Pick<BenchResult, 'rows' | 'targets' | 'notes'>

/** Summarizes repeated measurements of a duration. The limit applies to the longest. */
export function timeFindings(what: string, times: readonly number[], limit: number, unit: 's' | 'ms'): Findings {
  const longest = Math.max(...times)
  return {
    rows: [{ what: `${what}, ${unit}`, numbers: { times: times.length, median: median(times), longest } }],
    targets: [{ goal: `${what} ≤ ${limit} ${unit}`, measured: longest, isMet: longest <= limit }],
    notes: [],
  }
}

/** Merges the results of several parts. */
export function joinFindings(parts: readonly Findings[], ...notes: readonly string[]): Findings {
  return {
    rows: parts.flatMap(({ rows }) => rows),
    targets: parts.flatMap(({ targets }) => targets),
    notes: [...parts.flatMap((part) => part.notes), ...notes],
  }
}
