import { join } from 'node:path'
import { isSameJson } from '@muster/protocol/encoding/json.ts'
import { messageOf } from '@muster/protocol/errors/message-of.ts'
import { cacheFormat } from '@muster/protocol/stored/stored-format.ts'
import { stretched } from '@muster/protocol/time/timeout-factor.ts'
import { OWN_CLOUD, OWN_FLAVOR, OWN_IMAGE } from '@muster/protocol/wire/clusters/own-machines.ts'
import { HOST_POLL_MS, MAX_HOSTED_USER_DATA_BYTES } from '@muster/protocol/wire/hosts/hosting.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { createMutex } from '@muster/runtime/async/mutex.ts'
import { createNotifier } from '@muster/runtime/async/notifier.ts'
import { replaceFile } from '@muster/runtime/files/durable-file.ts'
import { readStoredFile } from '@muster/runtime/files/stored-file.ts'
import { type Clock, timeoutSignal } from '@muster/runtime/time/clock.ts'
import { Type } from 'typebox'
import type { Cloud, CloudCatalog, Instance } from '../../cloud/cloud.ts'
import { CloudError } from '../../cloud/cloud-error.ts'
import type { CloudHosts } from '../../cloud/hosts.ts'
import { type PowerAction, powerOperations } from '../../cloud/power.ts'
import type { CloudVolumes } from '../../cloud/volumes.ts'
import {
  HostRecord,
  instanceOf,
  isFree,
  type Placement,
  targetOf,
  withoutInstance,
  withReport,
  withSilence,
} from './host-table.ts'

/** The hosts by key. */
const Table = Type.Record(Type.String(), HostRecord)
/** The hosts' reports rebuild it. */
const FORMAT = cacheFormat('cloud-agent/own-hosts', Table)

const TABLE_FILE = 'hosts.json'
/** A host that has not reported for this long is offline. It tolerates one lost poll. */
const OFFLINE_AFTER_MS = 2.5 * HOST_POLL_MS
/** How long an agent without a table waits for the hosts' reports, before it believes that an instance is gone. */
const REBUILD_TIMEOUT_MS = 120_000
/** How long a deletion waits for a host that is online. It is final at once if the host is offline. */
const WIPE_TIMEOUT_MS = 90_000
const CONSOLE_TIMEOUT_MS = 8000

/** Those of own workers, and of a server's containers. */
export const OWN_TRAITS: Cloud['traits'] = {
  maxUserDataBytes: MAX_HOSTED_USER_DATA_BYTES,
  isCreateRepeatable: true,
  hasConsoles: true,
  hasSpot: false,
}

/** The flavor has no size, because every machine has its own. That also keeps own workers out of all budgets. */
export const OWN_CATALOG: CloudCatalog = {
  flavors: [
    { id: OWN_FLAVOR, name: OWN_FLAVOR, cpus: 0, memoryMiB: 0, diskGiB: undefined, tags: [], price: undefined },
  ],
  images: [
    {
      id: OWN_IMAGE,
      name: OWN_IMAGE,
      tags: [],
      minDiskGiB: undefined,
      minMemoryMiB: undefined,
      os: 'debian-13',
      stockRank: 0,
    },
  ],
  quota: { instances: undefined, cpus: undefined, memoryMiB: undefined },
}

/**
 * A driver whose hypervisors are paired machines. It keeps a table of what each should run; the machines fetch that
 * through `hosts`, and carry it out when they are online.
 *
 * @param folder - where the table is stored
 */
