import type { ClusterService } from '@muster/protocol/wire/clusters.ts'
import type { ClusterProblem } from './problems.ts'

/** Settings of workers that somebody starts for jobs. */
const FOR_JOBS = ['min', 'slotsPerVm', 'idleSeconds'] as const

/** What does not go together with `vacuum`, whose machines find out by themselves whether there is work. */
export function vacuumProblems(services: readonly ClusterService[]): readonly ClusterProblem[] {
  const owner = services.find(({ demand }) => demand !== undefined)
  const isAnyVacuum = services.some(({ vacuum }) => vacuum === true)
  return services.flatMap((service, index): readonly ClusterProblem[] => {
    if (service.kind !== 'scalable') return []
    const path = ['services', index]
    if (service.vacuum === true) return problemsOfVacuum(service, path, owner)
    if (service.fizzleSeconds !== undefined) {
      const message = 'Only a service with "vacuum: true" has "fizzleSeconds"'
      return [{ path: [...path, 'fizzleSeconds'], isKey: true, message }]
    }
    if (!isAnyVacuum) return []
    const message = 'Either all scalable services of a cluster have "vacuum: true", or none'
    return [{ path: [...path, 'name'], message, hint: 'Make a cluster of its own for the others.' }]
  })
}

function problemsOfVacuum(
  service: ClusterService,
  path: ClusterProblem['path'],
  owner: ClusterService | undefined,
): readonly ClusterProblem[] {
  const vacuum = { path: [...path, 'vacuum'], isKey: true } as const
  const found = FOR_JOBS.filter((field) => service[field] !== undefined).map((field): ClusterProblem => {
    const message = `A service with "vacuum: true" has no "${field}"`
    return { path: [...path, field], isKey: true, message, hint: 'Its machines end when they find no work.' }
  })
  if (owner !== undefined) {
    const message = `The queue of "${owner.name}" says how many workers there are already`
    found.push({ ...vacuum, message, hint: `Remove "vacuum" here, or "demand" at "${owner.name}".` })
  }
  if (service.max === undefined) {
    const message = 'A service with "vacuum: true" needs "max"'
    found.push({ ...vacuum, message, hint: 'For example max: 20, in all clouds together.' })
  }
  return found
}
