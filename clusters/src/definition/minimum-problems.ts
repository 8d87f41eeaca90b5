import type { ClusterDefinition } from '@muster/protocol/wire/clusters.ts'
import { queueOwner, scalableServices, serviceForJob } from '../autoscaler/scalable-services.ts'
import type { ClusterProblem } from './problems.ts'

/** Where the `min` of a cloud could never be kept. */
export function minimumProblems({ services, clouds }: ClusterDefinition): readonly ClusterProblem[] {
  if (clouds.every(({ min = 0 }) => min === 0)) return []
  const service = queueOwner(services) && serviceForJob(scalableServices(services), 1)
  const fixed = services.reduce((sum, { kind, count = 1 }) => sum + (kind === 'per-cloud' ? count : 0), 0)
  const all = clouds.reduce((sum, { min = 0 }) => sum + min, 0)
  return clouds.flatMap(({ min = 0, max = Number.POSITIVE_INFINITY }, index): readonly ClusterProblem[] => {
    const path = ['clouds', index, 'min']
    if (min === 0) return []
    if (service === undefined) {
      const message = 'Only workers that follow a queue have a "min" in a cloud'
      return [{ path, isKey: true, message, hint: 'Remove it, or write "demand" at the service that runs the queue.' }]
    }
    if (min + fixed > max) {
      const message = `This cloud would have ${min + fixed} machines, and may have at most ${max}`
      return [{ path, message, hint: 'Its fixed services count against its max, too.' }]
    }
    if (all <= service.max) return []
    const message = `The clouds want ${all} workers together, and "${service.name}" may have at most ${service.max}`
    return [{ path, message, hint: 'Lower their min, or raise its max.' }]
  })
}
