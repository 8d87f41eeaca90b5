import { existsSync } from 'node:fs'
import { mkdir, rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { DRAINING_FILE, DRAINING_SETTING } from '@muster/contexts/plugins/batch-worker.ts'
import { replacePublicFile } from '@muster/runtime/files/durable-file.ts'
import type { Log } from '@muster/runtime/logging/log.ts'

/** `DRAINING_FILE`, which keeps a batch system's daemon from taking jobs when an apply, a reboot or a repair starts it. */
export interface DrainingFile {
  /** Whether it existed when this agent started. */
  readonly wasSet: boolean
  /** Creates or removes it. A failure is only logged, because a machine with a full disk must still drain. */
  set(isDraining: boolean): Promise<void>
}

/** Opens the file of the machine under `root`. */
export function openDrainingFile(root: string, log: Log): DrainingFile {
  const path = join(root, DRAINING_FILE)
  return {
    wasSet: existsSync(path),
    async set(isDraining) {
      if (existsSync(path) === isDraining) return
      try {
        if (!isDraining) return await rm(path, { force: true })
        await mkdir(dirname(path), { recursive: true })
        await replacePublicFile(path, `${DRAINING_SETTING} = True\n`)
      } catch (error) {
        log.warn({ error, path }, 'cannot record whether this machine is draining')
      }
    },
  }
}
