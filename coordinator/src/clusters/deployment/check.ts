import type { ClusterDefinition } from '@muster/protocol/wire/clusters.ts'
import type { ProblemItem } from '@muster/protocol/wire/common.ts'
import type { DeployedMachines } from '@muster/protocol/wire/deployments.ts'
import type { Static } from 'typebox'

type Problems = Static<typeof ProblemItem>[]

/**
 * What is wrong with the machines of a deployment, each at its place: names that the definition lacks, and services
 * named twice.
 */
export function findMachineProblems(machines: readonly DeployedMachines[], definition: ClusterDefinition): Problems {
  const services = new Set(definition.services.map(({ name }) => name))
  const clouds = new Map(definition.clouds.map((cloud) => [cloud.name, cloud.agents ?? []]))
  const seen = new Set<string>()
  return machines.flatMap(({ service, cloud, count }, index) => {
    const at = (field: string, detail: string) => [{ pointer: `/machines/${index}${field}`, detail }]
    const agents = clouds.get(cloud)
    if (!services.has(service)) return at('/service', 'is not a service of the definition')
    if (agents === undefined) return at('/cloud', 'is not a cloud of the definition')
    if (count > 0 && agents.length !== 1) return at('/cloud', 'needs exactly one agent in the definition')
    const place = `${service}/${cloud}`
    if (seen.has(place)) return at('', `${service} in ${cloud} is named twice`)
    seen.add(place)
    return []
  })
}

/** Places of a deployment with machines in clouds that the account has no agent for. @param usable - names of the others */
export function findForeignClouds(machines: readonly DeployedMachines[], usable: ReadonlySet<string>): Problems {
  return machines.flatMap(({ cloud, count }, index) =>
    count === 0 || usable.has(cloud)
      ? []
      : [{ pointer: `/machines/${index}/cloud`, detail: 'has an agent that serves none of your clouds' }],
  )
}
