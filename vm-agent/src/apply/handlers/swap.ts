import { open, readFile, statfs } from 'node:fs/promises'
import { runProgram } from '@muster/runtime/process/run-program.ts'
import { ApplyError, throwIfStopped } from '../apply-error.ts'
import { givenOwner, missingParents, resolveOn, type TargetMachine } from '../machine.ts'
import { requireFile } from './file.ts'
import { type Performed, type ResourceHandler, UP_TO_DATE } from './handler.ts'

const MIB = 1024 * 1024
/** A swap file has no holes: every byte is written. */
const ZEROS = new Uint8Array(4 * MIB)
const MKSWAP_TIMEOUT_MS = 60_000

/** Creates a swap file and, on a live system, activates it. An existing file is kept regardless of its size. */
export const swapHandler: ResourceHandler<'swap'> = {
  kind: 'swap',
  async inspect(desired, machine) {
    const path = await resolveOn(machine, desired.path)
    const present = requireFile(await machine.tree.entry(path), path)
    const isUsed = !machine.setting.isLive || (await swapPaths()).includes(path)
    if (present !== undefined && isUsed) return UP_TO_DATE
    return {
      action: present === undefined ? 'create' : 'update',
      undo: machine.setting.isLive ? 'best-effort' : 'exact',
      notes: present === undefined ? [] : ['is not in use'],
      async perform(target) {
        if (present === undefined) {
          if (!target.isPreview) await requireSpace(target, desired.sizeMiB, path)
          const owner = givenOwner(target, { uid: 0, gid: 0 })
          const content = {
            size: desired.sizeMiB * MIB,
            produce: (file: string) => makeSwap(target, file, desired.sizeMiB),
          }
          await target.change([
            ...(await missingParents(target, path)),
            { do: 'write', path, content, mode: 0o600, owner },
          ])
        }
        return isUsed ? undefined : useSwap(target, path)
      },
    }
  },
}

async function useSwap(machine: TargetMachine, path: string): Promise<Performed | undefined> {
  const result = await machine.effect({ what: `swap ${path}`, undo: [['swapoff', path]] }, () =>
    machine.runTool({ argv: ['swapon', path] }),
  )
  if (result === undefined || result.exitCode === 0) return undefined
  return { warnings: [{ code: 'swap-failed', message: `${path} was created but cannot be used as swap here` }] }
}

async function makeSwap(machine: TargetMachine, hostPath: string, sizeMiB: number): Promise<void> {
  const file = await open(hostPath, 'r+')
  try {
    for (let left = sizeMiB * MIB; left > 0; left -= ZEROS.byteLength) {
      throwIfStopped(machine.setting.signal)
      await file.write(ZEROS, 0, Math.min(left, ZEROS.byteLength))
    }
    // Passing the descriptor through /proc guarantees that mkswap gets this exact file.
    const result = await runProgram({
      argv: ['mkswap', `/proc/${process.pid}/fd/${file.fd}`],
      env: { PATH: machine.setting.path },
      clock: machine.setting.clock,
      timeoutMs: MKSWAP_TIMEOUT_MS,
      signal: machine.setting.signal,
    })
    throwIfStopped(machine.setting.signal)
    if (result.exitCode !== 0) {
      throw new ApplyError('command-failed', 'mkswap failed', { hint: 'Install util-linux (mkswap) on this machine.' })
    }
  } finally {
    await file.close()
  }
}

/** Checks free space first, because even a briefly full disk would disrupt other programs. */
async function requireSpace(machine: TargetMachine, sizeMiB: number, path: string): Promise<void> {
  const { bavail, bsize } = await statfs(machine.setting.root)
  const freeMiB = Math.floor((bavail * bsize) / MIB)
  if (freeMiB > sizeMiB) return
  throw new ApplyError('disk-full', `${path} needs ${sizeMiB} MiB, but only ${freeMiB} MiB are free`, {
    hint: 'Free up some space, or use a smaller swap file.',
  })
}

/** Lists the files and devices that the running system uses as swap. */
export async function swapPaths(): Promise<readonly string[]> {
  const text = await readFile('/proc/swaps', 'utf8').catch(() => '')
  return text
    .split('\n')
    .slice(1)
    .map((line) => line.split(/\s/)[0] ?? '')
}
