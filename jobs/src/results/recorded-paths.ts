import { join } from 'node:path'
import { readStart } from '@muster/runtime/workstation/inspect-file.ts'
import type { JobsDeps } from '../deps.ts'
import { projectOnCluster, readSamePath } from '../laptop/local-state.ts'
import { type Problem, problemWith } from './problems.ts'

/** Files from which a tool takes its paths on the next run. In a log, a path of the cluster's does no harm. */
const STATE_FILE = /(^|\/)(CMakeCache\.txt|build\.ninja|config\.status|mlruns\/\d+\/meta\.yaml)$/
/** The job's copy of the project, or its environment. */
const CLUSTER_PATH = /\/(\.projects\/[\da-f]{16}|\d{8}-\d{6}-[\da-f]{8})\/tree\/|\/software\/env-[\da-f]{20}/

/** Lists the fetched files with which a tool would fail on this computer, unless the user has accepted another path. */
export async function findRecordedPaths(
  deps: JobsDeps,
  host: string,
  folder: string,
  fetched: readonly string[],
): Promise<readonly Problem[]> {
  const paths = fetched.filter((path) => STATE_FILE.test(path) && CLUSTER_PATH.test(readStart(join(folder, path))))
  if (paths.length === 0 || (await readSamePath(deps, projectOnCluster(deps, host, folder))) === false) return []
  return problemWith(
    paths,
    (names) => `The job recorded paths of ${host} in ${names}, so that tool now works only in jobs`,
    'To use it here, delete its folder. To use it only in jobs, add --no-same-path once.',
  ).map((problem) => ({ ...problem, isConflict: true }))
}
