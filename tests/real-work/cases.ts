import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import type { Mirror } from '../image/mirror.ts'
import { PROJECT_ROOT } from '../program.ts'
import type { Steps } from '../scenario/step-runner.ts'
import { until } from '../until.ts'
import type { Laptop } from '../up/laptop.ts'
import { S3_VARIABLES } from './servers.ts'

/** A cluster, as the shared tests use it. */
export interface Target {
  readonly laptop: Laptop
  readonly mirror: Mirror
  /** Its name for ssh. */
  readonly host: string
  /** What every `muster run` needs on it. */
  readonly options: string
}

/** Timeout of a hook, which may build images or keep the cluster for debugging. */
export const HOOK_TIMEOUT_MS = 3_600_000

/** Installs the packed CLI, and copies the examples without the results of anyone who has tried them. */
export async function equip(laptop: Laptop): Promise<void> {
  await laptop.install()
  const input = execFileSync('tar', ['--create', '--exclude-ignore-recursive=.gitignore', 'examples'], {
    cwd: PROJECT_ROOT,
  })
  execFileSync(laptop.shell, ['tar', '--extract'], { input })
}

/** With MUSTER_KEEP_CLUSTER=1, waits until the developer has finished looking around. */
export async function keepIfRequested(laptop: Laptop | undefined): Promise<void> {
  if (laptop === undefined || process.env['MUSTER_KEEP_CLUSTER'] !== '1') return
  process.stdout.write(`Open a shell on the laptop with ${laptop.shell}. To end the test, run "touch ~/done" there.\n`)
  await until('~/done', () => existsSync(join(laptop.home, 'done')) || undefined, { timeoutMs: HOOK_TIMEOUT_MS })
}

/** Returns the command that the examples' README prints for an example. */
export function printedCommand(example: string): string {
  const readme = readFileSync(join(PROJECT_ROOT, 'examples/README.md'), 'utf8')
  const command = new RegExp(`^cd \\S+/${example}\\b.*\n(muster run .*)`, 'm').exec(readme)?.[1]
  if (command === undefined) throw new Error(`The README has no command for examples/${example}`)
  return command
}

/** Runs commands in a folder of the laptop, and shows what the user sees. @throws on any other exit code */
export async function runIn({ laptop, options }: Target, folder: string, commands: string, exitCode = 0) {
  const program = laptop.start(
    `mkdir -p ${folder}; cd ${folder}; ${commands.replaceAll('muster run', `muster run ${options}`)}`,
  )
  for (const stream of [program.child.stdout, program.child.stderr])
    stream?.on('data', (text) => process.stdout.write(text))
  const ended = await program.ended
  expect(ended.code, ended.stderr).toBe(exitCode)
  return ended
}

const runExample = (target: Target, name: string) => runIn(target, `examples/${name}`, printedCommand(name))
const read = ({ laptop }: Target, path: string) => readFileSync(join(laptop.home, path), 'latin1')
const listDownloads = ({ mirror }: Target) => mirror.requests().filter((line) => / \/(conda|pypi)\//.test(line))

/** What must work on any cluster. */
export const REAL_WORK: Steps<Target> = {
  analysis: {
    title: 'the analysis gets its conda packages, and its plot comes home',
    async run(target) {
      expect((await runExample(target, 'analysis')).stdout).toMatch(/^g = 9\.[78]\d ± 0\.0\d m\/s²\n$/)
      expect(read(target, 'examples/analysis/pendulum.png').slice(1, 4)).toBe('PNG')
    },
  },

  rerun: {
    title: 'after an edit, it runs again without any download',
    after: ['analysis'],
    async run(target) {
      const before = listDownloads(target)
      expect(before.join()).toContain('/pandas-')
      await runIn(target, 'examples/analysis', `echo 'print("edited")' >> analyze.py`)
      expect((await runExample(target, 'analysis')).stdout).toMatch(/^g = .*\nedited\n$/)
      expect(listDownloads(target)).toEqual(before)
    },
  },

  sweep: {
    title: 'the sweep gets its wheel, and the fit of every sample comes home',
    async run(target) {
      await runExample(target, 'sweep')
      for (const sample of [1, 2, 3, 4, 5, 6])
        expect(JSON.parse(read(target, `examples/sweep/fits/sample-${sample}.json`)).minutes).toBeCloseTo(2 * sample, 0)
    },
  },

  mpi: {
    title: 'the MPI program is compiled, and runs on two workers',
    async run(target) {
      const { stdout, stderr } = await runExample(target, 'mpi')
      const installers = stderr.match(/^Installing the software .*/gm)
      expect([...new Set(installers)], 'each machine gives its own name').toEqual(installers)
      expect(stderr).not.toContain('warning')
      expect(stdout).toContain('pi = 3.14159265\n')
      expect(new Set(stdout.match(/(?<=^rank [01] of 2 on ).*/gm)).size).toBe(2)
    },
  },

  image: {
    title: "a job runs in an image from the registry, with the folder's files",
    async run(target) {
      await runIn(
        target,
        'container',
        `echo input > in; muster run --container docker://busybox -- sh -c 'cat in /etc/os-release > out'`,
      )
      expect(read(target, 'container/out')).toBe('input\nID=busybox\n')
    },
  },

  'image-sweep': {
    title: 'so does each task of a sweep',
    async run(target) {
      await runIn(
        target,
        'container',
        `muster run --container docker://busybox --values a,b -- sh -c 'cat /etc/os-release > {}.txt'`,
      )
      for (const name of ['a', 'b']) expect(read(target, `container/${name}.txt`)).toBe('ID=busybox\n')
    },
  },

  bucket: {
    title: 'a job reads a private bucket, and its key does not stay on the cluster',
    async run(target) {
      const variables = Object.entries(S3_VARIABLES)
        .map(([name, value]) => `${name}=${value}`)
        .join(' ')
      const access = '--env AWS_ENDPOINT_URL --secret AWS_ACCESS_KEY_ID --secret AWS_SECRET_ACCESS_KEY'
      const search = `grep -rlsF -f - ~/muster-runs --exclude-dir=software`
      const job = `cat night/stars.txt; printenv AWS_SECRET_ACCESS_KEY | ${search} | xargs stat -c %a`
      const { stdout } = await runIn(
        target,
        'bucket',
        `${variables} muster run --data s3://survey/night ${access} -- sh -c '${job}'`,
      )
      expect(stdout).toBe('Vega\n600\n')
      expect(existsSync(join(target.laptop.home, 'bucket/night'))).toBe(false)
      await runIn(target, '.', `echo ${S3_VARIABLES.AWS_SECRET_ACCESS_KEY} | ssh ${target.host} '${search}'`, 1)
    },
  },

  'missing-package': {
    title: 'a requirement that does not exist fails a sweep once, with the next step',
    async run(target) {
      const { stderr } = await runIn(
        target,
        'typo',
        'echo uncertaintees > requirements.txt; muster run --array 1-200 -- true',
        125,
      )
      expect(stderr).toMatch(/uncertaintees.*next: .*requirements\.txt/s)
      expect(stderr.match(/next: .*requirements\.txt/g)).toHaveLength(1)
    },
  },
}

/** Defines a test for each step of `REAL_WORK`. */
export function testRealWork(target: () => Target): void {
  for (const { title, run } of Object.values(REAL_WORK)) test(title, () => run(target()))
}