export async function openOwnCloud(folder: string, clock: Clock): Promise<Cloud & { readonly hosts: CloudHosts }> {
  const path = join(folder, TABLE_FILE)
  const stored = await readStoredFile(path, FORMAT)
  let table: ReadonlyMap<string, HostRecord> = new Map(Object.entries(stored ?? {}))
  const openedAt = clock.monotonic()
  const reportedAt = new Map<string, number>()
  /** The console text of each instance that somebody is waiting for; undefined until it has arrived. */
  const consoles = new Map<string, string | undefined>()
  /** The recent deletions, with the instance as it is shown until its host has wiped it. */
  const deletions = new Map<string, { readonly key: string; readonly at: number; readonly instance?: Instance }>()
  const listeners = new Set<() => void>()
  const changes = createNotifier()
  const inTurn = createMutex()

  const notify = () => {
    changes.notify()
    for (const listener of listeners) listener()
  }

  /** Changes one host's record. Nobody sees the change before it is on disk. */
  const update = (key: string, change: (record: HostRecord | undefined) => HostRecord | undefined) =>
    inTurn(async () => {
      const [before, after] = [table.get(key), change(table.get(key))]
      if (isSameJson(before, after)) return
      const next = new Map(table)
      if (after === undefined) next.delete(key)
      else next.set(key, after)
      await replaceFile(path, JSON.stringify(Object.fromEntries(next))).catch((cause: unknown) => {
        throw new CloudError('unavailable', `Cannot write ${path}: ${messageOf(cause)}`, { cause })
      })
      table = next
      notify()
    })

  const locate = (name: string) => {
    for (const [key, record] of table) {
      const placement = record.placements.find((one) => one.name === name)
      if (placement !== undefined) return { key, record, placement }
    }
    return undefined
  }
  const find = (name: string) => {
    const found = locate(name)
    return found && instanceOf(found.record, found.placement)
  }
  const isWithin = (timeoutMs: number, since: number) => clock.monotonic() - since < stretched(clock, timeoutMs)
  const isSilent = (key: string) => !isWithin(OFFLINE_AFTER_MS, reportedAt.get(key) ?? openedAt)

  const get: Cloud['get'] = async (id) => {
    const [instance, deletion] = [find(id), deletions.get(id)]
    if (instance !== undefined) return instance
    if (deletion !== undefined) {
      const { state, condition } = table.get(deletion.key) ?? {}
      const isWiping = state !== 'offline' && condition?.instances.some(({ name }) => name === id) === true
      return isWiping && isWithin(WIPE_TIMEOUT_MS, deletion.at) ? deletion.instance : undefined
    }
    if (stored === undefined && isWithin(REBUILD_TIMEOUT_MS, openedAt))
      throw new CloudError('unavailable', 'Not all machines have reported their instances yet')
    return undefined
  }

  const changePower = async (action: PowerAction, id: string) => {
    const change = (placement: Placement): Placement => ({
      ...placement,
      isStopped: action === 'stop',
      boot: placement.boot + (action === 'reboot' ? 1 : 0),
    })
    await update(
      locate(id)?.key ?? '',
      (record) =>
        record && { ...record, placements: record.placements.map((one) => (one.name === id ? change(one) : one)) },
    )
  }

  const hosts: CloudHosts = {
    get(key) {
      const record = table.get(key)
      if (record === undefined) return undefined
      const { state, since, placements, condition } = record
      const { message, capacity, takenUids } = condition
      const isOutdated = (name: string) => condition.instances.some((one) => one.name === name && one.isOutdated)
      return {
        ...{
          state,
          since,
          takenUids,
          ...withoutUndefined({ capacity, message: state === 'offline' ? undefined : message }),
        },
        // What a host has reported to an earlier run of the agent may be long outdated.
        isFree: reportedAt.has(key) && isFree(record),
        instances: placements.map(({ name }) => ({ name, isOutdated: isOutdated(name) })),
      }
    },
    keyOf: (name) => locate(name)?.key,
    async accept(key, bootId, condition) {
      // The first of two copies of a disk keeps the key. After a reboot, this delays the machine by a few seconds.
      const known = table.get(key)
      if (known !== undefined && known.bootId !== bootId && known.state !== 'offline' && !isSilent(key)) return false
      const isFirst = !reportedAt.has(key)
      reportedAt.set(key, clock.monotonic())
      const isElsewhere = (name: string) => (locate(name)?.key ?? key) !== key
      await update(key, (record) => withReport(record, { bootId, condition, now: clock.now(), isElsewhere }))
      const requested = condition.instances.filter(
        ({ name, console }) => console !== undefined && consoles.has(name) && !isElsewhere(name),
      )
      for (const { name, console } of requested) consoles.set(name, console)
      if (isFirst || requested.length > 0) notify()
      return true
    },
    targetOf: (key) => targetOf(table.get(key), (name) => consoles.has(name)),
    async sweep(isListed) {
      for (const [id, { at }] of deletions) if (!isWithin(REBUILD_TIMEOUT_MS, at)) deletions.delete(id)
      for (const key of table.keys()) {
        await update(key, (record) => {
          if (record === undefined || !isSilent(key)) return record
          const isNeeded = isListed(key) || record.placements.length > 0 || record.deleted.length > 0
          return isNeeded ? withSilence(record, clock.now()) : undefined
        })
      }
    },
    onChange: (listener) => void listeners.add(listener),
  }

  return {
    traits: OWN_TRAITS,
    hosts,
    volumes: NO_VOLUMES,
    account: async () => ({ id: OWN_CLOUD, region: undefined }),
    catalog: async () => OWN_CATALOG,
    checkSettings: async () => [],
    async create({ tags, host, userData }) {
      if (host === undefined) throw new CloudError('invalid', 'An instance of this cloud needs a paired machine')
      await update(host, (record) => {
        if (record?.placements.some(({ name }) => name === tags.name) === true) return record
        if (record === undefined || !isFree(record)) throw new CloudError('unavailable', 'Its machine is not available')
        const placement = { ...tags, boot: 0, isStopped: false, createdAt: clock.now(), userData: userData.reveal() }
        deletions.delete(tags.name)
        return { ...record, placements: [placement], deleted: record.deleted.filter((name) => name !== tags.name) }
      })
      return tags.name
    },
    find: async ({ name }) => [find(name)].filter((instance) => instance !== undefined),
    get,
    list: async () => [...table.values()].flatMap((record) => record.placements.map((one) => instanceOf(record, one))),
    ...powerOperations({ get, send: (action, { id }) => changePower(action, id) }),
    async delete(id) {
      const [key = '', instance] = [hosts.keyOf(id), find(id)]
      await update(key, (record) => record && withoutInstance(record, id))
      if (deletions.has(id)) return
      deletions.set(id, { key, at: clock.monotonic(), ...(instance && { instance: { ...instance, state: 'ending' } }) })
    },
    release: async () => undefined,
    async console(id, signal) {
      if ((locate(id)?.record.state ?? 'offline') === 'offline') return undefined
      const deadline = timeoutSignal(clock, CONSOLE_TIMEOUT_MS, signal)
      consoles.set(id, undefined)
      notify()
      try {
        while (consoles.get(id) === undefined) await changes.next(deadline.signal)
        return consoles.get(id) || undefined
      } catch {
        signal.throwIfAborted()
        return undefined
      } finally {
        deadline.cancel()
        consoles.delete(id)
      }
    },
  }
}

const refuseVolume = async () => {
  throw new CloudError('invalid', 'Own machines have no volumes')
}

const NO_VOLUMES: CloudVolumes = {
  isCreateRepeatable: true,
  catalog: async () => undefined,
  create: refuseVolume,
  find: async () => [],
  get: async () => undefined,
  list: async () => [],
  attach: refuseVolume,
  detach: refuseVolume,
  grow: refuseVolume,
  delete: refuseVolume,
}
