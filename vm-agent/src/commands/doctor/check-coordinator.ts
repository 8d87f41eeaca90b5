import type { FetchResponse } from '@muster/protocol/api/requester.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { timeoutSignal } from '@muster/runtime/time/clock.ts'
import { createMachineFetch } from '../../machine/machine-fetch.ts'
import type { DoctorCheck, DoctorResult } from './checks.ts'

const TIMEOUT_MS = 10_000
/** Clock skew that triggers a warning. At 2.5 minutes, cluster members reject each other. */
const LARGE_SKEW_MS = 2 * 60_000

/** Checks that the coordinator responds and that the clocks agree. */
export const coordinatorCheck: DoctorCheck = {
  name: 'coordinator',
  async run({ coordinatorUrl, clock, signal }) {
    if (coordinatorUrl === undefined) {
      return {
        status: 'ok',
        message: 'not paired, and no coordinator is configured',
        hint: 'To pair this machine, set "coordinator" in /etc/muster/agent.conf.',
      }
    }
    const deadline = timeoutSignal(clock, TIMEOUT_MS, signal)
    try {
      return judge(coordinatorUrl, await fetchLiveness(coordinatorUrl, deadline.signal), clock.now())
    } catch (error) {
      const why = reasonOf(error)
      const hint = 'Check the address, DNS, the firewall and the clock.'
      return { status: 'fail', message: `${coordinatorUrl} cannot be reached (${why})`, hint }
    } finally {
      deadline.cancel()
    }
  },
}

async function fetchLiveness(coordinatorUrl: string, signal: AbortSignal): Promise<FetchResponse> {
  const how = { method: 'GET', headers: {}, redirect: 'manual', credentials: 'same-origin' } as const
  const response = await createMachineFetch()(`${coordinatorUrl}/livez`, { ...how, signal })
  await response.body?.cancel()
  return response
}

function judge(coordinatorUrl: string, { ok, status, headers }: FetchResponse, now: number): DoctorResult {
  if (status >= 300 && status < 400) {
    const target = printable(headers.get('location') ?? 'another address')
    const hint = 'Set "coordinator" to the URL that it redirects to.'
    return { status: 'fail', message: `${coordinatorUrl} redirects to ${target}`, hint }
  }
  if (!ok) {
    const hint = 'Check the coordinator: it is reachable but unhealthy.'
    return { status: 'warn', message: `${coordinatorUrl} returned HTTP ${status}`, hint }
  }
  const skew = Math.abs(Date.parse(headers.get('date') ?? '') - now)
  if (skew > LARGE_SKEW_MS) {
    const message = `${coordinatorUrl} is reachable, but the clocks differ by ${Math.round(skew / 1000)} s`
    return { status: 'warn', message, hint: 'Set the clock of this machine.' }
  }
  return { status: 'ok', message: `${coordinatorUrl} is reachable` }
}

/** If several addresses were tried, reports the first error. */
function reasonOf(error: unknown): string {
  const cause = error instanceof AggregateError ? error.errors[0] : error
  return systemCode(cause) ?? (error instanceof Error ? error.name : 'unknown error')
}
