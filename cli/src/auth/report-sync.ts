import type { SyncResult } from '@muster/clusters/deploy/access-lists.ts'
import type { SignOptions } from '@muster/clusters/deploy/sign-cluster.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import type { CliDeps } from '../deps.ts'

/** Options for signing now. */
export function signingOptions({ clock, signal }: CliDeps): SignOptions {
  return { now: clock.now(), signal }
}

/** Names the clusters or access lists that were signed again, and warns about those that were not. @returns the same, for `--json` */
export function reportSync({ terminal }: CliDeps, results: readonly SyncResult[], verb = 'Updated') {
  const updated = results.filter(({ isUpdated }) => isUpdated).map(({ name }) => name)
  if (updated.length > 0) terminal.note(`${verb} ${updated.join(', ')}.`)
  const failed = results.flatMap(({ name, error }) => (error === undefined ? [] : [{ name, error }]))
  for (const { name, error } of failed) {
    terminal.warn(
      printable(`${name} was not updated. ${error.message}. ${error.hint ?? 'Try again: muster device sync'}`),
    )
  }
  return { updated, failed: failed.map(({ name, error: { code, message } }) => ({ name, code, message })) }
}
