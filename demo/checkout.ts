import { join } from 'node:path'

/** The root of this checkout. */
export const CHECKOUT = join(import.meta.dirname, '..')

/** Returns the launcher of one of Muster's programs. */
export function launcherOf(name: 'muster' | 'muster-agent' | 'muster-cloud-agent' | 'muster-coordinator'): string {
  return join(CHECKOUT, 'bin', name)
}
