import { quoteShell } from '@muster/contexts/bootstrap/shell-quote.ts'
import { NEVER_COPIED } from '../laptop/project-files.ts'
import { readShell } from '../read-shell.ts'

/** The folder in the home on the cluster that has all runs. `cli/shell/README.md` describes it. */
export const RUNS_FOLDER = 'muster-runs'

/** A function of `head.sh` or `files.sh`, and its arguments. These appear in no process's argument list. */
export type HeadCall = readonly [name: string, ...args: (string | number)[]]

/** Returns the bash script that makes these calls on the login node, and stops at the first that fails. */
export function headScript(...calls: readonly HeadCall[]): string {
  return [
    readShell('common.sh'),
    `find_batch; if [[ $batch == htcondor ]]; then\n${readShell('htcondor.sh')}else\n${readShell('slurm.sh')}fi`,
    ...['head.sh', 'files.sh'].map(readShell),
    formatAssignments({ never_copied: NEVER_COPIED }),
    ...calls.map((call) => call.map((item) => quoteShell(String(item))).join(' ')),
  ].join('\n')
}

/** Formats bash variables and arrays. False and undefined are empty. */
export function formatAssignments(
  values: Readonly<Record<string, string | number | boolean | undefined | readonly string[]>>,
): string {
  const lines = Object.entries(values).map(([name, value]) =>
    Array.isArray(value)
      ? `${name}=(${value.map(quoteShell).join(' ')})\n`
      : `${name}=${quoteShell(String(value || ''))}\n`,
  )
  return lines.join('')
}

/** Encodes paths as a LIST of `files.sh`. */
export function encodeList(paths: Iterable<string>): string {
  return Buffer.from(Array.from(paths, (path) => `${path}\0`).join('')).toString('base64')
}
