import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import type { DeployedMachines } from '@muster/protocol/wire/clusters/deployments.ts'
import type { ProblemItem } from '@muster/protocol/wire/common.ts'
import type { Static } from 'typebox'

type Problems = Static<typeof ProblemItem>[]

/**
 * Validates a deployment's machines against the definition: finds unknown services and clouds, and duplicate entries.
 */
export function findMachineProblems(machines: readonly DeployedMachines[], definition: ClusterDefinition): Problems {
  const services = new Set(definition.services.map(({ name }) => name))
  const clouds = new Map(definition.clouds.map((cloud) => [cloud.name, cloud.agents ?? []]))
  const seen = new Set<string>()
  return machines.flatMap(({ service, cloud, count }, index) => {
    const at = (field: string, detail: string) => [{ pointer: `/machines/${index}${field}`, detail }]
    const agents = clouds.get(cloud)
    if (!services.has(service)) return at('/service', 'is not a service in the definition')
    if (agents === undefined) return at('/cloud', 'is not a cloud in the definition')
    if (count > 0 && agents.length !== 1) return at('/cloud', 'needs exactly one agent in the definition')
    const key = `${service}/${cloud}`
    if (seen.has(key)) return at('', `${service} in ${cloud} is listed twice`)
    seen.add(key)
    return []
  })
}

/**
 * Finds the entries that request machines in clouds that the account cannot use.
 *
 * @param usable - names of the clouds that it can use
 */
export function findForeignClouds(machines: readonly DeployedMachines[], usable: ReadonlySet<string>): Problems {
  return machines.flatMap(({ cloud, count }, index) =>
    count === 0 || usable.has(cloud)
      ? []
      : [{ pointer: `/machines/${index}/cloud`, detail: 'has an agent that does not serve any of your clouds' }],
  )
}
