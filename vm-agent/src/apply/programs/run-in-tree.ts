import { randomBytes } from 'node:crypto'
import { mkdir, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type ProgramResult, runProgram } from '@muster/runtime/process/run-program.ts'
import { environmentFor, type ProgramAccount } from '@muster/runtime/process/system-environment.ts'
import { ApplyError } from '../apply-error.ts'
import type { TargetMachine } from '../machine.ts'
import { stateInTree } from '../state/state-directory.ts'
import { chooseScratch, type IsolatedRoot, openIsolatedRoot } from './isolated-root.ts'
import { readOverlayDifference } from './overlay-difference.ts'

/** A program to run with the tree as its root. */
export interface TreeProgram {
  /** Description for reports and the journal. Must not contain secrets. */
  readonly what: string
  /** @param directory - where `files` are, as the program sees it */
  readonly argv: (directory: string) => readonly string[]
  readonly account: ProgramAccount
  readonly env?: (directory: string) => Readonly<Record<string, string>>
  /** Files (0600) to place in a private directory (0700) that only this run can see. */
  readonly files?: Readonly<Record<string, string>>
  readonly timeoutMs: number
  readonly outputLimit: number
}

/** The result of `runInTree`. */
export interface TreeRun {
  readonly result: ProgramResult
  /** Whether its effects can be undone exactly. */
  readonly isUndoable: boolean
  /** Paths that were not copied into the tree. */
  readonly leftBehind: readonly string[]
}

/** Runs as PID 1 of the new PID namespace: mounts /proc and enters the chroot. */
const ENTER_SCRIPT = 'root=$1; shift; mount -t proc proc "$root/proc" && exec chroot "$@"'

/**
 * Runs a program chrooted in the tree, in private PID and mount namespaces but on the host's network.
 *
 * The program runs on an overlay, and its changes are then applied to the tree through the journal. They can therefore
 * be undone exactly, and a killed program leaves nothing behind. If no overlay can be mounted, the program runs on the
 * tree itself and cannot be undone.
 */
export async function runInTree(machine: TargetMachine, program: TreeProgram): Promise<TreeRun> {
  const { setting } = machine
  const scratch = await chooseScratch(setting)
  await machine.scratch(scratch)
  try {
    const root = await openIsolatedRoot(setting, scratch)
    try {
      if (!root.isOverlay) {
        const result = await machine.effect({ what: program.what, undo: [] }, () => enter(machine, root, program))
        return { result: required(result), isUndoable: false, leftBehind: [] }
      }
      const result = await enter(machine, root, program)
      const isCarriedOver = !result.isTimedOut && !setting.signal.aborted
      const leftBehind = isCarriedOver ? await carryOver(machine, root) : []
      return { result, isUndoable: true, leftBehind }
    } finally {
      await root.close()
    }
  } finally {
    await rm(scratch, { recursive: true, force: true })
  }
}

async function enter(machine: TargetMachine, root: IsolatedRoot, program: TreeProgram): Promise<ProgramResult> {
  const { setting } = machine
  const { account } = program
  const directory = `/dev/shm/amiconfig-${randomBytes(8).toString('hex')}`
  await mkdir(root.mergedView + directory, { mode: 0o700 })
  for (const [name, text] of Object.entries(program.files ?? {})) {
    await writeFile(root.mergedView + join(directory, name), text, { mode: 0o600, flag: 'wx' })
  }
  const identity = [`--userspec=${account.uid}:${account.gid}`, `--groups=${account.groups.join(',')}`]
  return runProgram({
    argv: [
      'setpriv',
      ...['--pdeathsig', 'KILL'],
      ...['nsenter', `--mount=/proc/${root.holderPid}/ns/mnt`, '--'],
      ...['unshare', '--mount', '--propagation', 'private', '--pid', '--fork', '--kill-child', '--ipc', '--'],
      ...['sh', '-c', ENTER_SCRIPT, 'muster-enter', root.mergedPath, ...identity, root.mergedPath],
      ...program.argv(directory),
    ],
    // The wrapper tools come from the host, found through the same PATH that the program gets.
    env: { ...environmentFor(account), ...program.env?.(directory) },
    clock: setting.clock,
    timeoutMs: program.timeoutMs,
    outputLimit: program.outputLimit,
    signal: setting.signal,
  })
}

async function carryOver(machine: TargetMachine, root: IsolatedRoot): Promise<readonly string[]> {
  const { setting } = machine
  const ignored = new Set(['/dev', '/proc', '/sys'])
  const state = await stateInTree(setting)
  if (state !== undefined) ignored.add(state)
  const difference = await readOverlayDifference({
    upper: root.upperPath,
    merged: root.mergedView,
    lower: setting.root,
    ignored,
  })
  // The tree must not change below a mounted overlay.
  await root.close()
  await machine.change(difference.mutations)
  return difference.leftBehind
}

function required(result: ProgramResult | undefined): ProgramResult {
  if (result !== undefined) return result
  throw new ApplyError('command-failed', 'tried to run a program during a dry run', {
    hint: 'Please report this as a bug.',
  })
}
