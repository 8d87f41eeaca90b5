import { randomBytes } from 'node:crypto'
import { mkdir, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { addressOf } from '@muster/contexts/resources/resource.ts'
import type { ProgramResult } from '@muster/runtime/process/run-program.ts'
import { environmentFor, ROOT_ACCOUNT } from '@muster/runtime/process/system-environment.ts'
import { ApplyError, throwIfStopped, toApplyError } from '../apply-error.ts'
import type { TargetMachine } from '../machine.ts'
import { findProgram } from '../programs/find-program.ts'
import { describeRun, keepOutput, OUTPUT_LIMIT } from '../programs/program-output.ts'
import { runInTree } from '../programs/run-in-tree.ts'
import { hasRun, runKeyOf } from '../scripts/owner-script.ts'
import { runOnLiveSystem } from '../scripts/run-on-live-system.ts'
import { guardSshd } from '../services/sshd.ts'
import { FAILED } from '../state/run-state.ts'
import {
  type HandlerWarning,
  notDoneHere,
  type Performed,
  type ResourceHandler,
  type ResourceOf,
  UP_TO_DATE,
} from './handler.ts'

type Script = ResourceOf<'script'>

/**
 * Wrapper shell that puts `amiconfig` in the command line of the script's parent process. Some contexts check for it to
 * detect who is running them. The trailing `exit` stops the shell from exec'ing the script.
 */
const WRAPPER = ['/bin/sh', '-c', '"$@"; exit $?', 'amiconfig'] as const
const SCRIPT_NAME = 'amiconfig-user-data.sh'
/** Runs a script that has not succeeded with its text and inputs, if `guardScript` lets it. The script text never appears in a command line. */
export const scriptHandler: ResourceHandler<'script'> = {
  kind: 'script',
  async inspect(desired, machine) {
    const { setting } = machine
    if (hasRun(desired, machine)) return { ...UP_TO_DATE, notes: ['already ran on this machine'] }
    if (!setting.isRoot) return notDoneHere('the script was not run: it requires root', true)
    const program = await interpreterFor(desired, machine)
    if (program === undefined) return notDoneHere('the script was not run: its shell is not installed', false)
    const notes = setting.isLive ? [] : ['runs in a private copy of the tree; its changes are then copied back']
    return {
      action: 'run',
      notes,
      perform: (target) => (target.isPreview ? Promise.resolve(undefined) : run(desired, target, program)),
    }
  },
}

async function run(desired: Script, machine: TargetMachine, program: readonly string[]): Promise<Performed> {
  const address = addressOf(desired)
  const { result, warnings } = machine.setting.isLive
    ? await guardSshd(machine, desired, desired.name !== undefined && desired.phase === 'before', () =>
        runLive(desired, machine, program),
      )
    : await runBelow(desired, machine, program)
  throwIfStopped(machine.setting.signal)
  const kept = await keepOutput(machine, address, result)
  const hasSucceeded = result.exitCode === 0 && !result.isTimedOut
  machine.recordRun(address, hasSucceeded ? runKeyOf(desired, machine) : FAILED, kept)
  if (hasSucceeded) return { warnings }
  const message = `the script ${describeRun(kept)}`
  if (desired.onFailure === 'abort') {
    throw new ApplyError('command-failed', message, {
      hint: "Check the script's output in that file, then fix the script.",
    })
  }
  return { warnings: [...warnings, { code: result.isTimedOut ? 'script-timeout' : 'script-failed', message }] }
}

async function runBelow(desired: Script, machine: TargetMachine, program: readonly string[]) {
  const outcome = await runInTree(machine, {
    what: `script (${desired.phase})`,
    argv: (directory) => [...WRAPPER, ...program, join(directory, SCRIPT_NAME)],
    account: ROOT_ACCOUNT,
    env: contextEnvironment,
    files: { [SCRIPT_NAME]: desired.text.reveal(), 'user-data': machine.setting.contextText },
    timeoutMs: desired.timeoutSeconds * 1000,
    outputLimit: OUTPUT_LIMIT,
  })
  const warnings: HandlerWarning[] = outcome.leftBehind.map((path) => ({
    code: 'not-carried-over',
    message: `${path}, created by the script, is a device, socket or pipe, or has a name that is not UTF-8`,
  }))
  if (!outcome.isUndoable) {
    warnings.push({
      code: 'not-undoable',
      message: 'overlay mounts are not available here, so the script cannot be undone',
    })
  }
  return { result: outcome.result, warnings }
}

async function runLive(desired: Script, machine: TargetMachine, program: readonly string[]) {
  const { setting } = machine
  const directory = join(setting.stateDirectory, 'run', `amiconfig-${randomBytes(8).toString('hex')}`)
  try {
    await mkdir(directory, { recursive: true, mode: 0o700 })
    await writeFile(join(directory, SCRIPT_NAME), desired.text.reveal(), { mode: 0o600 })
    await writeFile(join(directory, 'user-data'), setting.contextText, { mode: 0o600 })
  } catch (error) {
    throw toApplyError(error, directory, 'written')
  }
  try {
    const call = () =>
      runOnLiveSystem(desired, machine, {
        argv: ['setpriv', '--pdeathsig', 'KILL', ...WRAPPER, ...program, join(directory, SCRIPT_NAME)],
        env: { ...environmentFor(ROOT_ACCOUNT), ...contextEnvironment(directory) },
      })
    const result = await machine.effect({ what: `script (${desired.phase})`, undo: [] }, call)
    return { result: result ?? NOT_RUN, warnings: [] }
  } finally {
    await rm(directory, { recursive: true, force: true })
  }
}

const NOT_RUN: ProgramResult = {
  exitCode: undefined,
  isTimedOut: false,
  startError: 'not run',
  output: new Uint8Array(),
  outputBytes: 0,
  durationMs: 0,
}

/** Variables that CernVM's agent exported for scripts. */
function contextEnvironment(directory: string): Readonly<Record<string, string>> {
  return { AMICONFIG_CONTEXT_URL: `file:${directory}`, AMICONFIG_LOCAL_USER_DATA: join(directory, 'user-data') }
}

async function interpreterFor(desired: Script, machine: TargetMachine): Promise<readonly string[] | undefined> {
  if ((await findProgram(machine.tree, '/bin/sh')) === undefined) return undefined
  const program = await findProgram(machine.tree, desired.interpreter.program)
  if (program === undefined) return undefined
  // Long options come before short ones.
  return [program, ...(desired.interpreter.posix ? ['--posix'] : []), ...(desired.interpreter.flags ?? [])]
}
