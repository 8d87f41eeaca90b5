import { join } from 'node:path'
import { clusterTag } from '@muster/clouds/cloud/instance-name.ts'
import type { CostSum } from '@muster/clusters/costs/cost-sums.ts'
import { formatMoney } from '@muster/clusters/costs/format-costs.ts'
import { formatVolumeCost } from '@muster/clusters/costs/volume-costs.ts'
import { decodeClusterFile } from '@muster/clusters/definition/parse-definition.ts'
import {
  listGatewayRecords,
  readGatewayRecord,
  recordRemoval,
  updateGatewayRecord,
} from '@muster/gateway/access/gateway-records.ts'
import { hasRemovable, inventoryOf, keptResources, listInventories } from '@muster/gateway/inventory.ts'
import { removeGateway } from '@muster/gateway/remove-gateway.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import type { Deployment } from '@muster/protocol/wire/clusters/deployments.ts'
import { OWN_CLOUD } from '@muster/protocol/wire/clusters/own-machines.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { isAbort } from '@muster/runtime/workstation/cli-error.ts'
import { isInvited, removeSshFiles, sshFilesOf } from '@muster/runtime/workstation/ssh-config.ts'
import { inConfirmedSession } from '../auth/confirmed-session.ts'
import { removeSignIn } from '../auth/credentials.ts'
import { type Coordinator, probeCoordinator } from '../auth/probe-coordinator.ts'
import { readDefinitionIfText } from '../clusters/definition-file.ts'
import type { CliDeps } from '../deps.ts'
import { gatewayCloudOf, loadUpState, saveFormerCluster, updateSavedClusters, withUpLock } from '../files/up-state.ts'
import { asStep, startSteps } from '../steps.ts'
import { findAccounts } from './accounts.ts'
import { type ConfirmedDown, confirmDown } from './confirm-down.ts'
import { locateDefinition } from './definition.ts'
import { terminateMachines } from './delete-cluster.ts'
import { clusterTagOf, findStayingGateways, type KnownCluster } from './down-scope.ts'
import { keepCosts } from './kept-costs.ts'
import { keepHostKeys } from './kept-host-keys.ts'
import { describeVolumes, type KeptVolume } from './kept-volumes.ts'
import { type DownFlags, type DownPlan, listOwnClouds, type OpenGateway, planDown } from './plan-down.ts'
import type { GatewayTarget } from './targets.ts'
import { unpairMachines } from './unpair-machines.ts'

/** A volume that stays, as an agent or its cloud reports it. */
type Kept = Pick<KeptVolume, 'name' | 'cloud' | 'sizeGiB'> & Partial<Pick<KeptVolume, 'price'>>

/** `muster down`: deletes a cluster, and the gateways that nothing else uses. @throws {CliError}; {CloudError} */
export async function takeDown(deps: CliDeps, name: string | undefined, flags: DownFlags): Promise<ExitCode> {
  const work = async () => await carryOut(deps, await planDown(deps, name, flags), flags)
  // Draining can take hours, and without gateways there is nothing for the lock to protect.
  const hasGateways = Object.keys((await loadUpState(deps)).clouds).length > 0
  return await (hasGateways ? withUpLock(deps, work) : work()).catch((error: unknown) => {
    if (isAbort(error)) deps.terminal.note('What is left may still cost money. Run "muster down" again to finish.')
    throw error
  })
}

