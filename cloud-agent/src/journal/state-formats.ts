import type { CloudErrorCode } from '@muster/clouds/cloud/cloud-error.ts'
import type { Immutable } from '@muster/protocol/stored/immutable.ts'
import { type DurableFormat, storedFormat } from '@muster/protocol/stored/stored-format.ts'
import { Price } from '@muster/protocol/wire/clusters/clouds.ts'
import { DayCosts } from '@muster/protocol/wire/clusters/costs.ts'
import { Maintenance, StopReason } from '@muster/protocol/wire/clusters/deployments.ts'
import { type Static, type TSchema, Type } from 'typebox'
import type { BackoffScope } from '../lifecycle/backoffs.ts'
import type { InstanceRecord } from '../lifecycle/instance-record.ts'
import { JOURNAL_RECOVERY } from './journal-error.ts'

/*
 * The stored forms of the types in `lifecycle/`, which describe their fields. JSON has no undefined and no Infinity, so
 * the first is a missing key, and the second is null.
 */

const { Optional } = Type
const Text = Type.String()
const Time = Type.Number()
const OrNull = <S extends TSchema>(schema: S) => Type.Union([schema, Type.Null()])
const Entries = <K extends TSchema, V extends TSchema>(key: K, value: V) => Type.Array(Type.Tuple([key, value]))

function format<S extends TSchema>(name: string, schema: S): DurableFormat<S> {
  return storedFormat(`cloud-agent/journal/${name}`, schema, { recovery: JOURNAL_RECOVERY })
}

export const StoredSize = Type.Object({
  flavor: Text,
  cpus: Type.Number(),
  memoryMiB: Type.Number(),
  localDiskGiB: Optional(Type.Number()),
  gpus: Optional(Type.Object({ count: Type.Number(), model: Optional(Text) })),
  price: Optional(Price),
  spotPrice: Optional(Price),
})

const StoredTermination = Type.Object({
  reason: Type.Enum([
    'scale-down',
    'replaced',
    'moved',
    'preempted',
    'refused',
    'create-timeout',
    'failed',
    'not-joined',
    'evicted',
    'silent',
    'unhealthy',
    'stopped',
    'host-away',
    'deleted',
    'allowance',
    'cloud-owner',
  ]),
  message: Text,
  code: Optional(Type.Unsafe<CloudErrorCode>(Text)),
  isConfirmed: Optional(Type.Boolean()),
  forcedAt: Optional(Time),
})

const StoredPower = Type.Object({
  action: Type.Enum(['start', 'stop', 'reboot']),
  since: Time,
  tries: Type.Integer(),
  retryAt: OrNull(Time),
  isWaking: Optional(Type.Boolean()),
  error: Optional(Text),
  failedTry: Optional(Type.Integer()),
})

const StoredRecord = Type.Object({
  cluster: Text,
  slot: Type.Object({ service: Text, cloud: Text, slot: Type.Integer(), generation: Type.Integer() }),
  name: Text,
  isSingleton: Type.Boolean(),
  specHash: Text,
  size: StoredSize,
  imageName: Optional(Text),
  capacityType: Type.Enum(['on-demand', 'spot', 'spot-first']),
  phase: Type.Enum(['pending', 'requested', 'ambiguous', 'booting', 'joined', 'draining', 'deleting', 'gone']),
  since: Time,
  requestedAt: Optional(Time),
  dueAt: OrNull(Time),
  tries: Type.Integer(),
  instance: Optional(Text),
  reservation: Optional(Type.Record(Text, Text)),
  deleteError: Optional(Text),
  peer: Optional(Text),
  address: Optional(Text),
  isAddressConfirmed: Optional(Type.Boolean()),
  termination: Optional(StoredTermination),
  maintenance: Optional(Maintenance),
  stoppedSince: Optional(Time),
  billedSince: Optional(Time),
  stop: Optional(Type.Object({ reason: StopReason, since: Time })),
  power: Optional(StoredPower),
  restartedAt: Optional(Time),
  repairRebootAt: Optional(Time),
  restartRequestedAt: Optional(Time),
  isStateful: Type.Boolean(),
  dataSince: Optional(Time),
  isOutdated: Type.Boolean(),
  failure: Optional(Type.Object({ message: Text, since: Time })),
})

const StoredOrphans = Type.Object({
  machines: Type.Array(Type.Object({ id: Text, name: Text, isEnding: Type.Boolean(), createdAt: Optional(Time) })),
  generation: Type.Integer(),
  since: Time,
})

const StoredBackoff = Type.Object({
  since: Time,
  until: OrNull(Time),
  failures: Type.Integer(),
  code: Type.Unsafe<CloudErrorCode | 'not-joined'>(Text),
  message: Text,
  wasAccepted: Optional(Type.Boolean()),
})

const StoredAlarm = Type.Object({
  reason: Type.Enum(['many-missing', 'many-silent', 'other-account', 'other-agent']),
  since: Time,
  isGuestsOnly: Optional(Type.Boolean()),
})

/** The formats of the parts of `AgentState`. */
export const STATE_FORMATS = {
  record: format('instance record', StoredRecord),
  costs: format('costs', Type.Array(DayCosts)),
  deployed: format('deployed', Type.Array(Text)),
  orphans: format('orphans', OrNull(Entries(Text, StoredOrphans))),
  backoffs: format('backoffs', Entries(Type.Unsafe<BackoffScope>(Text), StoredBackoff)),
  spending: format('spending', Entries(Text, Type.Object({ month: Text, sums: Type.Record(Text, Type.Number()) }))),
  account: format('account', OrNull(Type.Object({ id: Text, name: Optional(Text), region: Optional(Text) }))),
  alarm: format('alarm', OrNull(StoredAlarm)),
}

/** Restores what JSON cannot represent. */
export function restoreRecord({
  dueAt,
  termination,
  power,
  ...stored
}: Immutable<Static<typeof StoredRecord>>): InstanceRecord {
  return {
    requestedAt: undefined,
    instance: undefined,
    reservation: undefined,
    peer: undefined,
    address: undefined,
    maintenance: undefined,
    stoppedSince: undefined,
    stop: undefined,
    restartedAt: undefined,
    restartRequestedAt: undefined,
    dataSince: undefined,
    failure: undefined,
    ...stored,
    dueAt: dueAt ?? Infinity,
    termination: termination && { code: undefined, ...termination },
    power: power && { ...power, retryAt: power.retryAt ?? Infinity },
  }
}
