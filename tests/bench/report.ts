/** The results of one benchmark, for both the printed table and the JSON file. */
export interface BenchResult {
  readonly name: string
  readonly title: string
  readonly rows: readonly BenchRow[]
  readonly targets: readonly BenchTarget[]
  /** Method and limitations, printed below the table. */
  readonly notes: readonly string[]
}

/** A table row: a label, and numbers by column name. Column names include the unit. */
export interface BenchRow {
  readonly what: string
  readonly numbers: Readonly<Record<string, number>>
}

/** A target, and the value measured for it. */
export interface BenchTarget {
  readonly goal: string
  readonly measured: number
  readonly isMet: boolean
}

/** A benchmark and its prerequisites. */
export interface Benchmark {
  readonly name: string
  readonly title: string
  /** Set if the benchmark starts things that would outlive this process, and cleans them up when `signal` aborts. */
  readonly heedsSignal?: true
  /** Returns the reason why it cannot run on this machine, or undefined if it can. */
  missing(): string | undefined
  run(options: BenchOptions): Promise<BenchResult>
}

/** How much to measure. */
export interface BenchOptions {
  /** Stops a benchmark that sets `heedsSignal`. The benchmark returns its results so far. */
  readonly signal: AbortSignal
  /** Repetitions of the slow measurements. At least 10, except with `--quick`. */
  readonly runs: number
  /** Duration of benchmarks that observe an idle system. @default chosen by the benchmark */
  readonly minutes?: number
  /** Size of the cluster in `scale`. @default the size that the documentation states */
  readonly members?: number | undefined
  /** Delay of each boot in `up`. @default that of its model */
  readonly bootSeconds?: number | undefined
  /** Inclusive range of seeds to run. @default all */
  readonly seeds?: { readonly first: number; readonly last: number }
  report(line: string): void
}

/** Renders a result as text, columns aligned. */
export function renderResult(result: BenchResult): string {
  const columns = [...new Set(result.rows.flatMap(({ numbers }) => Object.keys(numbers)))]
  const cells = [
    ['', ...columns],
    ...result.rows.map(({ what, numbers }) => [what, ...columns.map((column) => renderNumber(numbers[column]))]),
  ]
  const widths = ['', ...columns].map((_, index) => Math.max(...cells.map((row) => row[index]?.length ?? 0)))
  const lines = cells.map((row) =>
    row
      .map((cell, index) => (index === 0 ? cell.padEnd(widths[0] ?? 0) : cell.padStart(widths[index] ?? 0)))
      .join('  '),
  )
  const targets = result.targets.map(
    ({ goal, measured, isMet }) => `target: ${goal}: ${renderNumber(measured)}, ${isMet ? 'met' : 'NOT MET'}`,
  )
  const notes = result.notes.map((note) => `note: ${note}`)
  return [result.title, '-'.repeat(result.title.length), ...lines, ...targets, ...notes, ''].join('\n')
}

function renderNumber(value: number | undefined): string {
  if (value === undefined) return ''
  if (Number.isInteger(value) || Math.abs(value) >= 1000) return value.toFixed(0)
  return value.toFixed(Math.abs(value) >= 10 ? 1 : 2)
}
