import { changeUsers } from '@muster/clusters/deploy/change-users.ts'
import {
  canReuseBundle,
  deletesDataAtEnd,
  draftDeployment,
  findDeployment,
  requireDeployable,
} from '@muster/clusters/deploy/deploy-cluster.ts'
import { rememberUsers } from '@muster/clusters/deploy/inherited-users.ts'
import { readCluster, runningDefinition } from '@muster/clusters/deploy/read-cluster.ts'
import {
  endDeployment,
  requireDeployed,
  reviseDeployment,
  withVerifiedState,
} from '@muster/clusters/deploy/revise-deployment.ts'
import { readConsole } from '@muster/clusters/operations/read-console.ts'
import { copyDefinition } from '@muster/clusters/sharing/copy-definition.ts'
import { networkStatus } from '@muster/clusters/status/network-status.ts'
import { contextNotices } from '@muster/contexts/market/notices.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import type { Cluster } from '@muster/protocol/wire/clusters/clusters.ts'
import { openOwnerClient, openReadingClient } from '../../auth/owner-client.ts'
import type { CliDeps } from '../../deps.ts'
import { readOrigin } from '../../sharing/origin.ts'
import { findOwnUser } from '../../ssh/own-user.ts'
import { deploy } from '../deploy.ts'
import { costLines, stepLines } from '../format-deployment.ts'
import { coordinatorSource } from '../watch-deployment.ts'
import type { ClusterControl } from './cluster-control.ts'

/** Controls a cluster through the coordinator's API. */
export function createCoordinatorControl(deps: CliDeps, api: ApiClient, cluster: Cluster): ClusterControl {
  const { terminal, clock, signal } = deps
  const { id, name } = cluster
  const call = { signal }
  const signing = () => ({ signal, now: clock.now() })
  const verify = async (force = false) =>
    await readCluster(await openReadingClient(deps, api), cluster, { signal, force })
  const deployed: ClusterControl['deployed'] = async () => {
    const deployment = await api.clusters.deployment(id, call)
    const { definition, state } = requireDeployed(await verify())
    return { definition, deployment: withVerifiedState(deployment, state) }
  }
  const login = async () => (await api.accounts.session(call)).account.login
  return {
    ...coordinatorSource(deps, api, id, 0),
    cluster,
    canRedeploy: true,
    findDeployment: () => findDeployment(api, id, call),
    deployed,
    overview: () => api.clusters.overview(id, call),

    login,

    async verified() {
      const client = await openReadingClient(deps, api)
      return { ...(await readCluster(client, cluster, call)), client }
    },

    changeUsers: async (change) => await changeUsers(await openOwnerClient(deps, api), cluster, change, signing()),

    async network() {
      const manual = await api.clusters.network(id, call)
      if (manual.members.length > 0 && (await findDeployment(api, id, call)) === undefined)
        return networkStatus(cluster.definition, undefined, manual)
      const { definition, deployment } = await deployed()
      return networkStatus(definition, deployment, manual)
    },

    async describe() {
      const origin = await readOrigin(deps, api.clusters, cluster)
      const notices = await contextNotices(api, copyDefinition(cluster), call)
      // Sharing a cluster shares only its definition, not its deployment.
      const isVisible = cluster.owner === undefined || cluster.isAdministered === true
      const deployment = isVisible ? await findDeployment(api, id, call) : undefined
      const { problem, active, deployment: signed } = deployment === undefined ? {} : await verify(true)
      const isRunning = active !== undefined && deployment?.state !== 'ended'
      const deployed = isRunning ? { version: active.signed.version, definition: active.definition } : undefined
      if (problem !== undefined) terminal.warn(`${printable(problem.message)}. ${problem.hint}`)
      const status = isVisible ? (deployment?.status ?? (await api.clusters.status(id, call))) : undefined
      const deleteDataAtEnd = signed && signed.state.deleteDataAtEnd === true
      const user = await findOwnUser(deps, login, signed?.state.roster?.users ?? [])
      return { user: user?.name, deployment, deployed, deleteDataAtEnd, status, origin, notices }
    },

    async costs(since) {
      const definition = runningDefinition(await verify(true))
      return { budget: definition?.budget, days: await api.clusters.costs(id, since, call) }
    },

    async console(machine) {
      return await readConsole(await openOwnerClient(deps, api), { clusterId: id, machine, now: clock.now(), signal })
    },

    revise: async (patch) => await reviseDeployment(await openOwnerClient(deps, api), cluster, patch, signing()),

    async resize(request, { isWaiting, notes, promptFor, deleteData, yes }) {
      const client = await openOwnerClient(deps, api)
      client.requireAdmitted()
      const draft = await draftDeployment(client, { name, owner: cluster.owner, ...request }, signing())
      terminal.note([...stepLines(terminal, draft.steps), ...notes, ...costLines(draft)].join('\n'))
      requireDeployable(draft)
      const prompt = promptFor(draft.steps)
      return await deploy(deps, client, draft, {
        prompt,
        isWaiting,
        deleteData,
        yes,
        deleteDataAtEnd: deletesDataAtEnd(draft),
        keepsBundle: canReuseBundle(draft),
      })
    },

    async terminate(forgottenClouds, deleteData) {
      const client = await openOwnerClient(deps, api)
      const { clouds } = await endDeployment(client, cluster, { ...signing(), forgotten: forgottenClouds, deleteData })
      for (const cloud of clouds) {
        if (cloud.isOnline || forgottenClouds.includes(cloud.name)) continue
        const remaining = formatCount(cloud.machines.length, 'machine')
        terminal.note(
          `The agent for ${cloud.name} is offline; ${remaining} may still be running there. If the agent is permanently gone, use --forget.`,
        )
      }
    },

    async deleteDefinition() {
      if ((await findDeployment(api, id, call)) !== undefined)
        await rememberUsers(await openReadingClient(deps, api), cluster, call)
      const { etag } = await api.clusters.get(id, call)
      await api.clusters.remove(id, etag, call)
    },
  }
}
