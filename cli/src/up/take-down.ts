import { join } from 'node:path'
import { clusterTag } from '@muster/clouds/cloud/instance-name.ts'
import { formatVolumeCost } from '@muster/clusters/costs/volume-costs.ts'
import { findDeployment } from '@muster/clusters/deploy/deploy-cluster.ts'
import { listGatewayRecords, readGatewayRecord, removeGatewayRecord } from '@muster/gateway/access/gateway-records.ts'
import { LOCAL } from '@muster/gateway/local/layout.ts'
import { findProcess, stopProcess } from '@muster/gateway/local/processes.ts'
import { allItems } from '@muster/protocol/api/paging.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { removeSshFiles, sshFilesOf } from '@muster/runtime/workstation/ssh-config.ts'
import { inConfirmedSession } from '../auth/confirmed-session.ts'
import { removeSignIn } from '../auth/credentials.ts'
import { type Coordinator, probeCoordinator } from '../auth/probe-coordinator.ts'
import { CliError, isAbort } from '../cli-error.ts'
import type { DataFlags } from '../clusters/confirm-data-loss.ts'
import { deleteCluster } from '../clusters/delete-cluster.ts'
import type { CliDeps } from '../deps.ts'
import { entryOf, loadUpState, type UpState, updateUpState, withUpLock } from '../files/up-state.ts'
import { asStep, startSteps } from '../steps.ts'
import { findAccounts } from './accounts.ts'
import {
  type Candidate,
  findStayingGateways,
  type KnownCluster,
  requireClusterInTags,
  selectClusters,
} from './down-scope.ts'
import { hasRemovable, inventoryOf, listInventories } from './inventory.ts'
import { describeVolumes, type KeptVolume } from './kept-volumes.ts'
import type { OpenAccount } from './open-account.ts'
import { cancelRemainingJobs, describeRemainingJobs } from './remaining-jobs.ts'
import { formatRemovable, removeGateway } from './remove-gateway.ts'
import { type AccountFlags, type GatewayTarget, openOwnGateway } from './targets.ts'

/** The options of `muster down`. */
export interface DownFlags extends AccountFlags, DataFlags {
  readonly all?: boolean
}

interface OpenGateway extends Candidate {
  readonly account: OpenAccount
}

/** `muster down`: deletes a cluster, and the gateways that nothing else uses. @throws {CliError}; {CloudError} */
export async function takeDown(deps: CliDeps, name: string | undefined, flags: DownFlags): Promise<ExitCode> {
  return await withUpLock(deps, () => planAndRemove(deps, name, flags)).catch((error: unknown) => {
    if (isAbort(error)) deps.terminal.note('What is left may still cost money. Run "muster down" again to finish.')
    throw error
  })
}

