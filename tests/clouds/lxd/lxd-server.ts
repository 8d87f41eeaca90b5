import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { groupTrees, removeGroup } from '../../machines/control-groups.ts'
import { startProgram } from '../../program.ts'

/** Prefer memory, where machines are created and deleted much faster than on disk. */
const FOLDERS = existsSync('/dev/shm') ? '/dev/shm' : tmpdir()
const FOLDER = /^muster-lxd-(\d+)-/
const READY_SECONDS = 60

/**
 * Joins a control group in each tree, below which LXD makes those of its containers, and becomes the first process of a
 * process namespace: when that one dies, everything dies. The `/sys` of another network namespace has no control groups,
 * so the old ones are put there; `-c`, or mount would look for the folder by its path. liblxc leaves locks in `/run`.
 */
const START = `group="$1" network="$2"; shift 2
for tree; do
  mkdir -p "$tree/$group"
  if [ -e "$tree/cpuset.cpus" ]; then
    cat "$tree/cpuset.cpus" > "$tree/$group/cpuset.cpus"
    cat "$tree/cpuset.mems" > "$tree/$group/cpuset.mems"
  fi
  echo $$ > "$tree/$group/cgroup.procs"
done
exec nsenter --net="/run/netns/$network" unshare --mount --pid --fork --kill-child --mount-proc sh -ec '
  cd /sys/fs/cgroup
  mount -t sysfs sysfs /sys
  mount -c --rbind . /sys/fs/cgroup
  cd /
  mount -t tmpfs tmpfs /run
  lxd --group root &
  wait'`

/** A running LXD that is invisible outside its namespaces. */
export interface LxdServer {
  /** Contains all of its files. */
  readonly folder: string
  /** Its certificate (PEM), for clients over the network. */
  certificate(): string
  /** Runs its client as an administrator. @returns what it printed @throws when it fails */
  lxc(args: readonly string[], stdin?: string): Promise<string>
  /** Sets up networks, projects and profiles, in the form of `lxd init --preseed`. */
  configure(preseed: object): Promise<void>
  stop(): Promise<void>
}

/**
 * Starts an LXD with empty state. It always exits with this process.
 *
 * @param network - network namespace in which it creates its networks; also the name of the control group
 */
export async function startLxdServer(network: string): Promise<LxdServer> {
  removeOldFolders()
  const folder = mkdtempSync(join(FOLDERS, `muster-lxd-${process.pid}-`))
  for (const part of ['lxd', 'lxc']) mkdirSync(join(folder, part))
  // Containers run as other users, who need to traverse these folders.
  for (const path of [folder, join(folder, 'lxd')]) chmodSync(path, 0o711)
  // Without a configuration file, the client prints a welcome message.
  writeFileSync(join(folder, 'lxc/config.yml'), '')
  const env = { LXD_DIR: join(folder, 'lxd'), LXD_CONF: join(folder, 'lxc'), LC_ALL: 'C.UTF-8' }
  const trees = groupTrees()
  const daemon = startProgram('sh', ['-ec', START, 'sh', network, network, ...trees], { env, cwd: '/' })
  const run = async (program: string, args: readonly string[], stdin = '') => {
    const { code, stdout, stderr } = await startProgram(program, args, { env, stdin }).ended
    if (code !== 0) throw new Error(`${program} ${args.join(' ')} ended with ${code}: ${stderr.trim()}`)
    return stdout
  }
  const stop = async () => {
    await daemon.stop('SIGKILL')
    await removeGroup(network, trees)
    rmSync(folder, { recursive: true, force: true })
  }
  await run('lxd', ['waitready', '--timeout', String(READY_SECONDS)]).catch(async (cause: unknown) => {
    await stop()
    throw new Error(`LXD does not start: ${daemon.stderr()}`, { cause })
  })
  return {
    folder,
    certificate: () => readFileSync(join(folder, 'lxd/server.crt'), 'utf8'),
    lxc: (args, stdin) => run('lxc', args, stdin),
    configure: async (preseed) => void (await run('lxd', ['init', '--preseed'], JSON.stringify(preseed))),
    stop,
  }
}

/** Removes folders left by killed runs, because they use memory. */
function removeOldFolders(): void {
  const left = readdirSync(FOLDERS).filter((name) => {
    const pid = FOLDER.exec(name)?.[1]
    return pid !== undefined && !existsSync(`/proc/${pid}`)
  })
  for (const name of left) rmSync(join(FOLDERS, name), { recursive: true, force: true })
}
