import type { DeploymentStep, StepKind } from '@muster/clusters/planning/deployment-steps.ts'

const WORDS: Readonly<Record<StepKind, string>> = {
  add: 'new',
  keep: 'no change',
  replace: 'replaced',
  context: 'context updated in place',
  remove: 'deleted after draining',
}

/** One change in words: `2 worker in cern: new`. */
export function describeStep({ kind, service, cloud, count, change }: DeploymentStep): string {
  const why = change === undefined ? '' : ` (${change})`
  return `${count} ${service} in ${cloud}: ${WORDS[kind]}${why}`
}

/** Text of the button that carries a plan out. */
export function describeAction(steps: readonly DeploymentStep[], isRunning: boolean): string {
  const count = (kind: StepKind) =>
    steps.filter((step) => step.kind === kind).reduce((sum, step) => sum + step.count, 0)
  const [added, removed] = [count('add'), count('remove')]
  const isMore = count('replace') + count('context') > 0
  const machines = (number: number) => `${number} ${number === 1 ? 'machine' : 'machines'}`
  if (isMore || (added > 0 && removed > 0)) return 'Apply changes'
  if (added > 0) return `Launch ${machines(added)}`
  if (removed > 0) return `Terminate ${machines(removed)}`
  return isRunning ? 'Apply definition' : 'Deploy without machines'
}