async function planAndRemove(deps: CliDeps, name: string | undefined, flags: DownFlags): Promise<ExitCode> {
  const { terminal } = deps
  const state = await loadUpState(deps)
  const coordinator = await probeCoordinator(deps)
  const own = await listOwnClouds(deps, state)
  const clusters = await listClusters(deps, state, coordinator, own)
  const onlyCloud = flags.cloud !== undefined && own.has(flags.cloud) ? flags.cloud : undefined
  const deleted = selectClusters(clusters, { name, all: flags.all, cloud: onlyCloud })
  const isLast = onlyCloud === undefined && clusters.every((one) => !one.isFromUp || deleted.includes(one))
  const gateways = await openGateways(deps, state, own, { deleted, isLast }, flags)
  if (name !== undefined && deleted.length === 0) requireClusterInTags(name, gateways)
  const staying =
    flags.all === true && isLast
      ? new Map<string, string>()
      : findStayingGateways(gateways, {
          clusters: clusters.filter((one) => !deleted.includes(one)),
          gateways: [...own.keys()].filter((cloud) => !gateways.some((one) => one.cloud === cloud)),
          deletedTags:
            coordinator.state === 'ready'
              ? deleted.flatMap(({ id }) => (id === undefined ? [] : clusterTag(id)))
              : undefined,
        })
  const removed = gateways.filter(({ cloud }) => !staying.has(cloud))
  requireAgents(coordinator, gateways, staying, deleted)
  const stored = deleted.filter(({ id }) => id !== undefined)
  const hasWork = stored.length > 0 || removed.some(({ inventory }) => hasRemovable(inventory))
  if (hasWork) await confirm(deps, coordinator, { stored, removed, staying }, flags)
  const step = startSteps(deps)
  for (const cluster of stored) await deleteThroughAgents(deps, coordinator, cluster, removed, flags, step)
  const kept = await removeGateways(deps, coordinator, removed, step)
  for (const { account, inventory } of gateways.filter(({ cloud }) => staying.has(cloud))) {
    const { volumes } = inventoryOf(await listInventories(deps, account), inventory.gateway)
    const detached = volumes.filter(({ attachments }) => attachments.length === 0)
    kept.push(...(await describeVolumes(deps, account, inventory.gateway, detached)))
  }
  await forgetClusters(
    deps,
    deleted.map((one) => one.name),
  )
  const clouds = removed.map(({ cloud }) => cloud)
  const lines = [
    ...stored.map((one) => `Deleted the cluster ${one.name}.`),
    ...clouds.map(
      (cloud) =>
        `${cloud} confirms that everything "muster up" created is gone${kept.some((one) => one.cloud === cloud) ? ', except the volumes' : ''}.`,
    ),
    ...Array.from(staying, ([cloud, reason]) => `The gateway in ${cloud} stays, because ${reason}.`),
    ...(stored.length + gateways.length === 0 ? ['There is nothing to remove.'] : []),
    ...formatKept(kept),
  ]
  terminal.print(lines.map((line) => printable(line)).join('\n'))
  if (own.size === 0 && hasWork && stored.length === 0) await noteUnsearchedClouds(deps, clouds)
  terminal.printJson({
    clusters: deleted.map((one) => one.name),
    removedGateways: clouds,
    keptGateways: Object.fromEntries(staying),
    keptVolumes: kept,
  })
  return EXIT.done
}

/** One cloud's tags do not show whether a cluster also ran in another, where it would go on costing money. */
async function noteUnsearchedClouds(deps: CliDeps, searched: readonly string[]): Promise<void> {
  const others = (await findAccounts(deps)).accounts.map(({ cloud }) => cloud).filter((one) => !searched.includes(one))
  if (others.length > 0)
    deps.terminal.note(
      `Not searched: ${others.join(', ')}. If you had a gateway there, run "muster down --cloud NAME".`,
    )
}

/** Removes the gateways of a failed `up`, except those that have machines by now, or that others depend on. */
export async function removeUnusedGateways(deps: CliDeps, targets: readonly GatewayTarget[]): Promise<void> {
  const gateways: OpenGateway[] = []
  for (const { cloud, account, choices } of targets) {
    const inventory = inventoryOf(await listInventories(deps, account), choices.gateway)
    gateways.push({ cloud, account, inventory, hasCoordinator: choices.hasCoordinator })
  }
  const own = await listOwnClouds(deps, await loadUpState(deps))
  const others = [...own.keys()].filter((cloud) => !gateways.some((one) => one.cloud === cloud))
  const staying = findStayingGateways(gateways, { clusters: [], gateways: others, deletedTags: [] })
  for (const [cloud, reason] of staying) deps.terminal.note(`The gateway in ${cloud} stays, because ${reason}.`)
  const removed = gateways.filter(({ cloud }) => !staying.has(cloud))
  const kept = await removeGateways(deps, await probeCoordinator(deps), removed, startSteps(deps))
  for (const line of [...removed.map(({ cloud }) => `Removed the gateway in ${cloud}.`), ...formatKept(kept)])
    deps.terminal.note(printable(line))
}

