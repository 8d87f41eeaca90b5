import { join } from 'node:path'
import { formatFirst } from '@muster/protocol/format/count.ts'
import type { Connection } from '../cluster/connection-types.ts'
import { formatJobCommand } from '../cluster/select-cluster.ts'
import type { JobsDeps } from '../deps.ts'
import type { UploadGate } from '../laptop/gate.ts'
import type { Lack } from '../laptop/lacks.ts'
import { updateUnfetched } from '../laptop/unfetched.ts'
import type { SubmitFlags } from '../submit/plan-job.ts'
import { fetchFinished, type WaitingResults } from './fetch-finished.ts'

const MAX_NAMED = 4

/** Returns a function that fetches a project's finished jobs once, and lists the questions about the results that still wait. */
export function fetchEarlierResults(deps: JobsDeps, connection: Connection, flags: SubmitFlags) {
  const fetched = new Map<string, readonly WaitingResults[]>()

  async function describeLack({ root, decisions }: UploadGate, waiting: WaitingResults): Promise<Lack> {
    const { run, host, job, paths, options } = waiting
    const logs = await formatJobCommand(deps, host, `logs ${job}`)
    const state =
      options.length > 0 ? 'results that wait, and that a yes writes to this computer' : 'results that have not arrived'
    const printedPaths = formatFirst(paths, MAX_NAMED)
    return {
      name: `job-${job}`,
      reason: printedPaths === '' ? state : `${state}: ${printedPaths}`,
      yes: options.join(' ') || undefined,
      no: `--without job-${job}`,
      advice: options.length > 0 ? `To give up the results of job ${job}, run "${logs} --discard".` : `See "${logs}".`,
      async decide(isYes) {
        if (!isYes) return await decisions.record([[['run', run], false]])
        await updateUnfetched(deps, run, { isDeclined: false })
        // Only what the prompt has named. A larger download, or a folder outside the project, has its own question.
        const accept = [...(flags.accept ?? []), ...paths.slice(0, MAX_NAMED).map((path) => join(root, path))]
        fetched.set(root, await fetchFinished(deps, connection, root, { ...flags, accept }))
      },
    }
  }

  return async (gate: UploadGate): Promise<readonly Lack[]> => {
    const { root, decisions } = gate
    const waiting = fetched.get(root) ?? (await fetchFinished(deps, connection, root, flags))
    fetched.set(root, waiting)
    const declined = waiting.filter(({ job }) => flags.without?.includes(`job-${job}`))
    await decisions.record(declined.map(({ run }) => [['run', run], false]))
    const open = waiting.filter(({ run }) => decisions.get(['run', run]) === undefined)
    return await Promise.all(open.map((one) => describeLack(gate, one)))
  }
}
