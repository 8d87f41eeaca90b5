import { takeForeignChanges } from '@muster/cloud-agent/simulator/foreign-changes.ts'
import { afterEach, expect } from 'vitest'

// Every simulated and fake cloud also holds another owner's machines, ports and volumes.
afterEach(() => {
  expect(takeForeignChanges(), 'changes to the resources of another owner').toEqual([])
})
