/** Values that an attacker substitutes for keys, because a random change would only make them invalid. */
export interface Substitutes {
  readonly peer: string
  readonly sealing: string
}

/** One altered copy of a value. `path` names the field that differs. */
export interface Alteration<T = unknown> {
  readonly path: string
  readonly value: T
}

/** Returns a copy of a JSON value for each of its fields, with that field altered. Text that is JSON is altered inside. */
export function alterations(value: unknown, substitutes: Substitutes): readonly Alteration[] {
  const one = (altered: unknown) => [{ path: '', value: altered }]
  if (typeof value === 'number') return one(value + 1)
  if (typeof value === 'boolean') return one(!value)
  if (typeof value === 'string') {
    if (value.startsWith('12D3Koo')) return one(substitutes.peer)
    if (value.startsWith('age1')) return one(substitutes.sealing)
    if (!/^[[{]["{]/.test(value)) return one(withOtherCharacter(value))
    return alterations(JSON.parse(value), substitutes).map((inner) => ({
      ...inner,
      value: JSON.stringify(inner.value),
    }))
  }
  if (value instanceof Uint8Array)
    return one(value.map((byte, index) => (index === value.length >> 1 ? byte ^ 1 : byte)))
  if (typeof value !== 'object' || value === null) return []
  return Object.entries(value).flatMap(([key, field]) =>
    alterations(field, substitutes).map((inner) => ({
      path: `.${key}${inner.path}`,
      value: Array.isArray(value) ? value.with(Number(key), inner.value) : { ...value, [key]: inner.value },
    })),
  )
}

/** Changes the last digit or letter, so that an ID, a hash or a time is usually still well formed. */
function withOtherCharacter(text: string): string {
  const altered = text.replace(/[0-9a-z](?=[^0-9a-z]*$)/, (last) => (last === '1' ? '2' : '1'))
  return altered === text ? `${text}1` : altered
}
