import { join } from 'node:path'
import { stretched } from '@muster/protocol/time/timeout-factor.ts'
import { HOUR_MS, MINUTE_MS } from '@muster/protocol/time/units.ts'
import { SERVICE_UNIT, type UnitProblem } from '@muster/protocol/wire/clusters/repair.ts'
import { replaceFile } from '@muster/runtime/files/durable-file.ts'
import { readIfPresent } from '@muster/runtime/files/read-file.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'

/** Dependencies of `createUnitRepair`. */
export interface UnitRepairDeps {
  readonly clock: Clock
  readonly log: Log
  readonly stateDirectory: string
  /** Runs a program. @returns its output; undefined if it failed */
  run(argv: readonly [string, ...string[]], signal: AbortSignal): Promise<string | undefined>
}

/** What a machine knows about its own services. */
export interface ServiceHealth {
  /** The ports that have a probe. */
  readonly ports: readonly number[]
  /** Their combined result; `passing` if there are none. */
  readonly probe: 'passing' | 'failing'
  /** Undefined unless this is a worker of a batch system that Muster can check. */
  readonly isInQueue: boolean | undefined
  readonly isInUse: boolean
}

/** Has the names of the units that ran when the machine was last healthy. A unit that is down has no port to find it by. */
const UNITS_FILE = 'service-units'
/** In the order in which they depend on each other. */
const BATCH_UNITS = ['munge.service', 'slurmd.service', 'condor.service']
/** Units that listen on behalf of other programs, all of which a restart would end. */
const SHARED_UNITS = /^(muster-agent|docker|containerd|sshd?|crond?|cloud-final|user@\d+)\.service$/
/** It leaves time for systemd's own restart, and for the cloud agent to announce ours. */
const RESTART_AFTER_MS = 2 * MINUTE_MS
/** Minimum interval between two restarts of one unit. */
const RESTART_INTERVAL_MS = HOUR_MS

/**
 * The first step of a repair: restarts a service that has crashed or hangs, but not one that was stopped. The cloud agent
 * takes the further steps.
 *
 * @returns a function to call with each result of the health checks. It throws errors of the state directory
 */
export function createUnitRepair({ clock, log, stateDirectory, run }: UnitRepairDeps) {
  const file = join(stateDirectory, UNITS_FILE)
  const restartedAt = new Map<string, number>()
  /** The health for which the units were last recorded. Undefined until it has been good since this agent's start. */
  let recordedFor: string | undefined
  let failingSince: number | undefined

  async function readStates(units: readonly string[], signal: AbortSignal) {
    if (units.length === 0) return []
    const text = await run(['systemctl', 'show', '--property=Id,LoadState,ActiveState,SubState,Job', ...units], signal)
    return (text ?? '').split('\n\n').flatMap(parseUnit)
  }

  async function recordUnits({ ports, isInQueue }: ServiceHealth, signal: AbortSignal): Promise<void> {
    const key = JSON.stringify([ports, isInQueue])
    if (key === recordedFor) return
    const filter = ports.map((port) => `sport = :${port}`).join(' or ')
    const sockets = ports.length === 0 ? '' : await run(['ss', '--listening', '--tcp', '--processes', filter], signal)
    const pids = sockets?.match(/(?<=,pid=)\d+/g)
    const owners = pids ? await run(['ps', '-ww', '-o', 'unit=', '-p', pids.join(',')], signal) : ''
    const candidates = new Set([...(isInQueue ? BATCH_UNITS : []), ...parseNames(owners ?? '')])
    const running = (await readStates([...candidates], signal)).filter(({ state }) => state === 'running')
    await replaceFile(file, running.map(({ unit }) => `${unit}\n`).join(''))
    recordedFor = key
  }

  async function findCause({ probe }: ServiceHealth, signal: AbortSignal) {
    const units = await readStates(parseNames(await readIfPresent(file)), signal)
    const down = units.find(({ state }) => state === 'stopped') ?? units.find(({ state }) => state === 'crashed')
    // The probes' result does not say which of several services hangs. One that has never passed may still be starting.
    const isHung = probe === 'failing' && recordedFor !== undefined && units.length === 1
    return down ?? (isHung ? units.find(({ state }) => state === 'running') : undefined)
  }

  return async (health: ServiceHealth, signal: AbortSignal): Promise<UnitProblem | undefined> => {
    if (health.probe === 'passing' && health.isInQueue !== false) {
      failingSince = undefined
      if (health.ports.length > 0 || health.isInQueue) await recordUnits(health, signal)
      return undefined
    }
    const now = clock.monotonic()
    const cause = await findCause(health, signal)
    if (cause === undefined || cause.state === 'stopped') {
      failingSince = undefined
      return cause && { unit: cause.unit, state: 'stopped' }
    }
    const { unit, state } = cause
    failingSince ??= now
    if (now - (restartedAt.get(unit) ?? Number.NEGATIVE_INFINITY) < RESTART_INTERVAL_MS)
      return { unit, state: 'restarted' }
    // Jobs may be among the processes of a unit that is running, as they are with HTCondor.
    const mustWait = state === 'running' && health.isInUse
    if (mustWait || now - failingSince < stretched(clock, RESTART_AFTER_MS)) return { unit, state: 'failing' }
    log.warn({ unit }, 'restarting a service that keeps failing')
    restartedAt.set(unit, now)
    await run(['systemctl', 'reset-failed', unit], signal)
    await run(['systemctl', '--no-block', 'restart', unit], signal)
    return { unit, state: 'restarted' }
  }
}

function parseNames(text: string): readonly string[] {
  return text.split(/\s+/).filter((name) => SERVICE_UNIT.test(name) && !SHARED_UNITS.test(name))
}

interface Unit {
  readonly unit: string
  /** `other`: it is starting, stopping or waiting for another unit, or its state is not known here. */
  readonly state: 'running' | 'stopped' | 'crashed' | 'other'
}

/** Parses one unit's part of `systemctl show`. Returns an empty list if there is no such unit. */
function parseUnit(text: string): readonly Unit[] {
  const field = (name: string) => new RegExp(`^${name}=(.*)$`, 'm').exec(text)?.[1] ?? ''
  const [unit, active] = [field('Id'), field('ActiveState')]
  if (!SERVICE_UNIT.test(unit) || field('LoadState') === 'not-found') return []
  if (active === 'active') return [{ unit, state: 'running' }]
  if (field('LoadState') === 'masked' || (active === 'inactive' && field('Job') === ''))
    return [{ unit, state: 'stopped' }]
  return [{ unit, state: active === 'failed' || field('SubState').startsWith('auto-restart') ? 'crashed' : 'other' }]
}