async function carryOut(deps: CliDeps, plan: DownPlan, flags: DownFlags): Promise<ExitCode> {
  const { coordinator, deleted, stored, gateways, removed, staying } = plan
  const hasWork = stored.length > 0 || removed.some(({ inventory }) => hasRemovable(inventory))
  const confirmed = hasWork ? await confirmDown(deps, plan, flags) : undefined
  const files = await rememberDefinitions(deps, deleted)
  const step = startSteps(deps)
  if (hasWork) await keepHostKeys(deps, plan)
  for (const { inventory } of removed) await recordLastClusters(deps, inventory.gateway, deleted)
  const { kept, costs, drained } = await deleteClusters(deps, plan, confirmed, flags, step)
  const offline = await unpairMachines(deps, plan, step)
  kept.push(...(await removeGateways(deps, coordinator, removed, step, drained)))
  for (const { account, inventory } of gateways.filter(({ cloud }) => staying.has(cloud))) {
    const { volumes } = inventoryOf(await listInventories(deps, account), inventory.gateway)
    const detached = volumes.filter(({ attachments }) => attachments.length === 0)
    kept.push(...(await describeVolumes(deps, account, inventory.gateway, detached)))
  }
  await forgetClusters(deps, deleted)
  printResult(deps, plan, { kept, costs, files, offline, saved: confirmed?.saved ?? [] }, flags)
  if (plan.isForeign && hasWork)
    await noteUnsearchedClouds(
      deps,
      removed.map(({ cloud }) => cloud),
    )
  return EXIT.done
}

/** Deletes the clusters that the coordinator has, through their agents. */
async function deleteClusters(
  deps: CliDeps,
  { deleted, stored, gateways, removed }: DownPlan,
  confirmed: ConfirmedDown | undefined,
  flags: DownFlags,
  step: (text: string) => void,
) {
  const kept: Kept[] = []
  const costs = new Map<string, CostSum>()
  const isCoordinatorRemoved = removed.some(({ hasCoordinator }) => hasCoordinator)
  const drained: string[] = []
  for (const { control, deployment: before } of stored) {
    const reference = referenceOf(control.cluster)
    step(`Deleting the cluster ${reference}`)
    if (before !== undefined) {
      const ending = {
        before,
        deleteData: confirmed?.deleteData.get(control.cluster.id) ?? [],
        lost: await findLostClouds(deps, before, removed),
        removed,
        // Only for these has the prompt mentioned the jobs.
        cancelsJobs: deleted.some(({ id, isFromUp }) => id === control.cluster.id && isFromUp),
      }
      const volumes = await terminateMachines(asStep(deps), control, ending, flags)
      if (isCoordinatorRemoved && ending.lost.length + flags.forget.length === 0)
        drained.push(clusterTag(control.cluster.id))
      kept.push(...volumes.filter(({ cloud }) => !gateways.some((one) => one.cloud === cloud)))
    }
    // Gateways that several clusters share are counted once.
    const cost = await keepCosts(
      deps,
      control,
      costs.size === 0 ? removed.map(({ inventory }) => inventory.gateway) : [],
    )
    if (cost !== undefined) costs.set(reference, cost)
    if (flags.keepDefinition !== true && !isCoordinatorRemoved) await control.deleteDefinition()
  }
  return { kept, costs, drained }
}

interface DownResult {
  readonly kept: readonly Kept[]
  /** This month's costs, by cluster. */
  readonly costs: ReadonlyMap<string, CostSum>
  /** The definition file of each cluster, by name. */
  readonly files: ReadonlyMap<string, string>
  /** The names of the paired machines that have not learned that they are unpaired. */
  readonly offline: readonly string[]
  /** The paths of the files that were written. */
  readonly saved: readonly string[]
}

