import { flushCompileCache } from 'node:module'
import { beforeAll } from 'vitest'

// Node normally writes its compile cache only on exit. Flushing it now benefits the other workers, and the programs
// that tests start from source and then kill.
beforeAll(() => flushCompileCache())
