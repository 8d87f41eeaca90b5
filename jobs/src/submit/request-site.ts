import type { Connection } from '../cluster/connection-types.ts'
import type { ResultOf } from '../cluster/requests.ts'
import type { JobsDeps } from '../deps.ts'
import { findLibraries, type Library } from '../laptop/libraries.ts'
import type { InputPlan } from './plan-input.ts'
import type { JobOptions } from './run-record.ts'

/** What the login node has reported for a job. */
export interface SiteReport {
  readonly found: ResultOf<'prepare'>
  /** Those of this computer that the project's programs need. */
  readonly libraries: readonly Library[]
}

/** The one request that precedes an upload. @throws {CliError} */
export async function requestSite(
  deps: JobsDeps,
  connection: Connection,
  { flags, software, input }: InputPlan & { readonly flags: JobOptions & { readonly runsFolder?: string } },
  needsMounts = false,
): Promise<SiteReport> {
  const libraries =
    input === undefined || flags.container !== undefined ? [] : findLibraries([input, ...input.datasets])
  const names = libraries.map(({ name }) => name)
  const params = { runsFolder: flags.runsFolder, programs: software.programs, libraries: names, needsMounts }
  return { found: await connection.call('prepare', params, deps.signal), libraries }
}
