import type { CliDeps } from '../deps.ts'
import { type GatewayRecord, saveGatewayRecord } from '../gateway-access/gateway-records.ts'
import { GatewayError } from '../gateway-error.ts'
import type { GatewayJob } from './gateway-job.ts'
import { poll } from './retries.ts'

/** One call of `ensureGateway`. */
export interface GatewayRun {
  readonly deps: CliDeps
  readonly job: GatewayJob
  /** Reports the step that begins. */
  step(text: string): void
  /** The last step that was reported. */
  lastStep(): string
  record(): GatewayRecord
  /** Changes the record durably. An undefined value removes its field. */
  save(change: { readonly [Key in keyof GatewayRecord]?: GatewayRecord[Key] | undefined }): Promise<void>
}

/** Starts a run. The record is not written until it changes. */
export function startRun(
  deps: CliDeps,
  job: GatewayJob,
  initial: GatewayRecord,
  report: (text: string) => void,
): GatewayRun {
  let record = initial
  let last = 'Checking the gateway'
  return {
    deps,
    job,
    step(text) {
      last = text
      report(text)
    },
    lastStep: () => last,
    record: () => record,
    async save(change) {
      const fields = Object.entries({ ...record, ...change }).filter(([, value]) => value !== undefined)
      record = Object.fromEntries(fields) as GatewayRecord
      await saveGatewayRecord(deps, record)
    },
  }
}

/**
 * Polls for the result of one step of a gateway's setup.
 *
 * @param what - completes "Timed out waiting for"
 * @throws {GatewayError} gateway-failed - the timeout has passed
 */
export async function waitFor<T>(
  deps: Pick<CliDeps, 'clock' | 'signal'>,
  what: string,
  timeoutMs: number,
  attempt: (waitedMs: number) => Promise<T | undefined>,
): Promise<T> {
  return await poll(deps, timeoutMs, attempt, (cause) => {
    const message = `Timed out after ${timeoutMs / 1000} s waiting for ${what}${cause ? `: ${cause.message}` : ''}`
    return new GatewayError('gateway-failed', message, { cause, hint: 'Run the same command again to keep waiting.' })
  })
}
