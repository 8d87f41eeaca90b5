import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { onTestFinished } from 'vitest'

/** A private disk mounted at a folder, visible only to the programs started through it. */
export interface SmallDisk {
  /** Command prefix that makes the disk visible to a command. */
  readonly inside: readonly string[]
  /** Path at which this process can reach the folder. */
  readonly view: string
}

/** Mounts a disk of a few MiB at an existing folder until the test ends. Requires root. */
export async function makeSmallDisk(folder: string, sizeMiB: number): Promise<SmallDisk> {
  const script = 'mount -t tmpfs -o "size=$2m" tmpfs "$1" && echo ready && read -r _'
  const holder = spawn(
    'setpriv',
    ['--pdeathsig', 'KILL', '--', 'unshare', '--mount', 'sh', '-c', script, 'disk', folder, String(sizeMiB)],
    { stdio: ['pipe', 'pipe', 'inherit'] },
  )
  onTestFinished(() => void holder.kill('SIGKILL'))
  await once(holder.stdout, 'data')
  return {
    inside: ['nsenter', `--mount=/proc/${holder.pid}/ns/mnt`, '--'],
    view: `/proc/${holder.pid}/root${folder}`,
  }
}
