import { printable } from '@muster/protocol/encoding/printable.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { followLinks, pathBelow } from '@muster/runtime/workstation/inspect-file.ts'
import type { JobsDeps } from '../deps.ts'
import { projectOnCluster, saveSamePath, usesSamePath } from '../laptop/local-state.ts'
import type { JobOptions } from './run-record.ts'

/** Where a job with `--same-path` finds its project. */
export interface SamePath {
  readonly laptopPath: string
  /** The same folder relative to `~`, if it is in the home. */
  readonly pathInHome: string | undefined
}

/**
 * Decides whether a job runs at this computer's path. The choice is remembered for each project and cluster, because
 * only some sites allow it.
 *
 * @param hasSteps - whether the batch system starts some of its processes, which would be outside of its namespace
 * @throws {CliError} usage
 */
export async function planSamePath(
  deps: JobsDeps,
  host: string,
  root: string,
  { samePath, copy, container, hasSteps }: JobOptions & { readonly hasSteps: boolean },
): Promise<SamePath | undefined> {
  const project = projectOnCluster(deps, host, root)
  const wasChosen = await usesSamePath(deps, project)
  const isUsed = samePath ?? (wasChosen && copy !== false)
  const obstacles = { '--no-copy': copy === false, '--container': container, 'srun or several workers': hasSteps }
  const [obstacle] = Object.entries(obstacles).find(([, applies]) => applies) ?? []
  if (isUsed && obstacle !== undefined) {
    const option = samePath ? '--same-path' : '--same-path, which this project used last time,'
    throw new CliError('usage', `${option} does not work with ${obstacle}`, {
      hint: `Use --no-same-path, or run the job without ${obstacle}.`,
    })
  }
  if (samePath !== undefined && samePath !== wasChosen) await saveSamePath(deps, project, samePath)
  if (!isUsed) return undefined
  if (samePath === undefined) deps.terminal.note(printable(`The job runs at ${root}, as last time.`))
  return { laptopPath: root, pathInHome: pathBelow(followLinks(deps.environment.home), root) }
}

/** Whether a failed job's output names a project's path on this computer, or a folder above it that it could not create. */
export function namesLaptopPath(root: string, output: string): boolean {
  return output.split('\n').some((line) => {
    // The job's own path may end with the laptop's.
    const isNamed = new RegExp(`(^|[\\s'"‘=(:]|file://)${RegExp.escape(root)}($|[\\s'"’):/])`).test(line)
    const denied = /Permission denied|Read-only file system/.test(line) ? /['"‘](\/[^'"’]+)/.exec(line)?.[1] : undefined
    return isNamed || (denied !== undefined && root.startsWith(`${denied}/`))
  })
}