async function listClusters(
  deps: CliDeps,
  state: UpState,
  coordinator: Coordinator,
  own: ReadonlyMap<string, boolean>,
): Promise<readonly KnownCluster[]> {
  const clusters = new Map<string, KnownCluster>(
    Object.entries(state.clusters).map(([name, { clouds }]) => [name, { name, clouds, isFromUp: true }]),
  )
  if (coordinator.state !== 'ready') return [...clusters.values()]
  const call = { signal: deps.signal }
  const { api } = coordinator
  for (const { id, name, owner } of await allItems((page) => api.clusters.list(page), call)) {
    if (owner !== undefined) continue
    const deployment = await findDeployment(api, id, call)
    const isRunning = deployment !== undefined && deployment.state !== 'ended'
    if (!isRunning && !clusters.has(name)) continue
    const { definition } = (await api.clusters.get(id, call)).value
    const clouds = definition.clouds.map((one) => one.cloud ?? one.name)
    const isFromUp = clusters.has(name) || clouds.some((cloud) => own.has(cloud))
    clusters.set(name, { name, id, isRunning, isFromUp, clouds })
  }
  return [...clusters.values()]
}

/** The clouds in which this computer knows of a gateway, and whether that runs the coordinator. */
async function listOwnClouds(deps: CliDeps, { clouds }: UpState): Promise<ReadonlyMap<string, boolean>> {
  return new Map([
    ...Object.entries(clouds).flatMap(([cloud, { isUp, hasCoordinator }]) =>
      isUp ? [[cloud, hasCoordinator] as const] : [],
    ),
    ...(await listGatewayRecords(deps)).map(({ cloudName, hasCoordinator }) => [cloudName, hasCoordinator] as const),
  ])
}

/** Opens the gateways of the deleted clusters, or all with the last cluster. Without any state, the tags decide. */
async function openGateways(
  deps: CliDeps,
  state: UpState,
  own: ReadonlyMap<string, boolean>,
  { deleted, isLast }: { readonly deleted: readonly KnownCluster[]; readonly isLast: boolean },
  flags: DownFlags,
): Promise<readonly OpenGateway[]> {
  const used = deleted.flatMap(({ name, clouds }) => [...clouds, ...(entryOf(state.clusters, name)?.clouds ?? [])])
  const known = [...own.keys()].filter((cloud) => isLast || used.includes(cloud))
  const isNamed = (flags.cloud ?? flags.credentials ?? flags.gateway ?? flags.set) !== undefined
  const requests: AccountFlags[] = isNamed ? [flags] : []
  requests.push(...known.map((cloud) => ({ cloud })))
  if (requests.length === 0 && deleted.every(({ id }) => id === undefined)) {
    const earlier = Object.keys(state.clouds)
    requests.push(...(earlier.length === 0 ? [{}] : earlier.map((cloud) => ({ cloud }))))
  }
  const gateways: OpenGateway[] = []
  const opened = new Set<string | undefined>()
  for (const request of requests) {
    if (opened.has(request.cloud)) continue
    const { account, inventory } = await openOwnGateway(deps, state, request)
    const { cloud } = account
    opened.add(cloud)
    if (inventory !== undefined) gateways.push({ cloud, account, inventory, hasCoordinator: own.get(cloud) === true })
  }
  return gateways
}

/** A gateway that stays would replace machines that are deleted behind its back. @throws {CliError} agent-silent */
function requireAgents(
  coordinator: Coordinator,
  gateways: readonly OpenGateway[],
  staying: ReadonlyMap<string, string>,
  deleted: readonly KnownCluster[],
): void {
  if (coordinator.state === 'ready') return
  const blocked = gateways.find(({ cloud, inventory }) => staying.has(cloud) && inventory.machines.length > 0)
  const [foreign] = deleted
    .flatMap(({ clouds }) => clouds)
    .filter((cloud) => !gateways.some((one) => one.cloud === cloud))
  if (blocked === undefined && (foreign === undefined || coordinator.state === 'none')) return
  const reason =
    blocked === undefined
      ? `the machines in ${foreign} can only be deleted through it`
      : `the gateway in ${blocked.cloud} has to stay: ${staying.get(blocked.cloud)}`
  throw new CliError('agent-silent', `The coordinator is unreachable, and ${reason}`, {
    hint:
      blocked === undefined
        ? 'Try again later.'
        : 'Repair it with "muster up", or remove all clusters with "muster down --all".',
  })
}

