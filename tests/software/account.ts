import { execFileSync } from 'node:child_process'
import { chmodSync, mkdtempSync, readdirSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { readProgram } from '@muster/jobs/cluster/read-program.ts'
import { scanCommand } from '@muster/jobs/laptop/scripts.ts'
import { planSoftware, type SoftwareRequest } from '@muster/jobs/software/plan-software.ts'
import { hasRoot } from '../needs/probes.ts'
import { startProgram } from '../program.ts'
import { type Files, type Mirror, writeFiles } from './mirror.ts'

const NOBODY = '65534'
/** What a batch system does. The messages of this task's setup go to standard error, instead of the run's shared file. */
const JOB = `export MUSTER_SCRATCH=$2
mkdir -p "$2" || exit
[[ $(readlink "$1/cache") == "$2"/* ]] || ln -sfn "$2/muster-$UID" "$1/cache"
bash "$1/program/shell/python.sh" "$1" set-up || exit
# A job does not run again after it has completed.
exec 9>"$1/turn" && flock 9 && rm -f "$1/exit" "$1/attempt" && exec bash "$1/program/shell/python.sh" "$1" job`

/** An ordinary user of a cluster. Each worker is a cache folder. */
export type Account = ReturnType<typeof createAccount>

/** Creates a home that uses the mirror. */
export function createAccount(mirror: Mirror) {
  const root = mkdtempSync('/var/tmp/muster-software-')
  const home = join(root, 'home')
  const runs = join(home, 'muster-runs')
  const own = (path: string) => hasRoot() && execFileSync('chown', ['-R', `${NOBODY}:${NOBODY}`, path])
  const setMirrors = (more = '') =>
    writeFiles(home, {
      '.config/muster/mirrors': `conda=${mirror.url}/conda\npypi=${mirror.url}/simple/\nregistry=${mirror.url}\n${more}`,
    })
  /** Starts a script in a process group of its own. */
  const shell = (script: string, args: readonly string[] = [], variables: readonly string[] = []) => {
    const asUser = hasRoot()
      ? ['setpriv', '--reuid', NOBODY, '--regid', NOBODY, '--clear-groups', '--pdeathsig', 'KILL']
      : []
    const environment = ['env', '-i', `HOME=${home}`, 'PATH=/usr/bin:/bin', ...variables]
    return startProgram('setsid', [...asUser, ...environment, '/bin/bash', '--norc', '-c', script, 'job', ...args], {
      cwd: home,
    })
  }
  let jobs = 0
  chmodSync(root, 0o755)
  setMirrors()
  writeFiles(join(runs, '.program'), readProgram().files)
  own(root)
  return {
    root,
    home,
    setMirrors,
    shell,
    /** Returns the PATH variable of a machine that lacks some programs. */
    pathWithout(missing: RegExp) {
      const bin = mkdtempSync(join(root, 'bin-'))
      chmodSync(bin, 0o755)
      for (const name of readdirSync('/usr/bin'))
        if (!missing.test(name)) symlinkSync(`/usr/bin/${name}`, join(bin, name))
      return `PATH=${bin}`
    },
    /** Plans and uploads a folder. Each `start` is one task of the job. */
    submit(
      files: Files,
      command: string | readonly string[],
      request: Partial<SoftwareRequest> = {},
      variables: Files = {},
    ) {
      const id = ++jobs
      const run = join(runs, String(id))
      const folder = join(root, 'laptop', String(id), 'study')
      const argv = typeof command === 'string' ? ['sh', '-ec', command] : command
      writeFiles(folder, files)
      const paths = new Set(readdirSync(folder, { recursive: true, encoding: 'utf8' }))
      const plan = planSoftware({
        folder,
        paths,
        argv,
        scan: scanCommand(argv),
        choice: undefined,
        image: undefined,
        isNotebook: false,
        hasGpus: false,
        ...request,
      })
      writeFiles(join(run, 'tree/study'), files)
      writeFiles(run, {
        'settings.json': JSON.stringify({
          batch: 'slurm',
          isManaged: true,
          command: argv,
          projectPath: 'study',
          variables,
        }),
      })
      symlinkSync('tree/study', join(run, 'files'))
      symlinkSync(join(runs, '.program'), join(run, 'program'))
      writeFiles(join(run, 'software'), Object.fromEntries(plan.files))
      own(run)
      const start = (worker = 'first', ...variables: readonly string[]) =>
        shell(JOB, [run, join(root, worker)], [`SLURM_JOB_ID=${id}`, ...variables])
      return { run, notes: plan.notes, start }
    },
    remove() {
      execFileSync('sh', ['-c', 'chmod -R u+w "$0" && rm -rf "$0"', root])
    },
  }
}
