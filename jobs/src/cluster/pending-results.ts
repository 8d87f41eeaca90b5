import { printable } from '@muster/protocol/encoding/printable.ts'
import { formatFirst } from '@muster/protocol/format/count.ts'
import type { JobsDeps } from '../deps.ts'
import { listUnfetched, type Unfetched } from '../laptop/unfetched.ts'
import { formatJobCommand } from './select-cluster.ts'

const MAX_NAMED = 8
const MAX_JOBS = 3

/** Says how to fetch the results that wait for the user's yes, or to give them up. */
export async function explainPending(
  deps: JobsDeps,
  { host, job }: Pick<Unfetched, 'host' | 'job'>,
  options: readonly string[],
): Promise<string> {
  const logs = await formatJobCommand(deps, host, `logs ${job}`)
  return printable(`To apply them, run "${[logs, ...options].join(' ')}". To give them up, run "${logs} --discard".`)
}

/** Warns that a project's next job lacks what earlier ones could not deliver. */
export async function warnAboutPending(deps: JobsDeps, folder: string): Promise<void> {
  const waiting = (await listUnfetched(deps)).filter((one) => one.folder === folder && one.pending && !one.isLost)
  for (const unfetched of waiting.slice(-MAX_JOBS)) {
    const { paths = [], options = [] } = unfetched.pending ?? {}
    const what = printable(formatFirst(paths, MAX_NAMED))
    deps.terminal.warn(
      `This job does not get these changes of job ${unfetched.job}, which you have not accepted: ${what}. ${await explainPending(deps, unfetched, options)}`,
    )
  }
}