function printResult(
  { terminal }: CliDeps,
  plan: DownPlan,
  { kept, costs, files, offline, saved }: DownResult,
  flags: DownFlags,
): void {
  const { deleted, stored, gateways, removed, staying } = plan
  const clouds = removed.map(({ cloud }) => cloud)
  const names = stored.map(({ control }) => control.cluster.name)
  const lines = [
    ...stored.map(({ control: { cluster } }) =>
      flags.keepDefinition === true
        ? `All machines of ${cluster.name} are terminated.`
        : `Deleted the cluster ${cluster.name}.`,
    ),
    ...removed.map(({ cloud, inventory }) => {
      const exceptions = [
        ...(kept.some((one) => one.cloud === cloud) ? ['the volumes'] : []),
        ...new Set(keptResources(inventory).map(({ kind }) => `the ${kind}`)),
      ]
      const except = exceptions.length === 0 ? '' : `, except ${exceptions.join(' and ')}`
      return `${cloud} confirms that everything "muster up" created is gone${except}.`
    }),
    ...removed.flatMap((gateway) => formatKeptResources(gateway, kept)),
    ...Array.from(staying, ([cloud, reason]) => `The gateway in ${cloud} stays, because ${reason}.`),
    ...(stored.length + gateways.length === 0 ? ['There is nothing to remove.'] : []),
    ...(offline.length === 0
      ? []
      : [
          `These machines were offline, and may still have a worker: ${offline.join(', ')}. On each, run "sudo muster-agent leave" and "sudo muster-agent pair --yes".`,
        ]),
    ...Array.from(costs, ([name, cost]) => `${name} has cost about ${formatMoney(cost)} this month.`),
    ...Array.from(files, ([name, file]) => `The definition of ${name} stays in ${file}.`),
    ...formatKept(kept, plan.isForeign ? ` --gateway ${flags.gateway}` : '', names.length === 1 ? names[0] : undefined),
  ]
  terminal.print(lines.map((line) => printable(line)).join('\n'))
  const forgotten = flags.forget.filter((cloud) => !clouds.includes(cloud))
  for (const cloud of forgotten) terminal.warn(`any machines still running in ${cloud} must be deleted at the provider`)
  terminal.printJson({
    clusters: deleted.map((one) => one.name),
    removedGateways: clouds,
    keptGateways: Object.fromEntries(staying),
    keptVolumes: kept,
    monthlyCosts: Object.fromEntries(costs),
    forgotten,
    offlineMachines: offline,
    saved,
  })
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
  const own = listOwnClouds(await loadUpState(deps), { state: 'none' })
  const others = [...own.keys()].filter((cloud) => !gateways.some((one) => one.cloud === cloud))
  const staying = findStayingGateways(gateways, { clusters: [], gateways: others, deletedTags: [] })
  for (const [cloud, reason] of staying) deps.terminal.note(`The gateway in ${cloud} stays, because ${reason}.`)
  const removed = gateways.filter(({ cloud }) => !staying.has(cloud))
  const kept = await removeGateways(deps, await probeCoordinator(deps), removed, startSteps(deps))
  const lines = removed.flatMap((one) => [`Removed the gateway in ${one.cloud}.`, ...formatKeptResources(one, kept)])
  for (const line of [...lines, ...formatKept(kept)]) deps.terminal.note(printable(line))
}

/** The clouds whose gateways are being removed and cannot drain their machines. Those are deleted by their tags. */
async function findLostClouds(
  deps: CliDeps,
  { clouds }: Deployment,
  removed: readonly OpenGateway[],
): Promise<readonly string[]> {
  const lost: string[] = []
  const state = await loadUpState(deps)
  for (const { name, isOnline } of clouds) {
    const gateway = removed.find(({ cloud }) => cloud === gatewayCloudOf(state, name))
    if (gateway !== undefined && !(isOnline && gateway.inventory.instances.some(({ state }) => state === 'running')))
      lost.push(name)
  }
  return lost
}

/**
 * The gateway with the coordinator goes last.
 *
 * @param drained - the tags of the clusters that their agents have drained
 * @returns the volumes that are kept
 */
