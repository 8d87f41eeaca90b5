import { ClusterLabel } from '@muster/protocol/wire/clusters/clusters.ts'
import { Value } from 'typebox/value'

/** Validates a cloud name as used in cluster definitions, and returns an error message, if any. */
export function cloudNameProblem(name: string): string | undefined {
  if (name === '') return 'Enter a name.'
  if (name.length > 63) return 'Name must be at most 63 characters long.'
  return Value.Check(ClusterLabel, name)
    ? undefined
    : 'Use lowercase letters, digits and dashes. Do not start or end with a dash.'
}
