import { isSameMachine } from '@muster/clusters/definition/slots.ts'
import { canRememberUsers, signedUsersOf } from '@muster/clusters/deploy/inherited-users.ts'
import { unconfirmedLosses } from '@muster/clusters/operations/data-loss.ts'
import { type CloudVolume, formatKeptVolumes, keptVolumes } from '@muster/clusters/operations/volumes.ts'
import { DeployError } from '@muster/clusters/planning/deploy-error.ts'
import { formatUsersAtDeletion } from '@muster/clusters/planning/plan-users.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import type { Cluster, ClusterSlot } from '@muster/protocol/wire/clusters/clusters.ts'
import type { Deployment } from '@muster/protocol/wire/clusters/deployments.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { CliError, isAbort } from '../cli-error.ts'
import type { CliDeps } from '../deps.ts'
import { findOwnUser } from '../ssh/own-user.ts'
import type { ClusterControl } from './cluster-control.ts'
import { openCluster } from './cluster-control.ts'
import { confirmDataLoss } from './confirm-data-loss.ts'
import { watchDeployment } from './watch-deployment.ts'

/** The options of `muster cluster delete`. */
export interface DeleteOptions {
  readonly forget: readonly string[]
  readonly keepDefinition?: boolean
  readonly yes?: boolean | undefined
  readonly deleteData?: boolean | undefined
  /** Set by `muster down`, which has asked already and prints its own summary. Unlike `yes`, it leaves the prompt about data loss. */
  readonly step?: { onConfirmed(): Promise<void> }
}

/** Terminates a cluster's machines, waits until they are gone, and deletes its definition. */
export async function deleteCluster(deps: CliDeps, reference: string, options: DeleteOptions): Promise<ExitCode> {
  const { forget, keepDefinition = false, yes } = options
  const needsPrompt = yes !== true && options.step === undefined
  const control = await openCluster(deps, reference)
  const { cluster, deleteDefinition } = control
  const { name } = cluster
  const deployment = await control.findDeployment()
  if (forget.length > 0) requireForgettable(name, deployment)
  const isDeleted = !keepDefinition
  requireOwn(cluster, isDeleted, forget)
  const isDeployed = deployment !== undefined && deployment.state !== 'ended'
  const deleteData = isDeployed ? await confirmDeletion(deps, deployment, [], options) : []
  if (isDeleted) await warnAboutUsers(deps, control)
  if (needsPrompt) await requireYes(deps, formatPrompt(cluster, deployment, isDeleted), deployment)
  const kept = isDeployed
    ? await terminateMachines(deps, control, { before: deployment, deleteData }, options)
    : keptVolumes(deployment)
  if (isDeleted) await deleteDefinition()
  if (options.step === undefined) printResult(deps, cluster, { isDeleted, forget, kept })
  return EXIT.done
}

function printResult(
  deps: CliDeps,
  { id, name }: Cluster,
  result: { readonly isDeleted: boolean; readonly forget: readonly string[]; readonly kept: readonly CloudVolume[] },
): void {
  const { terminal } = deps
  const { isDeleted, forget, kept } = result
  terminal.print(
    isDeleted ? `Deleted cluster ${name}.` : `All machines of ${name} are terminated. Its definition was kept.`,
  )
  for (const cloud of forget) terminal.warn(`any machines still running in ${cloud} must be deleted at the provider`)
  terminal.printJson({ clusterId: id, isDeleted, forgotten: forget, ...printKeptVolumes(deps, kept) })
}

/** @throws {CliError} usage */
function requireForgettable(name: string, deployment: Deployment | undefined): void {
  if (deployment === undefined) throw new CliError('usage', `${name} was never deployed, so --forget does not apply`)
}

async function warnAboutUsers(deps: CliDeps, control: ClusterControl): Promise<void> {
  if ((await control.findDeployment()) === undefined) return
  // A cluster that does not verify must still be deletable.
  const current = await control.verified().catch((error: unknown) => {
    if (error instanceof CodedError) return undefined
    throw error
  })
  const users = signedUsersOf(current)
  if (current === undefined || users === undefined) return
  const own = (await findOwnUser(deps, control.login, users.roster.users))?.name
  const text = formatUsersAtDeletion(users, { own, isRemembered: canRememberUsers(current.client, current) })
  if (text !== undefined) deps.terminal.warn(text)
}

