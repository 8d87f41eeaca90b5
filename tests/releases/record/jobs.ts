import { mkdirSync, mkdtempSync, realpathSync, rmSync, utimesSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { STAND_INS } from '@muster/cli/test/jobs/cluster.ts'
import { identify } from '@muster/jobs/laptop/project-state.ts'
import { outputOf, startProgram } from '../../program.ts'
import { saveSnapshot, snapshotPath } from '../snapshot.ts'

const PROJECT = { 'local/input.txt': 'data\n', 'local/notes.txt': 'hers\n', 'local/table.csv': 'old\n' }
const JOB = 'cat input.txt | tee result.txt table.csv; echo job >notes.txt; echo "$GREETING" >greeting.txt'
/** It fails for `b`, until the file `fixed` exists. */
const TASK = '[ {} = a ] || [ -e fixed ]; echo {} >task-{}.txt'

/** The release's program on the cluster, the stand-ins and their files, and the laptop's caches. */
const OMITTED = ['bin', 'cluster/bin', 'cluster/queue', 'cluster/muster-runs/.program', 'home']

const AS_LAPTOP = ['--uts', 'sh', '-c', 'hostname laptop && exec "$@"', 'sh']

/** Records a laptop and a cluster after a release has run a job and a sweep, and has fetched neither. Needs root. */
export async function recordJobs(checkout: string, version: string): Promise<void> {
  const root = realpathSync(mkdtempSync(join(tmpdir(), 'muster-record-')))
  for (const [path, text] of Object.entries({ ...STAND_INS, ...PROJECT, 'home/.profile': '' })) {
    mkdirSync(dirname(join(root, path)), { recursive: true })
    writeFileSync(join(root, path), text, { mode: path in PROJECT ? 0o644 : 0o755 })
    // A whole second survives the snapshot.
    utimesSync(join(root, path), 1_700_000_000, 1_700_000_000)
  }
  // Nothing else of this computer's environment may reach the sample.
  const variables = [
    `HOME=${root}/home`,
    `XDG_STATE_HOME=${root}/.local/state`,
    `PATH=${root}/bin:/usr/bin:/bin`,
    'MUSTER_CLUSTER=lab',
  ]
  const cli = ['-i', ...variables, process.execPath, join(checkout, 'cli/src/main.ts')]
  const muster = (...args: readonly string[]) =>
    outputOf(startProgram('unshare', [...AS_LAPTOP, 'env', ...cli, ...args], { cwd: `${root}/local` }))
  try {
    await muster('run', '--detach', '--env', 'GREETING=1', '--', 'sh', '-ec', JOB)
    await muster('run', '--detach', '--values', 'a,b', '--', 'sh', '-ec', TASK)
    await muster('jobs')
    const placeholders = { root, project: identify(join(root, 'local')) ?? root }
    saveSnapshot(root, snapshotPath(version, 'jobs'), { omit: OMITTED, placeholders })
  } finally {
    rmSync(root, { recursive: true, force: true })
  }
}
