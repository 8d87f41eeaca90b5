import 'vitest'

declare module 'vitest' {
  interface ProvidedContext {
    /** The store that this run tests. Absent in runs that do not choose one. */
    readonly store?: 'postgres'
    /** Folder with the socket of a PostgreSQL server for these tests; absent when none can be started here. */
    readonly postgresSocket?: string
  }
}
