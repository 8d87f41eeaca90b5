/** Maximum number of names, matching the limit of a queue report. */
const MAX_NAMES = 20_000

/** Expands a Slurm hostlist such as `far,w[08-10,12]`, up to 20,000 names. */
export function decodeHostlist(text: string): readonly string[] {
  return namesOf(text).take(MAX_NAMES).toArray()
}

function* namesOf(text: string): Generator<string> {
  for (const [pattern] of text.matchAll(/(?:[^,[]|\[[^[\]]*\])+/g)) yield* expand(pattern)
}

function* expand(pattern: string): Generator<string> {
  const [, prefix = '', ranges, rest = ''] = /^([^[]*)\[([\d,-]+)\](.*)$/.exec(pattern) ?? []
  if (ranges === undefined) return yield pattern
  for (const range of ranges.split(',')) {
    const [first = '', last = first] = range.split('-')
    // Every range yields at least one name, so the limit bounds every loop.
    for (let step = 0; step === 0 || step <= Number(last) - Number(first); step += 1) {
      yield* expand(`${prefix}${String(Number(first) + step).padStart(first.length, '0')}${rest}`)
    }
  }
}
