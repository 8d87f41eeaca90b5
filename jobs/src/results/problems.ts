import { printable } from '@muster/protocol/encoding/printable.ts'
import { storedFormat } from '@muster/protocol/stored/stored-format.ts'
import { replaceFile } from '@muster/runtime/files/durable-file.ts'
import { readStoredFile } from '@muster/runtime/files/stored-file.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { type Static, Type } from 'typebox'
import type { JobsDeps } from '../deps.ts'
import { statePath } from '../laptop/local-state.ts'

const Problem = Type.Object({
  message: Type.String(),
  hint: Type.String(),
  /** The first few of the paths that it is about. */
  paths: Type.Array(Type.String()),
  /** Whether the next job lacks nothing, as when the user's own change has taken precedence. */
  isConflict: Type.Optional(Type.Boolean()),
})

/** A way in which the user's folder differs from what the command would have left on this computer. */
export type Problem = Static<typeof Problem>

const FORMAT = storedFormat('jobs/problems', Type.Array(Problem), { recovery: 'Move it out of the folder.' })
const MAX_NAMED = 5

/** It gives no count, because the cluster sends only the start of a long list. */
export function formatPaths(paths: readonly string[]): string {
  return printable(paths.slice(0, MAX_NAMED).join(', ')) + (paths.length > MAX_NAMED ? ' and more' : '')
}

/** Returns one problem about these paths, or none if there are no paths. */
export function problemWith(paths: readonly string[], describe: (names: string) => string, hint: string): Problem[] {
  return paths.length === 0 ? [] : [{ message: describe(formatPaths(paths)), hint, paths: paths.slice(0, MAX_NAMED) }]
}

/** Returns the problems that no further fetch of a run can solve, whichever command has found them. */
export async function readProblems(deps: JobsDeps, run: string): Promise<readonly Problem[]> {
  return (await readStoredFile(statePath(deps, `${run}.problems.json`), FORMAT)) ?? []
}

/** Adds to those of {@link readProblems}. The caller must hold the run's lock. */
export async function recordProblems(deps: JobsDeps, run: string, problems: readonly Problem[]): Promise<void> {
  if (problems.length === 0) return
  const all = new Map([...(await readProblems(deps, run)), ...problems].map((one) => [one.message, one]))
  await replaceFile(statePath(deps, `${run}.problems.json`), JSON.stringify([...all.values()]))
}

/** Combines problems into the error with which a command ends. */
export function errorOf(problems: readonly Problem[]): CliError {
  const join = (key: 'message' | 'hint', separator: string) =>
    [...new Set(problems.map((one) => one[key]))].join(separator)
  return new CliError('results-incomplete', join('message', '. '), { hint: join('hint', ' ') })
}

/** Formats an error or a problem that does not decide the exit code. */
export function formatWarning({ message, hint }: { readonly message: string; readonly hint?: string | undefined }) {
  return `${message}. ${hint ?? ''}`.trimEnd()
}
