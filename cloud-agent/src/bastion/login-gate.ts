import { chmod, rm, stat, utimes, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { replacePublicFile } from '@muster/runtime/files/durable-file.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'

/** What the forced command does with a login: it waits, unless it is `refused`. The user sees the message. */
export interface ClosedGate {
  readonly state: 'asleep' | 'waking' | 'restarting' | 'refused'
  readonly message: string
}

/**
 * The handshake with the forced command. A login touches `used.CLUSTER` and then reads `gate.CLUSTER`. The agent writes the
 * gate and then reads the other file, so at least one of the two sees the other.
 */
export interface LoginGate {
  /** Whether a login has begun, waited or ended since the previous call. */
  wasUsed(): Promise<boolean>
  /** The same for logins that are about to submit a job. They touch `job.CLUSTER` first. */
  wasJobAnnounced(): Promise<boolean>
  /** Undefined opens it. Repeated calls show waiting logins that the agent is running. */
  set(gate: ClosedGate | undefined): Promise<void>
}

/** Creates the gate of one cluster. Its methods throw system errors. @param beforeOpen - updates the routes */
export function createLoginGate(
  clock: Clock,
  folder: string,
  label: string,
  beforeOpen: () => Promise<void>,
): LoginGate {
  const gateFile = join(folder, `gate.${label}`)
  let written: string | undefined
  return {
    wasUsed: watchTouches(join(folder, `used.${label}`)),
    wasJobAnnounced: watchTouches(join(folder, `job.${label}`)),
    async set(gate) {
      const text = gate === undefined ? '' : `${gate.state} ${printable(gate.message)}\n`
      if (text === written) {
        const now = new Date(clock.now())
        if (gate !== undefined && gate.state !== 'asleep') await utimes(gateFile, now, now)
      } else if (gate === undefined) await beforeOpen().finally(() => rm(gateFile, { force: true }))
      else await replacePublicFile(gateFile, text)
      written = text
    },
  }
}

/** @returns a function that finds out whether the file was touched since its previous call */
function watchTouches(file: string): () => Promise<boolean> {
  let touchedAt: number | undefined
  return async () => {
    const before = touchedAt
    if (before === undefined) {
      await writeFile(file, '', { flag: 'a' })
      // Only the agent and the bastion's account can enter the folder.
      await chmod(file, 0o666)
    }
    touchedAt = (await stat(file)).mtimeMs
    return before !== undefined && touchedAt !== before
  }
}
