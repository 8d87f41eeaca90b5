type Defined<T> = { [K in keyof T]?: NonNullable<T[K]> }

/** The fields as JSON has them. */
export function withoutUndefined<T extends object>(fields: T): Defined<T> {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined)) as Defined<T>
}
