import { ClusterLabel } from '@muster/protocol/wire/clusters.ts'
import { Value } from 'typebox/value'

/** What is wrong with a wished name of a cloud, which definitions of clusters name; undefined when it is fine. */
export function cloudNameProblem(name: string): string | undefined {
  if (name === '') return 'Enter a name.'
  if (name.length > 63) return 'A name has at most 63 characters.'
  return Value.Check(ClusterLabel, name)
    ? undefined
    : 'Use lower-case letters, digits and dashes, with no dash at either end.'
}
