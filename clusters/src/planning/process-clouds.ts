import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import type { HomeInputs } from './plan-home.ts'
import type { PlanProblem } from './plan-problem.ts'
import type { ServiceSoftware } from './service-software.ts'

/** Refuses services that need packages in a cloud of the process driver, such as the demo's. */
export function findProcessCloudProblems(
  { clouds }: Pick<ClusterDefinition, 'clouds'>,
  software: ServiceSoftware,
  { machines, driverOf }: Pick<HomeInputs, 'machines' | 'driverOf'>,
): readonly PlanProblem[] {
  const names = clouds.filter((cloud) => driverOf(cloud) === 'process').map(({ name }) => name)
  const needed = machines
    .filter(({ cloud, flavor }) => names.includes(cloud) && flavor !== undefined)
    .flatMap(({ service }) => software.get(service) ?? [])
    .map(({ name }) => name)
  if (needed.length === 0) return []
  const message = `The machines in ${names.join(', ')} are only processes, and cannot install ${[...new Set(needed)].join(', ')}`
  return [{ severity: 'error', message, hint: 'Choose a cloud with real machines.' }]
}