/** @throws {CliError} declined */
async function requireYes(
  { terminal, signal }: CliDeps,
  prompt: string,
  deployment: Deployment | undefined,
): Promise<void> {
  const kept = formatKeptVolumes(keptVolumes(deployment))
  if (kept !== undefined) terminal.note(printable(kept))
  if (!(await terminal.confirm(prompt, signal))) throw new CliError('declined', 'Nothing was changed')
}

/** @returns the fields for `--json` */
function printKeptVolumes({ terminal }: CliDeps, volumes: readonly CloudVolume[]) {
  const kept = formatKeptVolumes(volumes)
  if (kept === undefined) return {}
  terminal.print(printable(kept))
  terminal.note(
    'Deploy the cluster again to get the data back, or stop paying for it with "muster volume delete NAME".',
  )
  return { keptVolumes: volumes }
}

/** A co-administrator may only terminate the machines. */
function requireOwn({ owner, name }: Cluster, isDeleted: boolean, forgotten: readonly string[]): void {
  if (owner === undefined || (!isDeleted && forgotten.length === 0)) return
  throw new CliError('not-allowed', `Only ${owner} can delete ${name} or write off its clouds`, {
    hint: 'A co-administrator can terminate its machines with --keep-definition.',
  })
}

function formatPrompt({ id, name }: Cluster, deployment: Deployment | undefined, deletesDefinition: boolean): string {
  const count = deployment?.clouds.reduce((sum, { machines }) => sum + machines.length, 0) ?? 0
  if (!deletesDefinition) return `Terminate ${formatCount(count, 'machine')} of ${name} (${id})?`
  return count === 0
    ? `Delete the cluster ${name} (${id})?`
    : `Terminate ${formatCount(count, 'machine')} and delete ${name} (${id})?`
}

/** Gets the confirmation for the machines with data that are not confirmed yet, and returns them. */
function confirmDeletion(
  deps: CliDeps,
  deployment: Deployment,
  confirmed: readonly ClusterSlot[],
  options: DeleteOptions,
): Promise<ClusterSlot[]> {
  // Nothing is deleted in a forgotten cloud, unless its agent comes back.
  const clouds = deployment.clouds.filter(({ name }) => options.deleteData === true || !options.forget.includes(name))
  const losses = unconfirmedLosses({ ...deployment, clouds })
  const unconfirmed = losses.filter(({ machine }) => !confirmed.some((other) => isSameMachine(machine, other)))
  return confirmDataLoss(deps, unconfirmed, options)
}

/** @returns the volumes that are left */
async function terminateMachines(
  deps: CliDeps,
  control: ClusterControl,
  { before, deleteData }: { readonly before: Deployment; readonly deleteData: ClusterSlot[] },
  options: DeleteOptions,
): Promise<readonly CloudVolume[]> {
  const { cluster } = control
  // An agent stops reporting the cluster as soon as it has ended, which may be between two polls.
  const clouds = new Map(before.clouds.map((cloud) => [cloud.name, cloud]))
  // Skip past events, so that only the termination's progress is shown.
  await control.newEvents()
  await options.step?.onConfirmed()
  await control.terminate(options.forget, deleteData)
  const confirmed = [...deleteData]
  // A machine that has joined only just now is stopped instead of deleted, so waiting for it would never end.
  const deployment = async () => {
    const latest = await control.deployment()
    if (latest.state === 'running') {
      throw new DeployError('deployment-changed', `${cluster.name} is running again, and was not deleted`, {
        hint: 'A cloud agent came back, or someone deployed it again. Delete it from a linked client, without --forget.',
      })
    }
    const added = latest.state === 'ending' ? await confirmDeletion(deps, latest, confirmed, options) : []
    confirmed.push(...added)
    if (added.length > 0) await control.terminate([], added)
    for (const cloud of latest.clouds) if (cloud.volumes !== undefined) clouds.set(cloud.name, cloud)
    return latest
  }
  try {
    await watchDeployment(deps, { deployment, newEvents: control.newEvents })
    return keptVolumes({ clouds: [...clouds.values()] })
  } catch (error) {
    if (isAbort(error) && options.step === undefined) {
      deps.terminal.note(
        `Termination continues in the background. Run "muster cluster delete ${cluster.name}" again later to finish.`,
      )
    }
    throw error
  }
}
