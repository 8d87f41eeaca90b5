import { parseJson } from '@muster/protocol/encoding/json.ts'
import { backoffMs } from '@muster/protocol/time/backoff.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { type Static, type TSchema, Type } from 'typebox'
import { CloudError } from '../../cloud/cloud-error.ts'
import type { CloudHttp } from '../../http/cloud-http.ts'
import { decodeResponse } from '../../http/decode-response.ts'
import { readAllPages } from '../../http/pagination.ts'
import { jobError, toCloudError } from './cloudstack-error.ts'
import { type CloudstackKey, signedQuery } from './sign.ts'

/** Parameters of an API command. Names are lowercase. */
export type Parameters = Readonly<Record<string, string>>

/** A client for the signed CloudStack API. It never retries. */
export interface CloudstackClient {
  /** Runs a command and returns the content of `{"…response": …}`. */
  call(command: string, parameters: Parameters, signal: AbortSignal): Promise<unknown>
  /**
   * Runs an asynchronous command and waits for its job. CloudStack accepts almost any such command, and checks
   * permissions and states only in the job.
   *
   * @throws {CloudError} the job's error; unavailable - the job is still running after `JOB_TIMEOUT_MS`
   */
  run(command: string, parameters: Parameters, signal: AbortSignal): Promise<void>
  /** Returns the state of an asynchronous job. */
  job(jobid: string, signal: AbortSignal): Promise<JobState>
  /** Runs a list command and returns the entries of all pages. */
  list<S extends TSchema>(
    query: { readonly command: string; readonly key: string; readonly row: S },
    parameters: Parameters,
    signal: AbortSignal,
  ): Promise<readonly Static<S>[]>
}

/** The state of an asynchronous job. */
export type JobState =
  | { readonly type: 'running' | 'succeeded' }
  | { readonly type: 'failed'; readonly error: CloudError }

const StartedJob = Type.Object({ jobid: Type.String({ minLength: 1 }) })
const Job = Type.Object({ jobstatus: Type.Number(), jobresult: Type.Optional(Type.Unknown()) })
const JOB_TIMEOUT_MS = 180_000
const JOB_POLL_BASE_MS = 100
const JOB_POLL_MAX_MS = 5_000

/** Page size. CloudStack rejects larger pages by default. */
const PAGE_SIZE = 500

/** Creates the client. @param readKey - called for each request, so a rotated key takes effect immediately */
export function createCloudstackClient(
  endpoint: string,
  readKey: () => Promise<CloudstackKey>,
  http: CloudHttp,
  clock: Clock,
): CloudstackClient {
  const call = async (command: string, parameters: Parameters, signal: AbortSignal) => {
    const query = signedQuery({ ...parameters, command }, await readKey(), clock.now())
    // Only a deploy is unsafe to retry, because it could create a second machine.
    const isRepeatable = command !== 'deployVirtualMachine'
    const response = await http(
      /^(list|query)/.test(command)
        ? { method: 'GET', url: `${endpoint}?${query}`, signal }
        : { method: 'POST', url: endpoint, headers: FORM_HEADERS, body: query, isRepeatable, signal },
    )
    const body = response.status === 200 ? parseJson(response.text) : undefined
    const name = `${command.toLowerCase()}response`
    if (typeof body === 'object' && body !== null && name in body) return Reflect.get(body, name) as unknown
    throw toCloudError(response, isRepeatable, clock.now())
  }
  const job = async (jobid: string, signal: AbortSignal): Promise<JobState> => {
    const { jobstatus, jobresult } = decodeResponse(
      Job,
      await call('queryAsyncJobResult', { jobid }, signal),
      'CloudStack',
    )
    if (jobstatus === 0) return { type: 'running' }
    return jobstatus === 1 ? { type: 'succeeded' } : { type: 'failed', error: jobError(jobresult) }
  }
  return {
    call,
    job,
    async run(command, parameters, signal) {
      const { jobid } = decodeResponse(StartedJob, await call(command, parameters, signal), 'CloudStack')
      const deadline = clock.monotonic() + JOB_TIMEOUT_MS
      for (let polls = 0; clock.monotonic() < deadline; polls++) {
        const state = await job(jobid, signal)
        if (state.type === 'failed') throw state.error
        if (state.type === 'succeeded') return
        await clock.sleep(backoffMs(polls, JOB_POLL_BASE_MS, JOB_POLL_MAX_MS), signal)
      }
      throw new CloudError('unavailable', `CloudStack has not finished ${command} yet (job ${jobid})`)
    },
    list({ command, key, row }, parameters, signal) {
      // An empty result has neither the list nor its count.
      const schema = Type.Object({ count: Type.Optional(Type.Number()), [key]: Type.Optional(Type.Array(row)) })
      let page = 0
      return readAllPages(async ({ offset }) => {
        page += 1
        const pageParameters = { ...parameters, page: String(page), pagesize: String(PAGE_SIZE) }
        const response = decodeResponse(schema, await call(command, pageParameters, signal), 'CloudStack')
        const rows = (response[key] ?? []) as readonly (Static<typeof row> & { readonly id: string })[]
        const { count = rows.length < PAGE_SIZE ? 0 : Number.POSITIVE_INFINITY } = response
        return { rows, isLast: rows.length === 0 || offset + rows.length >= Number(count) }
      })
    },
  }
}

const FORM_HEADERS = { 'content-type': 'application/x-www-form-urlencoded' }

/** Whether an error means that the resource does not exist. */
export function isNotFound(error: unknown): boolean {
  if (!(error instanceof CloudError) || error.code !== 'invalid') return false
  return /entity does not exist|unable to find (a|the)? ?(virtual machine|vm|uservm)/i.test(error.message)
}
