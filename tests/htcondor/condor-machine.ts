import { execFileSync, spawnSync } from 'node:child_process'
import { cpSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type RunningProgram, startProgram } from '../program.ts'
import { giveTo, type LaidContext, layContext } from '../rig/lay-context.ts'
import type { RigHost } from '../rig/rig-host.ts'

/** An unprivileged user with the same UID in every Debian release. */
const PERSON = 'games'
/** The queue, in the tree of the head. */
export const QUEUE_FOLDER = 'var/spool/condor'
/** Folders of HTCondor that each machine has for itself; all else in the tree is shared. */
const FOLDERS = ['etc/condor', 'var/lib/condor', 'var/log/condor', QUEUE_FOLDER]

/**
 * Runs HTCondor as systemd would. The shell stays as PID 1, so no process outlives it. HTCondor requires its root to be
 * a mount point.
 */
const START = `tree="$1" own="$2" name="$3" shared="$4" target="$5"
mount --bind "$tree" "$tree"
for folder in ${FOLDERS.join(' ')} etc/hosts; do mount --bind "$own/$folder" "$tree/$folder"; done
mount --rbind /dev "$tree/dev"
# As systemd mounts it. Otherwise the unprivileged sshd of condor_ssh_to_job cannot give its terminal to group tty.
mount -t devpts -o gid=5,mode=620 devpts "$tree/dev/pts"
mount -t proc proc "$tree/proc"
mount -t tmpfs tmpfs "$tree/run"
# Else machines with one /tmp would take each other for one computer, and ask for no password.
mount -t tmpfs tmpfs "$tree/tmp"
[ -z "$shared" ] || mount --mkdir --bind "$shared" "$tree$target"
hostname "$name"
cd "$tree"
pivot_root . mnt
umount --lazy /mnt
cd /
install -d -o condor /run/condor /run/lock/condor /var/lib/condor/execute /var/spool/condor /var/log/condor
env --default-signal condor_master -f &
wait`

/** Shortens the pool's intervals for tests. */
const QUICK = `NEGOTIATOR_INTERVAL = 2
NEGOTIATOR_CYCLE_DELAY = 1
NEGOTIATOR_MIN_INTERVAL = 1
SCHEDD_INTERVAL = 2
UPDATE_INTERVAL = 2
SCHEDD_MIN_INTERVAL = 1
PERIODIC_EXPR_INTERVAL = 2
RunBenchmarks = False
`

/** Inputs for planning a ready context. */
export interface CondorMachineParts {
  /** Without one, the machine has only Debian's defaults and `settings`. */
  readonly context?: 'condor-head' | 'condor-worker' | 'condor-lhc-worker' | undefined
  readonly facts?: Partial<LaidContext['facts']>
  /** More lines for HTCondor's configuration. */
  readonly settings?: string
  /** A folder of the host, and where the machine has it. */
  readonly shared?: readonly [source: string, target: string]
  /** Cluster values for the placeholders. */
  readonly values: Readonly<Record<string, string>>
  /** Names and addresses of all machines. */
  readonly hosts: string
}

/** A machine of the lab on which a context was applied. */
export interface CondorMachine {
  readonly program: RunningProgram
  /** Runs a shell command there as root. @returns its standard output and standard error */
  run(command: string): Promise<string>
  /** Runs a program there as root. @returns what it printed; undefined when it failed */
  output(argv: readonly string[], input?: string): Promise<string | undefined>
  /** Applies the context again, with other values, and has HTCondor read its configuration, as systemd does. */
  apply(values: Readonly<Record<string, string>>): Promise<void>
  /** Submits a job as an unprivileged user. @param text - lines of the submit description */
  submit(text: string, user?: string): Promise<void>
  /** Submits dependent jobs. @param files - contents by name; `graph.dag` defines the dependencies */
  submitGraph(files: Readonly<Record<string, string>>): Promise<void>
}

/** Writes what a context plans for HTCondor, and starts that in a tree. */
export function startCondorMachine(
  { name, address, namespace }: Pick<RigHost, 'name' | 'address'> & { readonly namespace: string },
  { tree, folder }: { readonly tree: string; readonly folder: string },
  { context, values, hosts, facts: more, settings = '', shared }: CondorMachineParts,
): CondorMachine {
  const own = join(folder, name)
  cpSync(join(tree, 'etc/condor'), join(own, 'etc/condor'), { recursive: true })
  for (const path of FOLDERS) for (const root of [own, tree]) mkdirSync(join(root, path), { recursive: true })
  writeFileSync(join(own, 'etc/hosts'), hosts)
  const facts = { hostname: name, cpus: 2, memoryMiB: 1000, address, ...more }
  const lay = (given: typeof values) =>
    context === undefined ? [] : layContext(own, { name: context, plugin: 'condor', facts, values: given })
  for (const argv of lay(values)) if (argv.join().includes('useradd')) execFileSync('chroot', [tree, ...argv])
  writeFileSync(join(own, 'etc/condor/config.d/60-quick'), QUICK + settings)
  if (context !== undefined) layContext(tree, { name: context, plugin: 'grid', facts, values })
  const apart = ['unshare', '--mount', '--uts', '--pid', '--fork', '--kill-child', '--mount-proc']
  const program = startProgram('nsenter', [
    `--net=/run/netns/${namespace}`,
    ...[...apart, 'sh', '-ec', START, 'sh', tree, own, name, ...(shared ?? [])],
  ])
  const enter = async (user: string, argv: readonly string[], stdin = '') => {
    const { stdout } = spawnSync('pgrep', ['--parent', String(program.pid)], { encoding: 'utf8' })
    const there = ['--target', stdout.trim(), '--mount', '--uts', '--net', '--pid']
    const as = ['env', '-u', 'TMPDIR', 'chroot', `--userspec=${user}`, '/']
    return await startProgram('nsenter', [...there, ...as, ...argv], { cwd: '/', stdin }).ended
  }
  const submit = async (script: string, text?: string, user = PERSON) => {
    const { code, stderr } = await enter(user, ['sh', '-c', script], text)
    if (code !== 0) throw new Error(`${script} ended with ${code}: ${stderr}`)
  }
  return {
    program,
    run: async (command) => (await enter('root', ['sh', '-c', `${command} 2>&1`])).stdout,
    async output(argv, input) {
      const { code, stdout } = await enter('root', argv, input)
      return code === 0 ? stdout : undefined
    },
    async apply(given) {
      lay(given)
      await enter('root', ['pkill', '--signal', 'HUP', '--exact', 'condor_master'])
    },
    submit: (text, user) => submit('cd /tmp && condor_submit', text, user),
    async submitGraph(files) {
      // HTCondor refuses to run a DAG from a temporary folder such as /tmp.
      const inTree = join('/srv', name)
      mkdirSync(join(tree, inTree))
      giveTo(join(tree, inTree), { user: PERSON }, 0o755)
      for (const [file, text] of Object.entries(files)) writeFileSync(join(tree, inTree, file), text)
      await submit(`cd ${inTree} && HOME=${inTree} condor_submit_dag graph.dag`)
    },
  }
}
