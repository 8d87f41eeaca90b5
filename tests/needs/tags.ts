import type { TestTagDefinition } from 'vitest/config'
import { type Need, REQUIREMENTS, RIGS } from './catalog.ts'
import { expandNeeds, findMissing } from './missing.ts'

/** A need, or `slow` for a test that `npm test` runs only on request. */
export type Tag = Need | 'slow'

declare module 'vitest' {
  interface TestTags {
    readonly tags: Tag
  }
}

/** Defines a vitest tag for each need. A tag whose need is not met on this machine skips its tests. */
export function defineTags(): TestTagDefinition[] {
  const needs = Object.keys({ ...REQUIREMENTS, ...RIGS }) as Need[]
  const missing = findMissing(needs)
  // `skip: false` would override the test's other tags.
  const define = (name: Need) =>
    expandNeeds([name]).some((need) => missing.includes(need)) ? { name, skip: true } : { name }
  return [...needs.map(define), { name: 'slow' }]
}
