import { TestRunner } from 'vitest'

// The same file runs on SQLite in another project, so it cannot declare these tags itself.
const { file } = TestRunner.getCurrentSuite()
file.tags = [...(file.tags ?? []), 'postgres', 'slow']
