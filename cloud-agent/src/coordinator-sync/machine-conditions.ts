import type { Condition } from '@muster/protocol/wire/clusters/status.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import type { InstanceRecord } from '../lifecycle/instance-record.ts'

/** The conditions that follow from a machine's record alone. */
export function recordConditions({ stoppedSince }: InstanceRecord): readonly Condition[] {
  if (stoppedSince === undefined) return []
  return [{ type: 'powered-off', message: 'the cloud reports that it is powered off', since: isoTime(stoppedSince) }]
}