async function confirm(
  deps: CliDeps,
  coordinator: Coordinator,
  {
    stored,
    removed,
    staying,
  }: {
    readonly stored: readonly KnownCluster[]
    readonly removed: readonly OpenGateway[]
    readonly staying: ReadonlyMap<string, string>
  },
  { yes, deleteData }: DownFlags,
): Promise<void> {
  const { terminal, signal } = deps
  const volumes = await Promise.all(
    removed.map(({ account, inventory }) => describeVolumes(deps, account, inventory.gateway, inventory.volumes)),
  )
  const clusters: string[] = []
  for (const { name, isRunning } of stored) {
    const jobs = isRunning === true ? await describeRemainingJobs(deps, name) : []
    clusters.push(`  the cluster ${name}`, ...(jobs ?? ['with any jobs that it has']).map((line) => `    ${line}`))
  }
  const lines = [
    'This removes:',
    ...clusters,
    ...removed.flatMap(({ cloud, inventory }) => formatRemovable(inventory).map((what) => `  ${cloud}: ${what}`)),
    ...(staying.size + volumes.flat().length === 0 ? [] : ['This stays:']),
    ...volumes
      .flat()
      .map(({ cloud, name, sizeGiB }) => `  ${cloud}: the volume ${name} (${sizeGiB} GiB), with your files`),
    ...Array.from(staying, ([cloud, reason]) => `  ${cloud}: the gateway, because ${reason}`),
  ]
  terminal.note(lines.map((line) => printable(line)).join('\n'))
  const losses = deleteData === true ? [] : await findLosses(deps, coordinator, removed)
  const message = `This destroys ${losses.join(', and ')}`
  if (losses.length > 0 && (yes === true || !terminal.isInteractive))
    throw new CliError('usage', message, {
      hint: 'Nothing was changed. Copy what you still need, then add --delete-data.',
    })
  const prompt = losses.length === 0 ? 'Remove it?' : `${message}. Remove it anyway?`
  if (yes !== true && !(await terminal.confirm(prompt, signal))) throw new CliError('declined', 'Nothing was changed')
}

/** Finds data that is on no volume that stays. With a coordinator, deleting the cluster asks about its machines. */
async function findLosses(
  deps: CliDeps,
  coordinator: Coordinator,
  removed: readonly OpenGateway[],
): Promise<readonly string[]> {
  if (coordinator.state !== 'ready') {
    const hasVolumes = removed.some(({ inventory }) => inventory.volumes.length > 0)
    const count = removed.reduce((sum, { inventory }) => sum + inventory.machines.length, 0)
    return hasVolumes || count === 0
      ? []
      : [`the files on ${formatCount(count, 'machine')}, because no volume keeps them`]
  }
  if (!removed.some(({ hasCoordinator }) => hasCoordinator)) return []
  const call = { signal: deps.signal }
  const contexts = (await allItems((page) => coordinator.api.contexts.list(page), call)).filter(
    ({ owner }) => owner === undefined,
  )
  const machines = await allItems((page) => coordinator.api.machines.list(page), call)
  return [
    ...(contexts.length === 0
      ? []
      : [`${formatCount(contexts.length, 'context')} that you saved on the gateway's coordinator`]),
    ...(machines.length === 0 ? [] : [`the pairing of ${formatCount(machines.length, 'machine')}`]),
  ]
}

/** The agents drain and shut down the machines. Those of an offline gateway are deleted by their tags afterwards. */
async function deleteThroughAgents(
  deps: CliDeps,
  coordinator: Coordinator,
  { name, id = '', isRunning }: KnownCluster,
  removed: readonly OpenGateway[],
  { yes, deleteData }: DownFlags,
  step: (text: string) => void,
): Promise<void> {
  if (coordinator.state !== 'ready') return
  step(`Deleting the cluster ${name}`)
  const deployment = isRunning === true ? await findDeployment(coordinator.api, id, { signal: deps.signal }) : undefined
  const stopped = await Promise.all(removed.map(async (one) => ((await isGatewayRunning(deps, one)) ? [] : one.cloud)))
  const isLost = (cloud: string, isOnline: boolean) =>
    isOnline ? stopped.flat().includes(cloud) : removed.some((one) => one.cloud === cloud)
  const forget = (deployment?.clouds ?? []).filter((one) => isLost(one.name, one.isOnline)).map((one) => one.name)
  const onConfirmed = () => cancelRemainingJobs(deps, name)
  await deleteCluster(asStep(deps), name, { forget, yes, deleteData, step: { onConfirmed } })
}

