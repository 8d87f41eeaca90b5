import { flushCompileCache } from 'node:module'
import { beforeAll } from 'vitest'

// Node writes what it has compiled only when it ends. Written at once, it serves the other workers, and the programs that
// tests start from their sources and kill.
beforeAll(() => flushCompileCache())
