import { addressOf, type ServiceResource } from '@muster/contexts/resources/resource.ts'
import { type Finding, type HandlerWarning, type Performed, UP_TO_DATE, warning } from '../handlers/handler.ts'
import type { TargetMachine, ToolCall } from '../machine.ts'
import { FAILED } from '../state/run-state.ts'
import { findUnit } from './unit-files.ts'
import { isRunning, journalHint, readUnitState, type UnitState } from './unit-state.ts'

/** Timeout for starting a service. It exceeds systemd's default start timeout of 90 s. */
const START_TIMEOUT_MS = 120_000

/** Services that cannot reload are restarted. */
const RELOAD = 'try-reload-or-restart'
const DAEMON_RELOAD = ['systemctl', 'daemon-reload'] as const

/** Whether the machine is the running system, and systemd manages it. */
export async function hasSystemd({ setting, tree }: TargetMachine): Promise<boolean> {
  return setting.isLive && (await tree.entry('/run/systemd/system'))?.type === 'directory'
}

/**
 * Compares a service on the live system with its desired state. Changes go through systemd, and undo is best-effort.
 */
export async function inspectLiveService(
  machine: TargetMachine,
  unit: string,
  desired: ServiceResource,
): Promise<Finding> {
  const state = await readFreshState(machine, unit)
  if (state.load === 'masked') return warning('unit-masked', `${unit} is masked on this machine and was not started`)
  if (state.load !== 'loaded' && (await isPlannedUnit(machine, unit))) return { action: 'create', undo: 'best-effort' }
  if (state.load === 'bad-setting' || state.load === 'error')
    return warning('service-failed', `systemd cannot load ${unit}; see "systemctl status ${unit}"`)
  if (state.load !== 'loaded' && desired.whenMissing === 'skip') return UP_TO_DATE
  if (state.load !== 'loaded') return warning('unit-missing', `the service ${unit} is not installed on this machine`)
  const isEnabled = state.enabled !== 'disabled'
  const verb = verbFor(desired, state, machine)
  if (isEnabled && verb === undefined) return UP_TO_DATE
  const notes = [...(isEnabled ? [] : ['is not enabled']), ...(verb === undefined ? [] : [reasonFor(state)])]
  return {
    action: isRunning(state) || isEnabled ? 'update' : 'create',
    undo: 'best-effort',
    notes,
    perform: async (target) => (target.isPreview ? undefined : change(target, { unit, desired, state, verb })),
  }
}

/** systemd remembers that it could not load a unit, even after its file has returned or was corrected. */
async function readFreshState(machine: TargetMachine, unit: string): Promise<UnitState> {
  const state = await readUnitState(machine, unit)
  if (state.load === 'loaded' || machine.isPreview || (await findUnit(machine.tree, unit)).found !== 'unit')
    return state
  await machine.runTool({ argv: DAEMON_RELOAD })
  return readUnitState(machine, unit)
}

/** Whether a dry run has the unit's file. It writes files only in memory, where systemd cannot see them. */
async function isPlannedUnit({ isPreview, tree }: TargetMachine, unit: string): Promise<boolean> {
  return isPreview && (await findUnit(tree, unit)).found === 'unit'
}

type Verb = 'enable' | 'start' | 'restart' | typeof RELOAD

/** Whether a unit may have read its configuration already. One that is still starting may have. */
function isUp(state: UnitState): boolean {
  return isRunning(state) || (state.active === 'activating' && !state.isRestarting)
}

/** Returns what makes the service run with its current configuration; undefined if it does. */
function verbFor(
  desired: ServiceResource,
  state: UnitState,
  { changedPaths, runState }: TargetMachine,
): Verb | undefined {
  if (!isUp(state)) return state.isRestarting ? 'restart' : 'start'
  const isChanged = (path: string) => changedPaths.has(path)
  if (desired.restartOn.some(isChanged)) return 'restart'
  if (desired.reloadOn?.some(isChanged) === true || runState.get(addressOf(desired)) === FAILED) return RELOAD
  return isRunning(state) ? undefined : 'start'
}

function reasonFor(state: UnitState): string {
  if (isRunning(state)) return 'its configuration changes'
  return state.isRestarting ? 'keeps restarting' : `is ${state.active}`
}

