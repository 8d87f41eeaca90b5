import { changeRecord, type GatewayRecord, type RecordChange, saveGatewayRecord } from '../access/gateway-records.ts'
import type { GatewayDeps } from '../deps.ts'
import type { GatewayJob } from '../gateway-job.ts'

/** One setup of a gateway in a cloud. */
export interface GatewayRun {
  readonly deps: GatewayDeps
  readonly job: GatewayJob
  /** Reports the step that begins. */
  step(text: string): void
  /** The last step that was reported. */
  lastStep(): string
  record(): GatewayRecord
  /** Changes the record durably. */
  save(change: RecordChange): Promise<void>
}

/** Starts a run. The record is not written until it changes. */
export function startRun(deps: GatewayDeps, job: GatewayJob, initial: GatewayRecord): GatewayRun {
  let record = initial
  let last = 'Checking the gateway'
  const emit: GatewayDeps['emit'] = (event) => {
    if (event.type === 'step') last = event.message
    deps.emit(event)
  }
  return {
    deps: { ...deps, emit },
    job,
    step: (message) => emit({ type: 'step', message }),
    lastStep: () => last,
    record: () => record,
    async save(change) {
      record = changeRecord(record, change)
      await saveGatewayRecord(deps, record)
    },
  }
}
