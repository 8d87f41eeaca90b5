import { spawnSync } from 'node:child_process'
import { stretched } from '@muster/protocol/time/timeout-factor.ts'
import { SYSTEM_PATH } from '@muster/runtime/process/system-environment.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'

const TIMEOUT_MS = 10_000

/**
 * Copies extended attributes, such as the SELinux label, between two open files. Node.js has no call for this, and of
 * the programs that do, only GNU cp is on every image. Attributes that the file system or the caller's privileges do
 * not allow are left out, as with `cp -a`.
 * @param withAccess - also copy the access control list, and with it the mode
 */
export function copyExtendedAttributes(from: number, to: number, withAccess: boolean): void {
  const preserve = `--preserve=xattr${withAccess ? ',mode' : ''}`
  spawnSync('cp', ['--attributes-only', preserve, '/proc/self/fd/3', '/proc/self/fd/4'], {
    env: { PATH: SYSTEM_PATH },
    stdio: ['ignore', 'ignore', 'ignore', from, to],
    timeout: stretched(systemClock, TIMEOUT_MS),
  })
}