interface ServiceChange {
  readonly unit: string
  readonly desired: ServiceResource
  readonly state: UnitState
  readonly verb: Verb | undefined
}

async function change(machine: TargetMachine, { unit, desired, state, verb }: ServiceChange): Promise<Performed> {
  // systemd caches its search path, so NeedDaemonReload misses the first drop-in of a unit that is already loaded.
  const isStale = state.needsReload || verb === 'start' || verb === 'restart'
  if (isStale && !machine.systemd.isReloaded)
    machine.systemd.isReloaded = (await machine.runTool({ argv: DAEMON_RELOAD })).exitCode === 0
  // Otherwise systemd would refuse a unit that has failed too often.
  if (state.active === 'failed') await machine.runTool({ argv: ['systemctl', 'reset-failed', unit] })
  const warnings: (HandlerWarning | undefined)[] = []
  if (state.enabled === 'disabled') {
    machine.systemd.hasEnabledUnits = true
    warnings.push(await callSystemctl(machine, unit, 'enable', [['systemctl', '--no-reload', 'disable', unit]]))
  }
  if (verb !== undefined) {
    const reread = [...(isStale ? [DAEMON_RELOAD] : []), ['systemctl', verb === RELOAD ? RELOAD : 'try-restart', unit]]
    const undo = verb !== 'start' && isUp(state) ? reread : [['systemctl', 'stop', unit]]
    const warning = await callSystemctl(machine, unit, verb, undo)
    warnings.push(warning)
    // After a failed reload the service runs with its old configuration, which the next apply could not tell.
    if (verb === RELOAD && warning !== undefined) machine.recordFailure(addressOf(desired))
    else machine.forgetRun(addressOf(desired))
  }
  return { warnings: warnings.filter((one) => one !== undefined) }
}

/**
 * Like `systemctl try-restart`, but also starts the units that have failed, as they may have when this is undone. A socket
 * cannot start while its service runs, so both are stopped first.
 */
export function restartCall(units: readonly string[]): ToolCall {
  const script = `systemctl daemon-reload
units=$(for unit; do systemctl show -p LoadState,ActiveState "$unit" | grep -qE '=(inactive|not-found|masked)' || echo "$unit"; done)
case $units in *.socket*) systemctl stop $units ;; esac
[ -z "$units" ] || { systemctl reset-failed $units; systemctl restart $units; }`
  return { argv: ['sh', '-c', script, 'try-restart', ...new Set(units)], timeoutMs: START_TIMEOUT_MS, isWaiting: true }
}

/** Until a reload, systemd reports a unit that was just enabled as disabled. One reload serves all of an apply's units. */
export async function reloadAfterEnabling(machine: TargetMachine): Promise<void> {
  if (machine.systemd.hasEnabledUnits) await machine.runTool({ argv: DAEMON_RELOAD })
}

/** Starts a unit that has failed, with its current unit file. The caller checks the result. */
export async function restartUnit(machine: TargetMachine, unit: string): Promise<void> {
  await machine.runTool({ argv: DAEMON_RELOAD })
  // The context may have removed the unit's file.
  if ((await readUnitState(machine, unit)).load !== 'loaded') return
  await machine.runTool({ argv: ['systemctl', 'reset-failed', unit] })
  await callSystemctl(machine, unit, 'restart', [['systemctl', 'stop', unit]])
}

async function callSystemctl(
  machine: TargetMachine,
  unit: string,
  verb: Verb,
  undo: readonly (readonly string[])[],
): Promise<HandlerWarning | undefined> {
  const argv = ['systemctl', ...(verb === 'enable' ? ['--no-reload'] : []), verb, unit] as const
  const result = await machine.effect({ what: `service ${unit}: ${verb}`, undo }, () =>
    machine.runTool({ argv: [...argv], timeoutMs: START_TIMEOUT_MS, isWaiting: true }),
  )
  if (result === undefined || result.exitCode === 0) return undefined
  const { failure } = await readUnitState(machine, unit)
  const message = `"${argv.join(' ')}" failed${failure === undefined ? '' : `: the service ${failure}`}`
  return { code: 'service-failed', message, hint: journalHint(unit) }
}