async function removeGateways(
  deps: CliDeps,
  coordinator: Coordinator,
  gateways: readonly OpenGateway[],
  step: (text: string) => void,
  drained: readonly string[] = [],
) {
  const kept: KeptVolume[] = []
  const remove = async ({ cloud, account, inventory: { gateway, instances, machines } }: OpenGateway) => {
    const known = { instances, machines: machines.filter((machine) => drained.includes(clusterTagOf(machine))) }
    const volumes = await removeGateway(deps, account, gateway, (text) => step(`${cloud}: ${text}`), known)
    const record = await readGatewayRecord(deps, gateway)
    if (record?.hasCoordinator === true && record.server !== undefined)
      await removeSignIn(deps.environment.configFolder, record.server)
    else if (!gateways.some(({ hasCoordinator }) => hasCoordinator)) {
      await removeCloud(deps, coordinator, cloud)
      if (record?.hasOwnCloud === true) await removeCloud(deps, coordinator, OWN_CLOUD)
    }
    await recordRemoval(deps, gateway)
    kept.push(...(await describeVolumes(deps, account, gateway, volumes)))
  }
  for (const { inventory } of gateways) await updateGatewayRecord(deps, inventory.gateway, { phase: 'removing' })
  for (const gateway of gateways.toSorted((left, right) => Number(left.hasCoordinator) - Number(right.hasCoordinator)))
    await remove(gateway)
  return kept
}

async function recordLastClusters(deps: CliDeps, gateway: string, clusters: readonly KnownCluster[]): Promise<void> {
  // A repeated command may know less than the first one did.
  if ((await readGatewayRecord(deps, gateway))?.phase === 'removing') return
  const lastClusters = clusters.map(({ name, id }) => ({ name, ...withoutUndefined({ id }) }))
  await updateGatewayRecord(deps, gateway, { lastClusters })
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

/** Lets the next `up` find the same definitions from any folder. @returns the files that exist, by cluster name */
async function rememberDefinitions(deps: CliDeps, clusters: readonly KnownCluster[]) {
  const files = new Map<string, string>()
  const deployed = clusters.filter(({ id, isFromUp, saved }) => isFromUp && (id ?? saved?.deployed) !== undefined)
  for (const { name, saved } of deployed) {
    const file = await locateDefinition(deps, name, saved?.file)
    const text = await readDefinitionIfText(file)
    if (decodeClusterFile(text).cluster?.name === name) {
      await saveFormerCluster(deps, name, { file, text })
      files.set(name, file)
    } else if (saved?.deployed !== undefined) await saveFormerCluster(deps, name, { file: saved.file })
  }
  return files
}

async function forgetClusters(deps: CliDeps, clusters: readonly KnownCluster[]): Promise<void> {
  const names = clusters.filter(({ isFromUp }) => isFromUp).map(({ name }) => name)
  const { home } = deps.environment
  for (const name of names)
    if (!(await isInvited(home, name))) await removeSshFiles(sshFilesOf(join(home, '.ssh', 'config'), name))
  await updateSavedClusters(deps, (saved) =>
    Object.fromEntries(Object.entries(saved).filter(([name]) => !names.includes(name))),
  )
}

function formatKeptResources({ cloud, inventory }: OpenGateway, volumes: readonly Kept[]): readonly string[] {
  const end = volumes.some((one) => one.cloud === cloud)
    ? 'It is deleted with your last volume there.'
    : "If you no longer need it, delete it in the cloud's dashboard."
  return keptResources(inventory).map(({ kind, name }) => `The ${kind} ${name} stays for the next "muster up". ${end}`)
}

/** @param flag - what later commands need to find the volumes */
function formatKept(volumes: readonly Kept[], flag = '', cluster?: string): readonly string[] {
  if (volumes.length === 0) return []
  const up = cluster === undefined ? 'muster up' : `muster up ${cluster}`
  const formatCost = (volume: Kept) => {
    if (volume.cloud === OWN_CLOUD) return "on your server's disk"
    return volume.price === undefined ? 'no price is published' : formatVolumeCost([volume])
  }
  return [
    '',
    'Your files are kept on:',
    ...volumes.map((volume) => `  ${volume.name} (${volume.sizeGiB} GiB in ${volume.cloud}): ${formatCost(volume)}`),
    `"${up}${flag}" brings them back. To delete them for good, run "muster volume delete NAME --cloud CLOUD${flag}".`,
  ]
}
