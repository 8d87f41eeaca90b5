import type { Plan } from '@muster/contexts/plan/plan.ts'
import type { Change } from '@muster/contexts/resources/change.ts'
import type { ApplyWarning } from '../apply-report.ts'
import type { TargetMachine } from '../machine.ts'
import { type DaemonSource, findConfiguredDaemons } from './configured-daemons.ts'
import { hasSystemd, restartUnit } from './live-service.ts'
import { watchUnit } from './service-check.ts'
import { unitName } from './unit-files.ts'
import { journalHint, readUnitState, type UnitState } from './unit-state.ts'

/** Prefix of a daemon's address. The run state has an entry for each one that an apply has left failed. */
const PREFIX = 'daemon:'

interface Reported {
  readonly changes: Change[]
  readonly warnings: ApplyWarning[]
}

interface Daemon {
  readonly unit: string
  /** Undefined if only an earlier context configured it. */
  readonly source: DaemonSource | undefined
  readonly before: UnitState
}

/**
 * Returns the step that checks the daemons that a plan configures without declaring them, and restarts those that an
 * earlier apply left failed; undefined if there are none. Call it before anything changes.
 */
export async function daemonCheck({ resources }: Plan, machine: TargetMachine, reported: Reported) {
  const configured = findConfiguredDaemons(resources)
  const leftFailed = [...machine.runState.keys()].filter((address) => address.startsWith(PREFIX))
  const units = new Set([...configured.keys(), ...leftFailed.map((address) => address.slice(PREFIX.length))])
  if (units.size === 0 || !machine.setting.isRoot || !(await hasSystemd(machine))) return undefined
  const daemons: Daemon[] = []
  for (const unit of units)
    daemons.push({ unit, source: configured.get(unit), before: await readUnitState(machine, unit) })
  async function run(): Promise<void> {
    const seen = new Set(resources.flatMap((one) => (one.kind === 'service' ? unitName(one.unit) : [])))
    for (const daemon of daemons) {
      const state = await readUnitState(machine, daemon.unit)
      // Two names may be aliases of one unit.
      if (seen.has(state.id) || !shouldCheck(daemon, state)) machine.forgetRun(PREFIX + daemon.unit)
      else await checkDaemon(daemon, state, machine, reported)
      seen.add(state.id)
    }
  }
  return { address: 'daemons', summary: 'check the daemons that the context configures', run }
}

function shouldCheck({ source }: Daemon, { load, isJob, enabled }: UnitState): boolean {
  return load === 'loaded' && !isJob && (source === 'unit' || enabled !== 'disabled')
}

async function checkDaemon(
  daemon: Daemon,
  state: UnitState,
  machine: TargetMachine,
  reported: Reported,
): Promise<void> {
  const { unit, source, before } = daemon
  const address = PREFIX + unit
  const isRetry = machine.runState.has(address)
  machine.forgetRun(address)
  const isDown = state.active === 'failed' || state.isRestarting
  if (isRetry && (isDown || (state.active === 'inactive' && state.enabled === 'enabled'))) {
    await restartUnit(machine, unit)
    const change = { action: 'update', kind: 'service', undo: 'best-effort' } as const
    reported.changes.push({ ...change, address, summary: `start ${unit}`, notes: ['it had failed'] })
  }
  const problem = await findProblem(machine, unit)
  if (problem === undefined) return
  const wasBroken = before.isRestarting || (before.active === 'failed' && before.invocation === state.invocation)
  const isOurs = source !== undefined && (isRetry || !wasBroken)
  if (isOurs) machine.recordFailure(address)
  const code = isOurs ? 'service-failed' : 'daemon-failed'
  reported.warnings.push({ address, code, message: `${unit} ${problem}`, hint: journalHint(unit) })
}

/** Unlike a declared service, a daemon may be stopped or slow to start. */
async function findProblem(machine: TargetMachine, unit: string): Promise<string | undefined> {
  const problem = await watchUnit(machine, unit)
  if (problem === undefined) return undefined
  const { active, isRestarting, restarts } = await readUnitState(machine, unit)
  return active === 'failed' || isRestarting || (active !== 'inactive' && restarts > 0) ? problem : undefined
}
