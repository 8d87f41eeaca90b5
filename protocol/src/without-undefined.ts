type Defined<T> = { [K in keyof T]?: NonNullable<T[K]> }

/** Drops the fields whose value is undefined, as JSON does. */
export function withoutUndefined<T extends object>(fields: T): Defined<T> {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined)) as Defined<T>
}
