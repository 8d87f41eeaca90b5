import type { Instance } from '@muster/clouds/cloud/cloud.ts'
import { CloudError } from '@muster/clouds/cloud/cloud-error.ts'
import type { Volume } from '@muster/clouds/cloud/volumes.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import { OperationError } from '@muster/runtime/workstation/operation-error.ts'
import type { GatewayDeps } from './deps.ts'
import {
  type AccountApis,
  hasRemovable,
  type Inventory,
  inventoryOf,
  listInventories,
  removableResources,
} from './inventory.ts'
import { poll } from './poll.ts'
import { createDeletionPoll } from './remote/gateway-instance.ts'

type Deps = Pick<GatewayDeps, 'clock' | 'signal'>

const DELETION_TIMEOUT_MS = 600_000
/** How long a machine gets to flush its volumes and shut down, before it is deleted anyway. */
const SHUTDOWN_TIMEOUT_MS = 60_000
/** A launch that was in flight when the gateway was deleted can add a machine after the first pass. */
const MAX_PASSES = 4
const MAX_CONCURRENT_DELETIONS = 32

/**
 * Removes everything that carries a gateway's ID, except its clusters' volumes and its imported image, and verifies that it is gone.
 *
 * @param known - the gateway's instances, and the machines that its agent has drained for good. They are deleted
 *   together and before any listing, which on Incus waits for machines that are stopping
 * @returns the volumes that are kept
 * @throws {OperationError} not-removed; {CloudError}
 */
export async function removeGateway(
  deps: Deps,
  account: AccountApis,
  gateway: string,
  step: (text: string) => void,
  known: Pick<Inventory, 'instances' | 'machines'> = { instances: [], machines: [] },
): Promise<readonly Volume[]> {
  const list = async () => inventoryOf(await listInventories(deps, account), gateway)
  if (known.machines.length > 0) {
    step(`Deleting the gateway and ${formatCount(known.machines.length, 'machine')}`)
    await deleteInstances(deps, account, [...known.instances, ...known.machines], [])
  }
  async function deleteAllInstances({ instances }: Inventory): Promise<void> {
    // The gateway goes first, because its agent would replace the machines.
    if (instances.length > 0) step('Deleting the gateway')
    await deleteInstances(deps, account, instances, [])
    const { machines, volumes } = await list()
    if (machines.length > 0) step(`Deleting ${formatCount(machines.length, 'machine')}`)
    await deleteInstances(deps, account, machines, volumes)
    for (const volume of volumes) await detachAll(deps, account, volume.id, [...known.machines, ...machines])
  }
  for (let pass = 0; ; pass += 1) {
    const inventory = await list()
    if (!hasRemovable(inventory)) return inventory.volumes
    if (pass === MAX_PASSES) throw notRemovedError(account, formatRemovable(inventory).join(', '))
    await deleteAllInstances(inventory)
    for (const resource of removableResources(await list())) {
      step(`Deleting ${resource.kind} ${resource.name}`)
      await repeatUntil(deps, account, `${resource.kind} ${resource.name}`, async (signal) => {
        await account.infrastructure.delete(resource, signal).catch(async (error: unknown) => {
          // A list may have left out the instance that still uses it. Incus does that while an instance is stopping.
          if (error instanceof CloudError && error.code === 'conflict') await deleteAllInstances(await list())
          throw error
        })
        return true
      })
    }
    // The state volume goes last, because it tells whose gateway this is if the command is interrupted.
    for (const { id } of inventory.stateVolumes) {
      step("Deleting the gateway's state volume")
      await detachAll(deps, account, id, 'all')
      await deleteVolume(deps, account, id)
    }
  }
}

/** Deletes a detached volume, and waits until the cloud confirms that it is gone. @throws {OperationError} not-removed */
export async function deleteVolume(deps: Deps, account: AccountApis, id: string): Promise<void> {
  await repeatUntil(deps, account, `volume ${id}`, async (signal) => {
    await account.api.volumes.delete(id, signal)
    return (await account.api.volumes.get(id, signal)) === undefined
  })
}

/** Lists what `removeGateway` would remove, one phrase each. */
export function formatRemovable(inventory: Inventory): readonly string[] {
  const { instances, machines, stateVolumes } = inventory
  return [
    ...(machines.length === 0 ? [] : [formatCount(machines.length, 'machine')]),
    ...instances.map(({ id, tags }) => `the gateway ${tags?.name ?? id}`),
    ...stateVolumes.map(({ sizeGiB }) => `its state volume (${sizeGiB} GiB)`),
    ...removableResources(inventory).map(({ kind, name }) => `${kind} ${name}`),
  ]
}

async function deleteInstances(
  deps: Deps,
  account: AccountApis,
  instances: readonly Instance[],
  volumes: readonly Volume[],
): Promise<void> {
  const { api } = account
  const holders = new Set(volumes.flatMap(({ attachments }) => attachments.map(({ instance }) => instance)))
  const remove = async ({ id, tags }: Instance) => {
    if (holders.has(id)) await shutDown(deps, account, id)
    const isDeleted = createDeletionPoll(deps, api, id)
    await repeatUntil(deps, account, `machine ${tags?.name ?? id}`, async (signal) => {
      if (!(await isDeleted())) return false
      if (tags !== undefined) await api.release(tags, undefined, signal)
      return true
    })
  }
  for (let first = 0; first < instances.length; first += MAX_CONCURRENT_DELETIONS) {
    await Promise.all(instances.slice(first, first + MAX_CONCURRENT_DELETIONS).map(remove))
  }
}

async function shutDown(deps: Deps, account: AccountApis, id: string): Promise<void> {
  const stop = async (signal: AbortSignal) => {
    await account.api.stop(id, signal)
    const { state } = (await account.api.get(id, signal)) ?? {}
    return state !== 'running' && state !== 'stopping'
  }
  await repeatUntil(deps, account, id, stop, SHUTDOWN_TIMEOUT_MS).catch((error: unknown) => {
    if (!(error instanceof CloudError || error instanceof OperationError)) throw error
  })
}

/** A deleted instance can keep its volumes attached for a long time. */
async function detachAll(deps: Deps, account: AccountApis, id: string, from: readonly Instance[] | 'all') {
  const { volumes } = account.api
  const attached = async (signal: AbortSignal) =>
    ((await volumes.get(id, signal))?.attachments ?? []).filter(
      ({ instance }) => from === 'all' || from.some((one) => one.id === instance),
    )
  await repeatUntil(deps, account, `the attachment of volume ${id}`, async (signal) => {
    for (const { instance } of await attached(signal)) await volumes.detach(id, instance, signal)
    return (await attached(signal)).length === 0
  })
}

/** Repeats an idempotent deletion until it returns true. Errors that can end by themselves are retried. */
async function repeatUntil(
  deps: Deps,
  account: AccountApis,
  what: string,
  attempt: (signal: AbortSignal) => Promise<boolean>,
  timeoutMs = DELETION_TIMEOUT_MS,
): Promise<void> {
  const onTimeout = (cause?: CloudError) => notRemovedError(account, cause ? `${what} (${cause.message})` : what)
  await poll(deps, timeoutMs, async () => (await attempt(deps.signal)) || undefined, onTimeout)
}

function notRemovedError({ cloud }: AccountApis, what: string): OperationError {
  return new OperationError('not-removed', `${cloud} still has ${what}`, {
    hint: "It may still cost money. Run the command again, or delete it in the cloud's dashboard.",
  })
}
