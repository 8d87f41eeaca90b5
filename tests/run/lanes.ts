import { isCluster, narrow, runsAlone, type Selection, type Suite } from './system-tests.ts'

/**
 * How many tests of each kind run at once. Two cores carry no more than two clusters, but those wait for much of their
 * time, which the smaller tests use.
 */
export const LANES = { clusters: 2, others: 2 } as const

/** Runs one part of a selection to its end. */
export interface Launcher {
  runFiles(files: readonly string[], lanes: number): Promise<void>
  runSuite(suite: Suite): Promise<void>
}

/** Runs a selection in all lanes, and then, one by one, the tests that need the whole machine. */
export async function runInLanes(selection: Selection, launcher: Launcher): Promise<void> {
  const shared = narrow(selection, (name) => !runsAlone(name))
  const [clusters, others] = [narrow(shared, isCluster), narrow(shared, (name) => !isCluster(name))]
  await Promise.all([runPhase(clusters, LANES.clusters, launcher), runPhase(others, LANES.others, launcher)])
  await runPhase(narrow(selection, runsAlone), 1, launcher)
}

async function runPhase({ files, suites }: Selection, lanes: number, launcher: Launcher): Promise<void> {
  if (files.length > 0) await launcher.runFiles(files, lanes)
  // The lanes share this iterator, so each takes the next suite that has not started.
  const waiting = suites.values()
  const runLane = async () => {
    for (const suite of waiting) await launcher.runSuite(suite)
  }
  await Promise.all(Array.from({ length: lanes }, runLane))
}
