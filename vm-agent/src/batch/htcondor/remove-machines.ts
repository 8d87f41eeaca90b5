import type { RunQueueProgram } from '../queue-program.ts'

/**
 * Minimum age of a job's shadow (its process on the head) before it is killed. HTCondor then starts a new shadow, which
 * needs this long to find out that the machine is gone.
 */
const SHADOW_SECONDS = 120

/**
 * Removes machines from an HTCondor pool and requeues their jobs. On its own, HTCondor would keep matching jobs to them
 * for 15 minutes, and wait 40 minutes for the jobs that ran there.
 * @param addresses - machines that are definitely gone; a job that was still running would run twice
 * @throws {QueueError} no-queue - the caller should retry
 */
export async function removeCondorMachines(
  run: RunQueueProgram,
  addresses: ReadonlySet<string>,
  signal: AbortSignal,
): Promise<void> {
  const written = [...addresses].filter((address) => /^[\da-f.:]+$/.test(address))
  if (written.length === 0) return
  const isThere = `"^<[[]?(${written.map(literal).join('|')})[]]?:"`
  const query = `MyType = "Query"\nTargetType = "Machine"\nRequirements = regexp(${isThere}, MyAddress)\n`
  await run(['condor_advertise', 'INVALIDATE_STARTD_ADS', '-'], signal, { input: query })
  const isLost = `JobStatus == 2 && ShadowBday < time() - ${SHADOW_SECONDS} && regexp(${isThere}, StartdIpAddr)`
  const columns = ['-autoformat', 'strcat(ClusterId, ".", ProcId)']
  const jobs = (await run(['condor_q', '-allusers', '-constraint', isLost, ...columns], signal)).match(/^\d+\.\d+$/gm)
  if (jobs === null) return
  const shadows = `^(/\\S*/)?condor_shadow( .*)? (${jobs.map(literal).join('|')}) `
  await run(['pkill', '--signal', 'KILL', '--full', shadows], signal)
}

/** Escapes text for a regular expression without backslashes, which HTCondor would interpret itself. */
function literal(text: string): string {
  return text.replaceAll('.', '[.]')
}
