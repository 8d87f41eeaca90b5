import { randomBytes } from 'node:crypto'
import { mkdir, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { addressOf } from '@muster/contexts/resources/resource.ts'
import { runProgram } from '@muster/runtime/process/run-program.ts'
import { environmentFor, ROOT_ACCOUNT } from '@muster/runtime/process/system-environment.ts'
import { throwIfStopped, toApplyError } from '../apply-error.ts'
import { MERGED_FILE } from '../cloud-init/instance-files.ts'
import { saveModuleFiles } from '../cloud-init/module-files.ts'
import { findDueModules, recordModules } from '../cloud-init/module-runs.ts'
import { protectDisks, recordDiskEntries } from '../cloud-init/protect-disks.ts'
import { performAndRecord } from '../inventory/record-change.ts'
import type { TargetMachine } from '../machine.ts'
import { findProgram } from '../programs/find-program.ts'
import { describeRun, keepOutput, OUTPUT_LIMIT, reportOutput } from '../programs/program-output.ts'
import { AFTER_APPLY } from '../scripts/defer-shutdown.ts'
import { hasRun, runKeyOf } from '../scripts/owner-script.ts'
import { guardSshd } from '../services/sshd.ts'
import { APPLY_LOCK } from '../state/apply-lock.ts'
import { FAILED } from '../state/run-state.ts'
import { isFailure } from '../warning-codes.ts'
import {
  type Finding,
  type NotDoneNote,
  notDoneHere,
  type Performed,
  type ResourceHandler,
  type ResourceOf,
  UP_TO_DATE,
} from './handler.ts'

type Step = ResourceOf<'cloud-init'>

/**
 * Runs the modules in its arguments. As at boot, a failure does not stop the later ones. `--force` runs them on a
 * machine without a data source too. The configuration is named by `CLOUD_CFG`, because the place of `--file` on the
 * command line differs between versions.
 *
 * cloud-init merges it over the machine's own user-data. That is hidden from the modules that would otherwise format its
 * disks or run its commands a second time.
 */
const RUN_MODULES = `alone() {
  unshare --mount --propagation slave sh -c '[ ! -e "$0" ] || mount --bind /dev/null "$0" && exec "$@"' ${MERGED_FILE} "$@"
}
code=0; for name; do
  case $name in disk_setup | snap | package_*) how=alone ;; *) how= ;; esac
  $how cloud-init --force single --name "$name" --frequency always || { code=1; echo "$name failed"; }
done`

const ALREADY_RAN: Finding = { ...UP_TO_DATE, notes: ['already ran with this configuration'] }

/** Has the machine's own cloud-init run modules that Muster does not implement, each once per configuration. */
export const cloudInitHandler: ResourceHandler<'cloud-init'> = {
  kind: 'cloud-init',
  async inspect(desired, machine) {
    const { setting } = machine
    if (hasRun(desired, machine)) return ALREADY_RAN
    const start = `${desired.modules.join(', ')} did not run`
    // Modules partition disks, set the clock and reboot, and a chroot confines none of that.
    if (!setting.isLive) return notRun(`${start}: cloud-init only runs on a live system`, { isSkipped: true })
    if (!setting.isRoot) return notDoneHere(`${start}: cloud-init requires root`, true)
    if ((await findProgram(machine.tree, 'cloud-init')) === undefined) {
      const hint = 'Use an image with cloud-init, or replace these keys with write_files and runcmd.'
      return notRun(`${start}: cloud-init is not installed`, { hint })
    }
    const modules = findDueModules(desired, machine)
    if (modules.length === 0) {
      // The step belongs to the context even if it does not run, so leaving the context reports what remains of it.
      await performAndRecord(desired, machine, async () => undefined)
      machine.setRunState(addressOf(desired), runKeyOf(desired, machine))
      return ALREADY_RAN
    }
    const skipped = desired.modules.filter((name) => !modules.includes(name))
    const { step, warnings, notes } = await protectDisks({ ...desired, modules }, machine)
    if (step.modules.length === 0) return { action: 'none', warnings }
    const key = warnings.some(isFailure) ? '' : runKeyOf(desired, machine)
    const isBeforeSshd = modules.some((name) => name === 'ssh' || name === 'write_files')
    const guarded = (target: TargetMachine) => guardSshd(target, desired, isBeforeSshd, () => run(step, key, target))
    return {
      action: 'run',
      warnings,
      notes: skipped.length === 0 ? notes : [...notes, `unchanged, and not run again: ${skipped.join(', ')}`],
      async perform(target) {
        const files = await saveModuleFiles(step, target)
        if (target.isPreview) return { notes: files.notes }
        const performed = await guarded(target)
        await files.record()
        recordModules(step, target.runState.get(addressOf(step)) !== FAILED, target)
        return { ...performed, notes: [...files.notes, ...(performed?.notes ?? [])] }
      },
    }
  },
}

function notRun(reason: string, details: Pick<NotDoneNote, 'hint' | 'isSkipped'>): Finding {
  return { ...notDoneHere(reason, false), notDone: [{ reason, needsRoot: false, ...details }] }
}

/** @param key - recorded if the step succeeds; empty if the next apply must try it again anyway */
async function run(desired: Step, key: string, machine: TargetMachine): Promise<Performed | undefined> {
  const { setting } = machine
  const name = `muster-cloud-init-${randomBytes(8).toString('hex')}`
  const directory = join(setting.stateDirectory, 'run', name)
  const file = join(directory, 'cloud-config.yaml')
  const argv = commandFor(desired, { name, directory, file, lock: join(setting.stateDirectory, APPLY_LOCK) })
  await machine.scratch(directory)
  try {
    await mkdir(directory, { recursive: true, mode: 0o700 })
    await writeFile(file, desired.config.reveal(), { mode: 0o600 })
  } catch (error) {
    throw toApplyError(error, directory, 'written')
  }
  await recordDiskEntries(desired, machine)
  const what = `cloud-init (${desired.modules.join(', ')})`
  const result = await machine.effect({ what, undo: [] }, () =>
    runProgram({
      argv,
      env: { ...environmentFor(ROOT_ACCOUNT), PATH: setting.path, CLOUD_CFG: file },
      clock: setting.clock,
      timeoutMs: desired.timeoutSeconds * 1000,
      outputLimit: OUTPUT_LIMIT,
      onLine: reportOutput(machine),
      signal: setting.signal,
    }),
  )
  const isDone = result?.exitCode === 0 && !result.isTimedOut
  if (!isDone || desired.isAfterApply !== true) await rm(directory, { recursive: true, force: true })
  throwIfStopped(setting.signal)
  if (result === undefined) return undefined
  const kept = await keepOutput(machine, addressOf(desired), result)
  machine.recordRun(addressOf(desired), isDone ? key : FAILED, kept)
  if (isDone) return undefined
  const hint = 'See /var/log/cloud-init.log for the reason, then apply again.'
  return { notDone: [{ reason: `${what} ${describeRun(kept)}`, needsRoot: false, hint }] }
}

interface Locations {
  /** Unique name of this run. */
  readonly name: string
  readonly directory: string
  readonly file: string
  readonly lock: string
}

/**
 * A reboot during an apply would roll the apply back and start it again, forever. A step that may reboot therefore
 * waits in a transient unit for the lock of the apply, and is canceled if the apply is rolled back.
 */
function commandFor({ modules, isAfterApply }: Step, { name, directory, file, lock }: Locations) {
  if (isAfterApply !== true) {
    const script = `${RUN_MODULES}; exit $code`
    return ['setpriv', '--pdeathsig', 'KILL', 'sh', '-c', script, 'cloud-init', ...modules] as const
  }
  // A rollback removes the configuration.
  const wait = `${AFTER_APPLY}; test -e "$CLOUD_CFG" || exit 0`
  const script = `${wait}; ${RUN_MODULES}; rm -r "$DIRECTORY"; exit $code`
  const variables = Object.entries({ CLOUD_CFG: file, DIRECTORY: directory, LOCK: lock })
  // power_state leaves a child behind that acts once cloud-init has exited.
  const options = ['--collect', `--unit=${name}`, '--property=KillMode=process']
  const environment = variables.map(([key, value]) => `--setenv=${key}=${value}`)
  const command = ['sh', '-c', script.replaceAll('$', '$$$$'), 'cloud-init', ...modules]
  return ['systemd-run', ...options, ...environment, ...command] as const
}
