import type { Cloud, CreateRequest, Reservation } from '@muster/clouds/cloud/cloud.ts'
import { CloudError } from '@muster/clouds/cloud/cloud-error.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { decodeStored, storedFormat } from '@muster/protocol/stored/stored-format.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import { Type } from 'typebox'
import type { Journal } from '../journal/journal.ts'
import { JOURNAL_RECOVERY } from '../journal/journal-error.ts'
import { chooseInstance } from '../lifecycle/garbage-collection.ts'
import type { InstanceRecord } from '../lifecycle/instance-record.ts'
import type { RecordEffect } from '../lifecycle/next-record.ts'
import { shouldDeallocate } from '../lifecycle/power.ts'
import type { RecordEvent } from '../lifecycle/record-event.ts'

/** The parameters for launching one instance. */
export interface LaunchSpec extends Pick<CreateRequest, 'displayName' | 'diskGiB' | 'host' | 'zone' | 'sharedVolumes'> {
  readonly flavor: string
  readonly image: string
  /** Contains a join token. */
  readonly userData: Secret
  readonly isPublic: boolean
  readonly isSpot: boolean
  readonly isGuest?: boolean
  /** See `CreateRequest`. */
  readonly keepsDisk?: boolean
}

/** Dependencies of `callCloud`. */
export interface CallDeps {
  readonly cloud: Cloud
  readonly journal: Pick<Journal, 'requestOf' | 'saveRequest'>
  readonly log: Log
  /** This agent's tag. */
  readonly agentTag: string
  /** Builds the launch spec, including a new join token. Called once per record. */
  launchSpecFor(record: InstanceRecord): Promise<LaunchSpec>
  /** Persists the resources that the driver created ahead of an instance. @throws if they cannot be persisted */
  reserve(record: InstanceRecord, reservation: Reservation): void
}

type CloudEffect = Exclude<RecordEffect, 'drain' | 'resume' | 'read-console'>

/**
 * Runs one effect of a record through the driver.
 *
 * @returns the resulting event, or undefined if the effect is obsolete, or a read failed and will be retried later
 */
export async function callCloud(
  deps: CallDeps,
  record: InstanceRecord,
  effect: CloudEffect,
  signal: AbortSignal,
): Promise<RecordEvent | undefined> {
  try {
    return await perform(deps, record, effect, signal)
  } catch (error) {
    signal.throwIfAborted()
    deps.log.warn({ record: record.name, step: effect, error }, 'cloud request failed')
    if (effect === 'create') return failedCreate(error)
    if (effect === 'find' || effect === 'get') return undefined
    // Only a `CloudError` is free of secrets.
    const message = error instanceof CloudError ? error.message : 'see the log of the cloud agent'
    return effect === 'delete' || effect === 'release'
      ? { type: 'delete-failed', message }
      : { type: 'power-result', action: effect, error: message }
  }
}

async function perform(
  deps: CallDeps,
  record: InstanceRecord,
  effect: CloudEffect,
  signal: AbortSignal,
): Promise<RecordEvent | undefined> {
  const { cloud, agentTag } = deps
  const tags = { name: record.name, agent: agentTag }
  switch (effect) {
    case 'create':
      return { type: 'created', instance: await cloud.create(await createRequestFor(deps, record), signal) }
    case 'find': {
      const found = chooseInstance(record, await cloud.find(tags, record.reservation, signal))
      return found === undefined ? { type: 'not-found' } : { type: 'seen', instance: found }
    }
    case 'release':
      await cloud.release(tags, record.reservation, signal)
      return { type: 'released' }
  }
  const { instance } = record
  // The instance may have been confirmed gone while this effect was queued.
  if (instance === undefined) return undefined
  switch (effect) {
    case 'delete':
      await cloud.delete(instance, signal)
      return get(cloud, instance, signal)
    case 'get':
      return get(cloud, instance, signal)
    case 'start':
    case 'stop':
    case 'reboot':
      // The operation may have finished or been replaced while this effect was queued.
      if (record.power?.action !== effect) return undefined
      await cloud[effect](instance, signal, shouldDeallocate(record))
      return { type: 'power-result', action: effect }
  }
}

async function get(cloud: Cloud, instance: string, signal: AbortSignal): Promise<RecordEvent> {
  const found = await cloud.get(instance, signal)
  return found === undefined ? { type: 'confirmed-gone', instance } : { type: 'seen', instance: found }
}

/** Returns the journaled create request. A new one is persisted before it is sent. */
async function createRequestFor(deps: CallDeps, record: InstanceRecord): Promise<CreateRequest> {
  const saved = deps.journal.requestOf(record.name)
  const request = saved === undefined ? await deps.launchSpecFor(record) : decodeRequest(saved)
  if (saved === undefined) deps.journal.saveRequest(record.name, encodeRequest(request))
  return {
    ...request,
    tags: { name: record.name, agent: deps.agentTag },
    reservation: record.reservation,
    reserve: async (reservation) => deps.reserve(record, reservation),
  }
}

const REQUEST_FORMAT = storedFormat(
  'cloud-agent/journal/request',
  Type.Object({
    flavor: Type.String(),
    image: Type.String(),
    userData: Type.String(),
    isPublic: Type.Boolean(),
    isSpot: Type.Boolean(),
  }),
  { recovery: JOURNAL_RECOVERY },
)

function encodeRequest({ userData, ...rest }: LaunchSpec): string {
  return JSON.stringify({ ...rest, userData: userData.reveal() })
}

function decodeRequest(text: string): LaunchSpec {
  const { userData, ...rest } = decodeStored(REQUEST_FORMAT, text, 'A create request in the journal')
  return { ...rest, userData: new Secret(userData) }
}

function failedCreate(error: unknown): RecordEvent {
  // A name conflict means that an earlier request for this record succeeded, so search for its instance.
  const isAmbiguous = !(error instanceof CloudError) || error.code === 'ambiguous' || error.code === 'conflict'
  return isAmbiguous
    ? { type: 'no-response' }
    : { type: 'refused', failure: { code: error.code, message: error.message } }
}
