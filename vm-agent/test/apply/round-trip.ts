import type { Resource } from '@muster/contexts/resources/resource.ts'
import { expect } from 'vitest'
import { applyResources, depsFor, previewResources } from './apply-fixture.ts'
import { snapshot } from './tree-fixture.ts'

/** Applies, checks that a second plan is empty, rolls back, and checks that the tree is restored. */
export async function roundTrip(root: string, resources: readonly Resource[], inspect: () => void = () => undefined) {
  const deps = depsFor(root)
  const before = snapshot(root, { withTimes: true })
  const preview = await previewResources(deps, resources)
  expect(snapshot(root, { withTimes: true })).toEqual(before)
  const applied = await applyResources(deps, resources)
  expect(applied.actions).toEqual(preview.actions)
  inspect()
  const again = await applyResources(depsFor(root), resources)
  expect(again.actions.every((action) => action === 'none')).toBe(true)
  expect(await applied.transaction.rollback()).toEqual({ problems: [], irreversible: [] })
  expect(snapshot(root, { withTimes: true })).toEqual(before)
  return applied
}
