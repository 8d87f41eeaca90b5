import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { text } from 'node:stream/consumers'
import { onTestFinished, vi } from 'vitest'
import { runCli } from '../../src/run-cli.ts'
import { createLaptop } from '../laptop.ts'

/** Runs the command in the cluster's home, as sshd would. */
const SSH = `#!/bin/sh -e
while [ "$1" != lab ]; do [ "$1" != -G ] || exit 0; shift; done
shift
cd "$HOME/../cluster"
export HOME="$PWD" PATH="$PWD/bin:/usr/bin:/bin"
[ ! -e .bashrc ] || . ./.bashrc
exec sh -c "$*"`

/** Runs a job before it returns. With --hold, it leaves the job in ~/queue, as a script that runs it. */
const SBATCH = `#!/bin/bash
echo >>~/count; id=$(wc -l <~/count); options=$*
while [[ $1 == -* ]]; do shift; done
mkdir -p ~/queue
{ echo "#$PWD"; export -p; printf 'cd %q; SLURM_JOB_ID=%s bash' "$PWD" $id; printf ' %q' "$@"; echo " >>stdout 2>>stderr; rm ~/queue/$id"; } >~/queue/$id
[[ $options == *--hold* ]] || bash ~/queue/$id </dev/null
echo $id`

const SQUEUE = `#!/bin/bash
[[ $* =~ --jobs=([0-9]+) ]] && read -r folder 2>/dev/null <~/queue/\${BASH_REMATCH[1]} && echo "PENDING||JobHeldUser|\${folder#?}"
exit 0`

/** The programs that stand in for ssh and Slurm, by their path below the laptop's folder. */
export const STAND_INS = {
  'bin/ssh': SSH,
  'cluster/bin/sbatch': SBATCH,
  'cluster/bin/squeue': SQUEUE,
  'cluster/bin/scontrol': '#!/bin/sh',
  'cluster/bin/sacct': '#!/bin/sh',
  'cluster/bin/scancel': '#!/bin/sh',
}

/** Kills the processes whose home is in a folder, and waits until they are gone. */
async function endProcessesIn(folder: string): Promise<void> {
  const kill = (pid: string) => {
    try {
      const variables = readFileSync(`/proc/${pid}/environ`, 'utf8').split('\0')
      return variables.some((one) => one.startsWith(`HOME=${folder}/`)) && process.kill(Number(pid), 'SIGKILL')
    } catch {
      // It has ended, or belongs to another user.
      return false
    }
  }
  await vi.waitUntil(() => globSync('[0-9]*', { cwd: '/proc' }).filter(kill).length === 0, { timeout: 10_000 })
}

/** A laptop with the project `local/`, on which `lab` is a cluster with its home in `cluster/` and a stand-in for Slurm. */
export function createCluster(variables: NodeJS.ProcessEnv = {}) {
  const laptop = createLaptop({ PATH: '/usr/bin:/bin', MUSTER_CLUSTER: 'lab', ...variables })
  const { root, write } = laptop
  // It runs before the laptop's folder is removed, in which a sweep's detached watcher may still be writing.
  onTestFinished(() => endProcessesIn(root))
  const childEnv: Record<string, string> = { HOME: join(root, 'bin'), PATH: `${root}/bin:/usr/bin:/bin` }
  const deps = { ...laptop.deps, environment: { ...laptop.deps.environment, childEnv } }
  write(STAND_INS, 0o755)

  /** Runs the CLI. It has a terminal only with `replies`, which answer its questions in turn. */
  async function muster(args: readonly string[], folder = 'local', replies?: string[]) {
    const open = () => Object.assign(new PassThrough(), { isTTY: replies !== undefined })
    const streams = { input: replies ? open() : open().end(), output: open(), errors: open() }
    const screen = streams.errors.write.bind(streams.errors)
    streams.errors.write = (chunk: string | Buffer, ...rest: never[]) => {
      if (String(chunk).includes('[y/N]')) setImmediate(() => streams.input.write(`${replies?.shift() ?? ''}\n`))
      return screen(chunk, ...rest)
    }
    const printed = Promise.all([text(streams.output), text(streams.errors)])
    const code = await runCli({
      ...deps,
      args,
      streams,
      environment: { ...deps.environment, workingFolder: join(root, folder) },
    })
    streams.output.end()
    streams.errors.end()
    const [stdout, stderr] = await printed
    return { code, stdout, stderr }
  }

  /** Runs shell commands as a job. @throws unless it succeeds */
  async function run(script: string, ...options: readonly string[]) {
    const ended = await muster(['run', ...options, '--', 'sh', '-ec', script])
    if (ended.code !== 0) throw new Error(`The job ended with ${ended.code}:\n${ended.stderr}`)
    return ended
  }
  return { ...laptop, deps, muster, run }
}
