import { CloudError, type CloudErrorCode } from '@muster/clouds/cloud/cloud-error.ts'
import type { CliDeps } from '../deps.ts'
import { GatewayError } from '../gateway-error.ts'
import type { GatewayJob } from './gateway-job.ts'
import { type GatewayRecord, saveGatewayRecord } from './gateway-records.ts'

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

const FIRST_POLL_MS = 200
const MAX_POLL_MS = 3000
/** The pause between polls as a share of the time waited so far, which bounds the delay that polling adds. */
const POLL_SHARE = 0.05
const TRANSIENT: ReadonlySet<CloudErrorCode> = new Set(['unavailable', 'throttled', 'ambiguous', 'conflict'])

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
 * Repeats `attempt` until it returns a value. Transient errors of the cloud count as "not yet".
 *
 * @param what - completes "Timed out waiting for"
 * @throws {GatewayError} gateway-failed - the timeout has passed
 */
export async function waitFor<T>(
  { clock, signal }: Pick<CliDeps, 'clock' | 'signal'>,
  what: string,
  timeoutMs: number,
  attempt: (waitedMs: number) => Promise<T | undefined>,
): Promise<T> {
  const startedAt = clock.monotonic()
  for (;;) {
    const waitedMs = clock.monotonic() - startedAt
    let cause: CloudError | undefined
    try {
      const result = await attempt(waitedMs)
      if (result !== undefined) return result
    } catch (error) {
      if (!(error instanceof CloudError && TRANSIENT.has(error.code))) throw error
      cause = error
    }
    if (waitedMs >= timeoutMs) {
      const message = `Timed out after ${timeoutMs / 1000} s waiting for ${what}${cause ? `: ${cause.message}` : ''}`
      throw new GatewayError('gateway-failed', message, { cause, hint: 'Run the same command again to keep waiting.' })
    }
    await clock.sleep(Math.min(MAX_POLL_MS, Math.max(FIRST_POLL_MS, waitedMs * POLL_SHARE)), signal)
  }
}