async function isGatewayRunning(deps: CliDeps, { account, inventory }: OpenGateway): Promise<boolean> {
  if (account.isLocal) return (await findProcess(deps, 'muster-cloud-agent')) !== undefined
  return inventory.instances.some(({ state }) => state === 'running')
}

/** The gateway with the coordinator goes last. @returns the volumes that are kept */
async function removeGateways(
  deps: CliDeps,
  coordinator: Coordinator,
  gateways: readonly OpenGateway[],
  step: (text: string) => void,
) {
  const kept: KeptVolume[] = []
  const remove = async ({ cloud, account, inventory: { gateway } }: OpenGateway) => {
    // The agent would replace the machines.
    if (account.isLocal) await stopProcess(deps, 'muster-cloud-agent')
    const volumes = await removeGateway(deps, account, gateway, (text) => step(`${cloud}: ${text}`))
    const record = await readGatewayRecord(deps, gateway)
    if (record?.hasCoordinator === true && record.server !== undefined)
      await removeSignIn(deps.environment.configFolder, record.server)
    else if (!gateways.some(({ hasCoordinator }) => hasCoordinator)) await removeCloud(deps, coordinator, cloud)
    await removeGatewayRecord(deps, gateway)
    await updateUpState(deps, (state) => {
      const clouds = Object.entries(state.clouds).map(([name, one]) => [
        name,
        one.gateway === gateway ? { ...one, isUp: false } : one,
      ])
      return { ...state, clouds: Object.fromEntries(clouds) }
    })
    kept.push(...(await describeVolumes(deps, account, gateway, volumes)))
  }
  for (const gateway of gateways.toSorted((left, right) => Number(left.hasCoordinator) - Number(right.hasCoordinator)))
    await remove(gateway)
  return kept
}

/** Removing a cloud needs a password on most coordinators. It costs nothing, so a failure is only reported. */
async function removeCloud(deps: CliDeps, coordinator: Coordinator, name: string): Promise<void> {
  if (coordinator.state !== 'ready') return
  const call = { signal: deps.signal }
  const note = () =>
    deps.terminal.note(`The coordinator still lists ${name}. To remove it, run "muster cloud remove ${name}".`)
  try {
    const cloud = (await coordinator.api.clouds.list({ name, ...call })).items.find(({ owner }) => owner === undefined)
    if (cloud === undefined) return
    const isOnGateway = (await listGatewayRecords(deps)).some(
      ({ hasCoordinator, server }) => hasCoordinator && server === coordinator.server,
    )
    if (!isOnGateway) return note()
    await inConfirmedSession(deps, {}, `remove the cloud ${name}`, ({ clouds }) => clouds.remove(cloud.id, call))
  } catch (error) {
    if (!(error instanceof CodedError)) throw error
    note()
  }
}

async function forgetClusters(deps: CliDeps, names: readonly string[]): Promise<void> {
  for (const name of names) await removeSshFiles(sshFilesOf(join(deps.environment.home, '.ssh', 'config'), name))
  await updateUpState(deps, (state) => ({
    ...state,
    clusters: Object.fromEntries(Object.entries(state.clusters).filter(([name]) => !names.includes(name))),
  }))
}

function formatKept(volumes: readonly KeptVolume[]): readonly string[] {
  if (volumes.length === 0) return []
  const formatCost = (volume: KeptVolume) => {
    if (volume.cloud === LOCAL) return "on this computer's disk"
    return volume.price === undefined ? 'no price is published' : formatVolumeCost([volume])
  }
  return [
    '',
    'Your files are kept on:',
    ...volumes.map((volume) => `  ${volume.name} (${volume.sizeGiB} GiB in ${volume.cloud}): ${formatCost(volume)}`),
    '"muster up" brings them back. To delete them for good, run "muster volume delete NAME --cloud CLOUD".',
  ]
}
