import type { ServiceResource } from '@muster/contexts/resources/resource.ts'
import { type Finding, type HandlerWarning, UP_TO_DATE } from '../handlers/handler.ts'
import type { Machine } from '../machine.ts'

/** Timeout for starting a service. It exceeds systemd's default start timeout of 90 s. */
const START_TIMEOUT_MS = 120_000

/** Services that cannot reload are restarted. */
const RELOAD = 'try-reload-or-restart'

interface LiveState {
  readonly load: string
  readonly active: string
  readonly enabled: string
}

/**
 * Compares a service on the live system with its desired state. Changes go through systemd, and undo is best-effort.
 */
export async function inspectLiveService(
  machine: Machine,
  unit: string,
  { restartOn, reloadOn = [], whenMissing }: Pick<ServiceResource, 'restartOn' | 'reloadOn' | 'whenMissing'>,
): Promise<Finding> {
  const state = await readState(machine, unit)
  if (state.load === 'masked') return warn('unit-masked', `${unit} is masked on this machine and was not started`)
  if (state.load !== 'loaded' && whenMissing === 'skip') return UP_TO_DATE
  if (state.load !== 'loaded') return warn('unit-missing', `the service ${unit} is not installed on this machine`)
  const isOn = state.active === 'active' || state.active === 'reloading' || state.active === 'activating'
  const isEnabled = state.enabled !== 'disabled'
  const isChanged = (path: string) => isOn && machine.changedPaths.has(path)
  const isRestarted = restartOn.some(isChanged)
  const isReloaded = !isRestarted && reloadOn.some(isChanged)
  if (isOn && isEnabled && !isRestarted && !isReloaded) return UP_TO_DATE
  const notes = [
    ...(isEnabled ? [] : ['is not enabled']),
    ...(isOn ? [] : [`is ${state.active}`]),
    ...(isRestarted || isReloaded ? ['its configuration changes'] : []),
  ]
  return {
    action: isOn || isEnabled ? 'update' : 'create',
    undo: 'best-effort',
    notes,
    async perform(target) {
      const warnings: HandlerWarning[] = []
      if (!isEnabled) {
        await call(target, unit, 'enable', [['systemctl', '--no-reload', 'disable', unit]], warnings)
      }
      if (isRestarted) await call(target, unit, 'restart', [['systemctl', 'try-restart', unit]], warnings)
      else if (isReloaded) await call(target, unit, RELOAD, [['systemctl', RELOAD, unit]], warnings)
      else if (!isOn) await call(target, unit, 'start', [['systemctl', 'stop', unit]], warnings)
      return { warnings }
    },
  }
}

async function call(
  machine: Machine,
  unit: string,
  verb: 'enable' | 'start' | 'restart' | typeof RELOAD,
  undo: readonly (readonly string[])[],
  warnings: HandlerWarning[],
): Promise<void> {
  const argv = ['systemctl', ...(verb === 'enable' ? ['--no-reload'] : []), verb, unit] as const
  const result = await machine.effect({ what: `service ${unit}: ${verb}`, undo }, () =>
    machine.runTool({ argv: [...argv], timeoutMs: START_TIMEOUT_MS, isWaiting: true }),
  )
  if (result === undefined || result.exitCode === 0) return
  warnings.push({ code: 'service-failed', message: `${argv.join(' ')} failed; see journalctl -u ${unit}` })
}

async function readState(machine: Machine, unit: string): Promise<LiveState> {
  const properties = ['LoadState', 'ActiveState', 'UnitFileState']
  const result = await machine.runTool({ argv: ['systemctl', 'show', '-p', properties.join(','), unit] })
  const text = new TextDecoder().decode(result.output)
  const value = (key: string) => new RegExp(`^${key}=(.*)$`, 'm').exec(text)?.[1] ?? ''
  return { load: value('LoadState'), active: value('ActiveState'), enabled: value('UnitFileState') }
}

function warn(code: HandlerWarning['code'], message: string): Finding {
  return { ...UP_TO_DATE, warnings: [{ code, message }], notes: [message] }
}
