import { randomBytes } from 'node:crypto'
import { cpSync, existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { cachedBuild } from '@muster/packaging/cached-build.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { explainMissing } from '../needs/missing.ts'
import { PLAIN_MACHINE_NEEDS } from '../plain-machine/machine.ts'
import { outputOf, PROJECT_ROOT, startProgram } from '../program.ts'
import { cachedPackages } from '../real-work/servers.ts'
import { type Laptop, startLaptop } from '../slurm/laptop.ts'
import { until } from '../until.ts'
import { startPlainRig, timePlainTasks } from './plain-machine.ts'
import type { Benchmark } from './report.ts'
import { median } from './statistics.ts'
import { countStatusRoundTrips } from './status.ts'

/** Maximum number of installations on each side. Each takes about half a minute. */
const MAX_INSTALLATIONS = 3
const [TASKS, QUICK_TASKS] = [1000, 100]
/** The size of the sweep's input, by which its copies are recognized. */
const INPUT_BYTES = 50_000_017
const ROUND_TRIP_MS = 100
const LINK = { delayMs: ROUND_TRIP_MS / 2, jitterMs: 0, lossShare: 0, duplicateShare: 0, reorderShare: 0 }
const SWEEP_ROUNDS = 3
const MIRROR = 'http://127.0.0.1/conda'

const ANALYZE = '~/by-hand/env/bin/python analyze.py'
const INSTALL = `~/micromamba create --yes --quiet --channel-alias ${MIRROR} -r ~/by-hand -p ~/by-hand/env -f environment.yml`

/** Durations in seconds. */
type Comparison = Record<'muster' | 'byHand', number>

interface Rig {
  readonly laptop: Laptop
  /** Runs commands in a folder of the laptop. @returns seconds */
  time(folder: string, commands: string): Promise<number>
}

/** Measures what `muster run` adds to the commands that it replaces. */
export const run: Benchmark = {
  name: 'run',
  title: 'muster run, compared with rsync, ssh, Slurm and micromamba by hand',
  missing: () => explainMissing('slurm', 'conda-channel', 'slow-links', 'lxd-clouds', ...PLAIN_MACHINE_NEEDS),
  async run({ runs }) {
    const status = await countStatusRoundTrips()
    const plain = await timePlainRun(runs)
    await using laptop = await startLaptop('Slurm', LINK)
    const rig = await prepare(laptop)
    await serveChannel(laptop)
    const first = await timeAnalysis(rig, Math.min(runs, MAX_INSTALLATIONS), 'first')
    const warm = await timeAnalysis(rig, runs, 'warm')
    const trivial = await timeTrivial(rig.time, laptop.project({}), runs, 'srun')
    const help = await timeHelp(rig, runs)
    return {
      name: run.name,
      title: run.title,
      rows: Object.entries({
        '--help, and an empty Node.js': help,
        'warm run of sort': trivial,
        'the same on a plain machine': plain,
        'warm analysis': warm,
        'first environment': first,
      }).map(([what, { muster, byHand }]) => ({ what, numbers: { 'Muster s': muster, 'by hand s': byHand } })),
      targets: [
        atMost('round trips of status', 21, status.kept),
        atMost('the same without a kept login', 21, status.first),
        atMost('ratio of --help', 4, help.muster / help.byHand),
        atMost('ratio of a warm run of sort', 1.2, trivial.muster / trivial.byHand),
        atMost('the same on a plain machine', 1.2, plain.muster / plain.byHand),
        atMost('ratio of a warm analysis', 1.2, warm.muster / warm.byHand),
        atMost('ratio of a first environment', 1.2, first.muster / first.byHand),
      ],
      notes: [
        'both sides upload the folder, run on one idle worker with 4 slots, and download the results',
        `both keep their ssh connection, which has a round trip of ${ROUND_TRIP_MS} ms; all rows are medians`,
        'the plain machine is this computer, with sshd alone; by hand, ssh runs the command itself',
        'the analysis is examples/analysis, with a local channel; only Muster must install micromamba too',
      ],
    }
  },
}

/** Measures a sweep that consists of overhead. */
export const sweep: Benchmark = {
  name: 'sweep',
  title: 'A sweep of short tasks, compared with sbatch --array and GNU parallel',
  missing: () => explainMissing('slurm', 'slow-links', 'parallel', ...PLAIN_MACHINE_NEEDS),
  async run({ runs, report }) {
    const tasks = runs < 10 ? QUICK_TASKS : TASKS
    const plain = await timePlainSweep(tasks)
    await using laptop = await startLaptop('Slurm', LINK)
    const rig = await prepare(laptop)
    const rounds = []
    while (rounds.length < SWEEP_ROUNDS) {
      const round = await timeSweep(rig, tasks)
      report(`sweep: ${round.muster.toFixed(1)} s, and ${round.byHand.toFixed(1)} s by hand`)
      rounds.push(round)
    }
    const muster = median(rounds.map((round) => round.muster))
    const manual = median(rounds.map((round) => round.byHand))
    return {
      name: sweep.name,
      title: sweep.title,
      rows: [
        { what: `${tasks} tasks`, numbers: { 'Muster s': muster, 'by hand s': manual } },
        { what: 'the same on a plain machine', numbers: { 'Muster s': plain.muster, 'by hand s': plain.byHand } },
      ],
      targets: [
        atMost('ratio of the sweep', 0.7, muster / manual),
        atMost('the same on a plain machine', 1.5, plain.muster / plain.byHand),
        atMost("copies of the sweep's input on the cluster", 1, Math.max(...rounds.map(({ copies }) => copies))),
      ],
      notes: [
        'both sides upload the folder, run on one idle worker with 4 slots, and download the results',
        `each task copies 100 bytes of a 50 MB input; the connection has a round trip of ${ROUND_TRIP_MS} ms`,
        'the plain machine is this computer; GNU parallel uses all its CPUs too, and keeps a log for each task',
        `medians of ${SWEEP_ROUNDS} alternating runs, each of which starts with nothing on the cluster`,
      ],
    }
  },
}

function atMost(what: string, limit: number, measured: number) {
  return { goal: `${what}, at most ${limit}`, measured, isMet: measured <= limit }
}

async function serveChannel(laptop: Laptop): Promise<void> {
  const server = join(PROJECT_ROOT, 'tests/image/mirror-server.ts')
  await laptop.worker.run(`(${process.execPath} ${server} 127.0.0.1 ${await cachedPackages()} >/dev/null 2>&1 &)`)
  await until('the channel', () => laptop.worker.output(['curl', MIRROR]))
  const micromamba = await outputOf(startProgram('sh', ['-c', 'readlink -f "$(command -v micromamba)"']))
  cpSync(micromamba.trim(), join(laptop.clusterHome, 'micromamba'))
}

async function prepare(laptop: Laptop): Promise<Rig> {
  const { file } = await cachedBuild({ name: 'muster' })
  for (const name of ['.config/muster', 'scratch']) mkdirSync(join(laptop.clusterHome, name), { recursive: true })
  writeFileSync(join(laptop.clusterHome, '.config/muster/mirrors'), `conda=${MIRROR}\n`)
  writeFileSync(join(laptop.clusterHome, '.bashrc'), 'export MUSTER_SCRATCH=~/scratch\n')
  await laptop.head.run(`chown -R emmy ${laptop.clusterHome}`)
  const [program, ...enter] = laptop.enter
  return {
    laptop,
    async time(cwd, commands) {
      const startedAt = systemClock.monotonic()
      await outputOf(
        startProgram(program, [...enter, 'sh', '-ec', `muster() { '${file}' "$@"; }\n${commands}`], { cwd }),
      )
      return (systemClock.monotonic() - startedAt) / 1000
    },
  }
}

/** Returns the commands that run a script in a copy of the current folder, without Muster. */
function byHand(script: string): string {
  // OpenSSH takes the home folder from the account rather than from $HOME.
  return `kept="-oControlMaster=auto -oControlPersist=600 -oControlPath=$(dirname "$HOME")/kept"
export RSYNC_RSH="ssh $kept -F '$HOME/.ssh/config'"
rsync -a --delete ./ lab:project/
ssh $kept -F "$HOME/.ssh/config" lab 'set -e; cd project; ${script}'
rsync -a lab:project/ ./`
}

/** Alternates the two sides, after one round that does not count. */
async function alternate(
  runs: number,
  muster: () => Promise<number>,
  manual: () => Promise<number>,
): Promise<Comparison> {
  const rounds: Comparison[] = []
  for (let round = 0; round <= runs; round++) rounds.push({ byHand: await manual(), muster: await muster() })
  const medianOf = (side: keyof Comparison) => median(rounds.slice(1).map((round) => round[side]))
  return { muster: medianOf('muster'), byHand: medianOf('byHand') }
}

function timeHelp({ time }: Rig, runs: number): Promise<Comparison> {
  return alternate(
    runs,
    () => time('/', 'muster --help'),
    () => time('/', `'${process.execPath}' -e ''`),
  )
}

/** @param launcher - what precedes the command without Muster */
function timeTrivial(time: Rig['time'], folder: string, runs: number, launcher: string): Promise<Comparison> {
  const timeSort = (commands: string) => time(folder, `echo $$ >in.csv; rm -f out.csv\n${commands}\ncmp in.csv out.csv`)
  const command = 'sort -o out.csv in.csv'
  return alternate(
    runs,
    () => timeSort(`muster run -- ${command}`),
    () => timeSort(byHand(`${launcher} ${command}`)),
  )
}

async function timePlainRun(runs: number): Promise<Comparison> {
  await using rig = await startPlainRig(ROUND_TRIP_MS)
  return await timeTrivial(rig.time, rig.machine.project(), runs, '')
}

async function timePlainSweep(tasks: number): Promise<Comparison> {
  await using rig = await startPlainRig(ROUND_TRIP_MS)
  const timeTasks = (commands: string) => timePlainTasks(rig, { tasks, inputBytes: INPUT_BYTES }, commands)
  return await alternate(
    SWEEP_ROUNDS,
    () => timeTasks(`muster run --array 1-${tasks} -- sh task.sh {}`),
    () => timeTasks(byHand(`seq ${tasks} | parallel "sh task.sh {} >{}.log 2>&1"`)),
  )
}

async function timeAnalysis({ laptop, time }: Rig, runs: number, kind: 'first' | 'warm'): Promise<Comparison> {
  const folder = laptop.project({})
  cpSync(join(PROJECT_ROOT, 'examples/analysis'), folder, { recursive: true })
  const timePlot = async (commands: string) => {
    rmSync(join(folder, 'pendulum.png'), { force: true })
    // Neither side should wait for the other's writes.
    await laptop.head.run(`sync --file-system ${laptop.clusterHome}`)
    const seconds = await time(folder, commands)
    if (!existsSync(join(folder, 'pendulum.png'))) throw new Error(`There is no plot after: ${commands}`)
    return seconds
  }
  const [muster, manual]: [number[], number[]] = [[], []]
  for (let round = 0; round < runs; round++) {
    if (kind === 'first')
      await laptop.head.run(`cd ${laptop.clusterHome} && rm -rf by-hand muster-runs scratch/* .cache .mamba`)
    manual.push(await timePlot(byHand(kind === 'first' ? `srun sh -c "${INSTALL} && ${ANALYZE}"` : `srun ${ANALYZE}`)))
    muster.push(await timePlot('muster run -- python analyze.py'))
  }
  return { muster: median(muster), byHand: median(manual) }
}

async function timeSweep({ laptop, time }: Rig, tasks: number): Promise<Comparison & { readonly copies: number }> {
  const timeTasks = async (commands: string) => {
    const folder = laptop.project({ 'task.sh': '#!/bin/sh\nhead -c 100 input > result-$SLURM_ARRAY_TASK_ID\n' })
    writeFileSync(join(folder, 'input'), randomBytes(INPUT_BYTES))
    const seconds = await time(folder, commands)
    const count = readdirSync(folder).filter((name) => name.startsWith('result-')).length
    if (count !== tasks) throw new Error(`${count} of ${tasks} results came back from: ${commands}`)
    return seconds
  }
  await laptop.head.run(`cd ${laptop.clusterHome} && rm -rf project muster-runs scratch/*`)
  // sbatch --wait would notice the end up to 32 seconds late.
  const manual = await timeTasks(
    byHand(`sbatch --array=1-${tasks} task.sh; while squeue -h | grep -q .; do sleep 1; done`),
  )
  let [copies, hasEnded] = [0, false]
  const countCopies = async () => {
    const find = `find muster-runs scratch -name software -prune -o -size ${INPUT_BYTES}c -printf '%i\\n' 2>/dev/null`
    copies = Math.max(copies, Number(await laptop.worker.run(`cd ${laptop.clusterHome} && ${find} | sort -u | wc -l`)))
    return hasEnded || undefined
  }
  const [muster] = await Promise.all([
    timeTasks(`muster run --array 1-${tasks} -- sh task.sh`).finally(() => {
      hasEnded = true
    }),
    until('the sweep', countCopies, { timeoutMs: 3_600_000, everyMs: 5000 }),
  ])
  if (copies === 0) throw new Error('The input was never seen on the cluster')
  return { muster, byHand: manual, copies }
}
