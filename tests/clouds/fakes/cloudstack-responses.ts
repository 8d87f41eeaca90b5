/** The parameters of a request, by lowercase name. */
export type Parameters = ReadonlyMap<string, string>

/** An error response. */
export class Refusal extends Error {
  readonly code: number

  constructor(code: number, message: string) {
    super(message)
    this.code = code
  }
}

/** CloudStack leaves out empty lists. */
export function listOf(key: string, rows: readonly object[], count = rows.length): object {
  return count === 0 ? {} : { count, [key]: rows }
}

/** Refuses a parameter that is none of the known IDs. */
export function needEntity(parameters: Parameters, name: string, known: readonly string[]): void {
  const value = parameters.get(name) ?? ''
  if (known.includes(value)) return
  const why = 'due to incorrect long value format, or entity does not exist or due to incorrect parameter annotation'
  throw new Refusal(
    431,
    `Unable to execute API command due to invalid value. Invalid parameter ${name} value=${value} ${why}`,
  )
}
