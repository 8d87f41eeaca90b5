import { flushCompileCache } from 'node:module'
import { beforeAll } from 'vitest'
// Setup files run again for each test file, but what they import runs once.
import './fast-imports.ts'

// Node normally writes its compile cache only on exit. Flushing it now benefits the other workers, and the programs
// that tests start from source and then kill.
beforeAll(() => flushCompileCache())
