import { firstDayOf } from '@muster/clusters/costs/budget.ts'
import { userChangesOf } from '@muster/clusters/definition/user-changes.ts'
import { verifyStatements } from '@muster/clusters/deploy/read-cluster.ts'
import type { DeploymentPatch } from '@muster/clusters/deploy/revise-deployment.ts'
import type { AgentClient } from '@muster/clusters/operations/agent-client.ts'
import { dataLossOfChange } from '@muster/clusters/operations/data-loss.ts'
import { requestConsole } from '@muster/clusters/operations/read-console.ts'
import { clusterOverview } from '@muster/clusters/overview/cluster-overview.ts'
import { deploymentSteps, isNoOp } from '@muster/clusters/planning/deployment-steps.ts'
import { amendMachines, recomputeMachineCounts } from '@muster/clusters/revisions/amend-machines.ts'
import { networkStatus } from '@muster/clusters/status/network-status.ts'
import type { Amendment, ClusterView } from '@muster/protocol/wire/clusters/cluster-orders.ts'
import type { Deployment } from '@muster/protocol/wire/clusters/deployments.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { EXIT } from '@muster/runtime/lifecycle/exit.ts'
import { openOfflineClient } from '../../auth/owner-client.ts'
import type { CliDeps } from '../../deps.ts'
import { confirmDataLoss } from '../confirm-data-loss.ts'
import { stepLines } from '../format-deployment.ts'
import { type DeploymentSource, waitUntilReady } from '../watch-deployment.ts'
import type { ClusterControl } from './cluster-control.ts'
import type { OpenAgent } from './connect-agent.ts'

type MachinesChange = Extract<Amendment['change'], { readonly type: 'machines' }>

/**
 * Controls a cluster directly at one of its cloud agents, by signed orders. Changes are based on the view fetched when
 * connecting, and the agent rejects them if the cluster has changed since.
 */
export function createAgentControl(
  deps: CliDeps,
  { client, party, account, view }: OpenAgent,
  reference: string,
): ClusterControl {
  const { terminal, clock } = deps
  const { deployment, amendment: _amendment, hasUserChanges: _hasUserChanges, ...cluster } = view
  const { id, name, definition } = cluster
  const source = agentSource(client)
  const verified = async () => {
    const reader = await openOfflineClient(deps, account)
    const [, owner, named = name] = /^(?:(.+)\/)?(.+)$/.exec(reference === id ? name : reference) ?? []
    const shared = owner === undefined ? {} : { owner, isAdministered: true as const }
    return {
      ...(await verifyStatements(reader, { id, name: named, ...shared }, await client.signed())),
      client: reader,
    }
  }
  /** The agent could invent users, so those that an amendment repeats come from the signed one before it. */
  const userChangesIn = async ({ hasUserChanges }: ClusterView) => {
    const current = hasUserChanges === true ? (await verified()).deployment : undefined
    return userChangesOf(current?.signed.state.roster, current?.state.roster)
  }
  const amend = async (change: MachinesChange) => await client.amend(view, change, await userChangesIn(view))
  return {
    ...source,
    verified,
    login: async () => undefined,
    cluster,
    canRedeploy: false,
    findDeployment: async () => deployment,
    deployed: async () => ({ definition, deployment }),
    network: async () => networkStatus(definition, deployment),
    describe: async () => ({
      deployment,
      deleteDataAtEnd: deployment.deleteDataAtEnd === true,
      status: deployment.status,
    }),

    async overview() {
      const now = clock.now()
      const current = await source.deployment()
      const days = await client.costs(firstDayOf({ per: 'month' }, now))
      return clusterOverview({
        clusterId: id,
        name,
        definition,
        deployment: current,
        status: current.status,
        days,
        flavors: new Map(),
        users: undefined,
        viewer: undefined,
        now,
      })
    },

    async costs(since) {
      return { budget: deployment.state === 'running' ? definition.budget : undefined, days: await client.costs(since) }
    },

    console: (machine) =>
      requestConsole(party, deployment, client.console, { clusterId: id, machine, now: clock.now() }),

    async changeUsers(change) {
      const current = (await verified()).deployment
      const roster = change(current?.state.roster)
      if (userChangesOf(current?.state.roster, roster) !== undefined)
        await client.amend(view, toAmendment(deployment, {}), userChangesOf(current?.signed.state.roster, roster))
      return { roster, revision: deployment.revision }
    },

    async revise(patch) {
      return (await amend(toAmendment(deployment, patch(deployment)))).deployment
    },

    async resize({ counts = [] }, { isWaiting, notes, ...flags }) {
      const current = { definition, machines: deployment.machines }
      const desired = recomputeMachineCounts(current, counts)
      const steps = deploymentSteps(current, { definition, machines: amendMachines(current, desired) })
      terminal.note([...stepLines(terminal, steps), ...notes].join('\n'))
      const losses = dataLossOfChange(deployment, current, { definition, machines: amendMachines(current, desired) })
      const deleteData = await confirmDataLoss(deps, losses, flags)
      // Skip past events, so that only this change's progress is shown.
      await source.newEvents()
      const machines = desired.filter(({ count }) => count > 0)
      const changed = isNoOp(steps) ? view : await amend({ ...toAmendment(deployment, { deleteData }), machines })
      const result = { cluster: name, machines: changed.deployment.machines, steps }
      if (!isWaiting) {
        terminal.print(`Updating ${name}. Check progress with "muster cluster show ${name} --via".`)
        terminal.printJson({ ...result, isReady: false })
        return EXIT.done
      }
      return await waitUntilReady(deps, source, name, result)
    },

    async terminate(_forgottenClouds, deleteData) {
      const latest = await client.show()
      const { state, deleteData: earlier = [] } = latest.deployment
      const confirmed = [...(state === 'running' ? [] : earlier), ...deleteData]
      if (state !== 'running' && deleteData.length === 0) return
      // Nothing may keep a cluster from being deleted.
      const users = await userChangesIn(latest).catch(() => {
        terminal.warn('the changes to its users that were made with --via cannot be verified, and are dropped')
        return undefined
      })
      await client.amend(latest, { type: 'end', deleteData: confirmed }, users)
    },
  }
}

/** Polls a cloud agent for the deployment and for the events of all clouds. */
function agentSource(client: AgentClient): DeploymentSource {
  const after: Record<string, number> = {}
  return {
    deployment: async () => (await client.show()).deployment,
    async newEvents() {
      const entries = await client.events(after)
      for (const { cloud, number } of entries) after[cloud] = Math.max(after[cloud] ?? 0, number)
      return entries
    },
  }
}

/** An amendment carries the complete desired state, so fields that the patch omits are copied from the deployment. */
function toAmendment(deployment: Deployment, patch: DeploymentPatch): MachinesChange {
  const machines = deployment.machines.filter(({ count }) => count > 0)
  const { leaving = [], destination } = patch.leaving === undefined ? deployment : patch
  return {
    type: 'machines',
    machines: machines.map(({ service, cloud, count }) => ({ service, cloud, count })),
    drained: patch.drained ?? deployment.drained ?? [],
    isPaused: patch.isPaused ?? deployment.isPaused ?? false,
    leaving,
    ...withoutUndefined({
      destination,
      replaced: patch.replaced,
      stopped: patch.stopped ?? deployment.stopped,
      restarts: patch.restarts ?? deployment.restarts,
      toReplace: patch.toReplace ?? deployment.toReplace,
      // A confirmation covers one change only.
      deleteData: patch.deleteData ?? [],
    }),
  }
}
