import { appendFileSync, mkdirSync, renameSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { readIfPresent } from '@muster/runtime/files/read-file.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import type { Terminal } from '@muster/runtime/workstation/terminal/terminal.ts'
import type { CliDeps } from '../deps.ts'
import { reportError } from '../terminal/report-error.ts'
import { version } from '../version.ts'
import { redact } from './redact.ts'

/** Size at which the file is rotated. One older file is kept. */
const MAX_BYTES = 128 * 1024

const pathOf = ({ environment }: CliDeps) => join(environment.stateFolder, 'up.log')

/** Runs a command, and records its plan, its steps and its error for `muster doctor --report`, even with `--quiet`. */
export async function withTranscript<T>(deps: CliDeps, title: string, work: (deps: CliDeps) => Promise<T>): Promise<T> {
  const path = pathOf(deps)
  const omitted = new Set<string>()

  function record(text: string): void {
    // Longest first, because one part may contain another.
    const parts = [...omitted].toSorted((left, right) => right.length - left.length)
    const shown = parts.reduce((rest, part) => rest.replaceAll(part, '[omitted]'), text)
    try {
      mkdirSync(dirname(path), { recursive: true, mode: 0o700 })
      appendFileSync(path, `${redact(shown, deps.environment.variables)}\n`, { mode: 0o600 })
      if (statSync(path).size > MAX_BYTES) renameSync(path, `${path}.1`)
    } catch {
      // A full disk must not keep anybody from removing a cluster.
    }
  }

  const recorded =
    <Rest extends unknown[]>(show: (text: string, ...rest: Rest) => void) =>
    (text: string, ...rest: Rest) => {
      record(text)
      show(text, ...rest)
    }
  const { note, print, warn, report } = deps.terminal
  const terminal: Terminal = {
    ...deps.terminal,
    ...{ note: recorded(note), print: recorded(print), warn: recorded(warn) },
    report(text, json) {
      // Diagnostics quote the lines of the user's files.
      record('diagnostics' in json ? '[diagnostics omitted]' : text)
      report(text, json)
    },
    omitFromTranscript: (text) => void omitted.add(text),
  }
  record(`\n${isoTime(deps.clock.now())} ${title} (${version})`)
  try {
    return await work({ ...deps, terminal })
  } catch (error) {
    reportError({ ...terminal, report: record }, error)
    throw error
  }
}

/** Returns what the latest commands have recorded, oldest first. */
export async function readTranscript(deps: CliDeps): Promise<string> {
  return (await readIfPresent(`${pathOf(deps)}.1`)) + (await readIfPresent(pathOf(deps)))
}
