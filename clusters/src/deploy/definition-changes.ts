import { compareDefinitions, type DefinitionDifference } from '../definition/compare-definitions.ts'
import type { DeploymentDraft } from './deploy-cluster.ts'

/**
 * Diffs a draft against the last signed definition. The diff includes changes that affect no machine immediately, such
 * as limits, weights, budget and end time.
 */
export function definitionChanges({ current, definition }: DeploymentDraft): readonly DefinitionDifference[] {
  const before = current?.active?.definition
  if (before === undefined) return []
  // A removed cloud stays in the deployed definition with `max: 0` until the next deployment. Do not report it as
  // removed again.
  const clouds = before.clouds.filter(
    ({ name, max }) => max !== 0 || definition.clouds.some((cloud) => cloud.name === name),
  )
  return compareDefinitions({ ...before, clouds }, definition)
}
