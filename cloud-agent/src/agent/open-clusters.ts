import {
  AGENT_PROTOCOL,
  CONTEXT_PROTOCOL,
  DEFINITION_PROTOCOL,
  KEEP_PROTOCOL,
  SCALING_PROTOCOL,
} from '@muster/mesh/node/program-requests.ts'
import { placeName } from '../cloud/place-name.ts'
import { clusterFolder } from '../clusters/cluster-node.ts'
import { type Clusters, createClusters } from '../clusters/clusters.ts'
import { createCopyDesk } from '../copies/copy-desk.ts'
import { mayJoin } from '../places/next-place.ts'
import { createHeadAnswers } from '../scaling/answer-head.ts'
import { scalingProgram } from '../scaling/scaling-program.ts'
import type { AgentDeps, AgentParts } from './agent-parts.ts'
import { createCoordinatorRelay } from './coordinator-relay.ts'

/** Takes part in the meshes of the clusters, and answers their members. @param partsOf - called later only */
export function openClusters(
  deps: AgentDeps,
  parts: Pick<AgentParts, 'changed' | 'events' | 'deployments' | 'coordinator' | 'keeper' | 'assignments'>,
  partsOf: () => AgentParts,
): Clusters {
  const { keys, enrollment } = deps
  const { changed, deployments, keeper, assignments, coordinator } = parts
  const copies = createCopyDesk({
    ...deps,
    events: parts.events,
    deploymentOf: (cluster) => deployments.all().get(cluster),
    folderOf: (cluster) => clusterFolder(deps, cluster),
  })
  const { announce } = deps.settings
  const relays = createCoordinatorRelay(coordinator, { peer: enrollment.agent.coordinator, announce })
  return createClusters({
    ...deps,
    identity: keys.identity,
    seed: keys.seed,
    coordinator: enrollment.agent.coordinator,
    coordinatorAddresses: coordinator.addresses,
    relays,
    openHost: () => deps.openHost(relays),
    mayJoin(cluster, slot, peer) {
      const place = keeper.ledger().places.get(placeName(cluster, slot))
      return place !== undefined && mayJoin(place, peer)
    },
    deployments: deployments.all,
    changed,
    onOpen(node) {
      const { programs, mesh } = node
      programs.serve(DEFINITION_PROTOCOL, async () =>
        new TextEncoder().encode(deployments.all().get(mesh.cluster)?.document),
      )
      programs.serve(CONTEXT_PROTOCOL, (request, peer, signal) =>
        assignments.answer(mesh.cluster, request, peer, signal),
      )
      programs.serve(KEEP_PROTOCOL, (request, peer, signal) => copies.answer(node, request, peer, signal))
      programs.serve(AGENT_PROTOCOL, (question, peer, signal) =>
        partsOf().desk.answerColleague(mesh.cluster, question, peer, signal),
      )
      programs.serve(SCALING_PROTOCOL, scalingProgram(createHeadAnswers(node, { ...partsOf(), ...deps })))
    },
    onMeshChange: () => changed.ring(),
  })
}
