import { isEqualResource } from '../resources/equal-resource.ts'
import { addressOf, type Resource } from '../resources/resource.ts'

/** What one version of a context wants, and another does not. */
export interface PlanDifference {
  /** `added` only the second wants it · `removed` only the first does · `changed` both do, each in its way. */
  readonly change: 'added' | 'removed' | 'changed'
  /** As the second wants it; of what was removed, as the first did. */
  readonly resource: Resource
}

/**
 * Compares what two versions of a context want a machine to have: first what is new or different, in the order of the second plan,
 * then what is gone.
 */
export function comparePlans(first: readonly Resource[], second: readonly Resource[]): readonly PlanDifference[] {
  const before = new Map(first.map((resource) => [addressOf(resource), resource]))
  const differences: PlanDifference[] = []
  for (const resource of second) {
    const address = addressOf(resource)
    const former = before.get(address)
    before.delete(address)
    if (former === undefined) differences.push({ change: 'added', resource })
    else if (!isEqualResource(former, resource)) differences.push({ change: 'changed', resource })
  }
  return [...differences, ...[...before.values()].map((resource) => ({ change: 'removed' as const, resource }))]
}
