import { execFileSync } from 'node:child_process'
import { chmodSync, mkdtempSync, readdirSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { planSoftware, type SoftwareRequest } from '@muster/cli/jobs/software/plan-software.ts'
import { hasRoot } from '../needs/probes.ts'
import { startProgram } from '../program.ts'
import { type Files, type Mirror, writeFiles } from './mirror.ts'

const NOBODY = '65534'
/** What job.sh does with software.sh. */
const JOB = `run=$1 runs=\${1%/*} cache=$2 passed=($PASSED)
export MUSTER_RUN=$run
mkdir -p -m 700 "$cache" && cd "$run/files" && source "$run/software/software.sh" && software_activate || exit 125
exec "\${wrapper[@]}" env -- "\${@:3}"`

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
  writeFiles(runs, {})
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
    submit(files: Files, command: string | readonly string[], request: Partial<SoftwareRequest> = {}) {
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
        choice: undefined,
        image: undefined,
        isNotebook: false,
        hasGpus: false,
        ...request,
      })
      writeFiles(join(run, 'files'), files)
      writeFiles(join(run, 'software'), Object.fromEntries(plan.files))
      own(run)
      const start = (worker = 'first', ...variables: readonly string[]) =>
        shell(JOB, [run, join(root, worker), ...argv], [`SLURM_JOB_ID=${id}`, ...variables])
      return { run, notes: plan.notes, start }
    },
    remove() {
      execFileSync('sh', ['-c', 'chmod -R u+w "$0" && rm -rf "$0"', root])
    },
  }
}
