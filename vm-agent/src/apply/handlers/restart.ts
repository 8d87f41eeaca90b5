import { hasSystemd, restartCall } from '../services/live-service.ts'
import { findSshdProblem, RESTART_SSHD, sshdError } from '../services/sshd.ts'
import { isRunning, journalHint, readUnitState } from '../services/unit-state.ts'
import { type ResourceHandler, UP_TO_DATE } from './handler.ts'

/** Restarts a daemon whose files this apply has changed. A later command may repair a service, so `daemonCheck` judges it. */
export const restartHandler: ResourceHandler<'restart'> = {
  kind: 'restart',
  async inspect({ unit, paths, secrets }, machine) {
    if (![...machine.changedPaths].some((path) => paths.some((start) => path.startsWith(start)))) return UP_TO_DATE
    if (!(await hasSystemd(machine))) {
      const reason = `${unit} was not checked or restarted: systemd is not running here`
      return { ...UP_TO_DATE, notDone: [{ reason, needsRoot: false, isSkipped: !machine.setting.isLive }] }
    }
    const isSshd = unit === 'sshd'
    if (!isSshd && !isRunning(await readUnitState(machine, unit))) return UP_TO_DATE
    const call = isSshd ? RESTART_SSHD : restartCall([unit, unit.replace(/\.socket$/, '.service')])
    const check = async (hasFailed?: boolean) => {
      const problem = isSshd ? await findSshdProblem(machine, hasFailed) : undefined
      if (problem !== undefined) throw sshdError(problem, secrets)
    }
    return {
      action: 'update',
      async perform(target) {
        if (target.isPreview) return undefined
        await check()
        const result = await target.effect({ what: `restart of ${unit}`, undo: [call.argv] }, () =>
          target.runTool(call),
        )
        if (result?.exitCode === 0 || unit.endsWith('.service')) return undefined
        await check(true)
        return { warnings: [{ code: 'service-failed', message: `${unit} did not restart`, hint: journalHint(unit) }] }
      },
    }
  },
}
